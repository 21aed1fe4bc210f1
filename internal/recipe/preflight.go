package recipe

import (
	"context"
	"os"
	"path"
	"slices"

	"observer-patch/internal/deploy/archive"
	"observer-patch/internal/deploy/image"
	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/upstream/maven"
)

// checkInputs finds the mistakes in the bases and the libraries that would otherwise show only after the compilation.
func (r *releaseRun) checkInputs(ctx context.Context) error {
	temp, err := os.MkdirTemp(r.temp, "check")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)

	core := maven.ModuleJar(r.Recipe.target.Release, "kafka_"+r.Recipe.target.Scala).File()
	if r.Recipe.Image != nil {
		spec, err := r.packager.specOf(ctx, r.pinnedImage(), r.Recipe.Kafka, temp)
		if err == nil {
			err = image.CheckBase(ctx, spec, core)
		}
		if err != nil {
			return r.Recipe.file.at("image.base", err)
		}
	}
	if want := r.Recipe.Tarball; want != nil {
		if err := checkTarballHas(ctx, *want, core, temp); err != nil {
			return r.Recipe.file.at("tarball.base", err)
		}
	}
	_, err = r.packager.resolveLibraries(ctx, r.Recipe.Libraries)
	return r.Recipe.file.at("libraries", err)
}

func checkTarballHas(ctx context.Context, want Tarball, coreJar, temp string) error {
	dir, err := os.MkdirTemp(temp, "tarball")
	if err != nil {
		return err
	}
	files, err := archive.Extract(ctx, want.Base, want.SHA512, dir)
	if err != nil {
		return err
	}
	found := libs.CoreJars(files.Tree)
	if !slices.ContainsFunc(found, func(jar string) bool { return path.Base(jar) == coreJar }) {
		return errkind.Refused.Errorf("%s has no %s, but %q; download the tarball of the recipe's version", want.Base,
			coreJar, found)
	}
	return nil
}

// checkPatches makes sure that the observer patch and the backports apply.
func (r *releaseRun) checkPatches(ctx context.Context) error {
	build := r.startBuild()
	defer build.Close()
	return build.Run(ctx, pipeline.Apply)
}
