package image

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/samber/lo"

	"observer-patch/internal/deploy/host"
	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/deploy/tartree"
	"observer-patch/internal/errkind"
)

// unpack applies the layers of img in order, and returns the resulting file system, whose content is stored in dir. The
// caller must close the result and remove dir.
func unpack(ctx context.Context, img v1.Image, dir string) (*tartree.Stack, error) {
	layers, err := img.Layers()
	if err != nil {
		return nil, err
	}
	config, err := img.ConfigFile()
	if err != nil {
		return nil, err
	}
	diffIDs := config.RootFS.DiffIDs
	if len(layers) != len(diffIDs) {
		return nil, refusef("the image has %d layers, but its configuration lists %d", len(layers), len(diffIDs))
	}

	files, err := tartree.NewStack(dir, tartree.Reader{MaxContent: maxBaseBytes, MaxHeaders: maxHeaderBytes})
	if err != nil {
		return nil, err
	}
	for n, layer := range layers {
		if err := applyLayer(ctx, files, baseLayer{Layer: layer, content: diffIDs[n]}); err != nil {
			return nil, errors.Join(fmt.Errorf("layer %d of %d: %w", n+1, len(layers), err), files.Close())
		}
	}
	return files, nil
}

// applyLayer adds a layer to files, and verifies the layer's diff ID. With a wrong ID, a container runtime could use a
// cached layer with that ID instead of the content that was checked here.
func applyLayer(ctx context.Context, files *tartree.Stack, layer v1.Layer) error {
	want, err := layer.DiffID()
	if err != nil {
		return err
	}
	sum, err := v1.Hasher(want.Algorithm)
	if err != nil {
		return err
	}
	content, err := layer.Uncompressed()
	if err != nil {
		return err
	}
	defer content.Close()

	if err := files.Apply(ctx, io.TeeReader(content, sum)); err != nil {
		return err
	}
	if found := fmt.Sprintf("%x", sum.Sum(nil)); found != want.Hex {
		return errkind.Integrity.Errorf("the image's configuration lists the diff ID %s, but the layer hashes to %s; "+
			"find out who changed the image", want.Hex, found)
	}
	return nil
}

// readText returns the content of a small file of an image, or [fs.ErrNotExist]. It follows links.
func readText(files *tartree.Stack, name string) ([]byte, error) {
	name = files.Tree.Resolve(name)
	header := files.Tree[name]
	if header == nil {
		return nil, fs.ErrNotExist
	}
	if header.Typeflag != tar.TypeReg || header.Size > libs.MaxTextBytes {
		return nil, refusef("/%s in the base image is not a regular file of at most %d MB; use another base",
			name, libs.MaxTextBytes>>20)
	}
	return io.ReadAll(files.Open(name))
}

// serverScript distinguishes a Kafka home from other applications that ship Kafka's jars, such as Cruise Control.
const serverScript = "bin/kafka-server-start.sh"

// brokerLibs returns the directory that contains the given jars. If several directories do, it chooses the directory
// that is in a Kafka home, and returns the rest as others.
func brokerLibs(files tartree.Tree, jars []string) (chosen string, others []string, err error) {
	directories := map[string]bool{}
	for _, jar := range jars {
		for name := range files {
			if path.Base(name) == jar {
				directories[path.Dir(name)] = true
			}
		}
	}

	found := slices.Sorted(maps.Keys(directories))
	if len(found) == 0 {
		return "", nil, missingJarsError(files, jars)
	}

	// Ignore the subdirectories of a libs directory. They hold plugins, whose jars are not on the broker's class path.
	homes := lo.Reject(found, func(dir string, _ int) bool {
		return slices.ContainsFunc(tartree.Parents(dir), func(p string) bool {
			return directories[p] && path.Base(p) == "libs"
		})
	})

	cores := libs.CoreJars(files)
	inHome := func(dir string) bool { return files[files.Resolve(path.Join(path.Dir(dir), serverScript))] != nil }
	hasCore := func(dir string) bool {
		return slices.ContainsFunc(cores, func(core string) bool { return path.Dir(core) == "/"+dir })
	}

	// Narrow the candidates with increasingly strict filters until only one is left.
	if len(homes) > 1 {
		homes = lo.Filter(homes, func(dir string, _ int) bool { return inHome(dir) || hasCore(dir) })
	}
	if len(homes) > 1 {
		homes = lo.Filter(homes, func(dir string, _ int) bool { return inHome(dir) })
	}
	if len(homes) != 1 {
		return "", nil, errkind.WithRemedies(refusef("the base image contains the jars to patch in several directories: /%s",
			strings.Join(found, ", /")), libs.SelectDirs)
	}

	chosen = homes[0]
	for _, core := range cores {
		if !inHome(chosen) && inHome(path.Dir(core)) {
			err := refusef("brokers run %s, but the jars that the bundle replaces are in /%s; "+
				"build the bundle for the brokers' Kafka version", core, chosen)
			return "", nil, errkind.WithRemedies(err, libs.SelectDirs)
		}
	}
	return chosen, lo.Without(found, chosen), nil
}

// nativeExecutable is the name of the broker in upstream's image kafka-native.
const nativeExecutable = "kafka.Kafka"

// missingJarsError reports which Kafka the base contains instead, if any.
func missingJarsError(files tartree.Tree, jars []string) error {
	other := libs.CoreJars(files)
	if len(other) > 0 {
		return refusef("the base image has a different Kafka version from the bundle, which replaces %s: found %s%s",
			strings.Join(jars, " and "), strings.Join(other, ", "), host.ExplainVendor(other[0]))
	}

	for _, name := range slices.Sorted(maps.Keys(files)) {
		if path.Base(name) == nativeExecutable {
			return refusef("the base image runs /%s, a GraalVM native image: Kafka is compiled into that executable, "+
				"and there are no jars to replace; use a base with a JVM, such as docker.io/apache/kafka", name)
		}
	}

	return errkind.WithRemedies(refusef("the base image has no Kafka: found no %s", jars[0]), errkind.Remedy{
		Purpose: "add upstream's distribution to a base that has only a JRE",
		Flag:    "--tarball FILE",
		Setting: "image.tarball",
	})
}
