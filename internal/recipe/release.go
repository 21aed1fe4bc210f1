package recipe

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/deploy/archive"
	"observer-patch/internal/deploy/image"
	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/errkind"
	"observer-patch/internal/patch/anchor"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/safefs/outdir"
	"observer-patch/internal/upstream/advisory"
	"observer-patch/internal/upstream/cache"
)

// Project combines a [Recipe] with the dependencies that are needed to build it.
type Project struct {
	Recipe *Recipe
	// Pipeline must be configured with the recipe's backports and [Recipe.Policy].
	Pipeline   *pipeline.Pipeline
	Advisories *advisory.List
	Progress   io.Writer
}

// Options holds the settings that apply to a single run of [Project.Release], and are therefore not in the recipe.
type Options struct {
	// Update accepts changed inputs, resolves the base image again, and rewrites the lock.
	Update bool
	// NoPush skips pushing the image.
	NoPush bool
	// Overwrite is [Packager.Overwrite].
	Overwrite bool
	// DryRun stops after the checks that come before the compilation.
	DryRun bool
	// DigestFile is [Packager.DigestFile].
	DigestFile string
	// KeyFile is the path of the signing key; see [image.ReadKey].
	KeyFile string
}

// Action describes what [Project.Release] did with one output.
type Action string

// The actions.
const (
	Unchanged Action = "unchanged"
	Written   Action = "written"
	Compiled  Action = "compiled"
	Pushed    Action = "pushed"
)

// Output is one result of a release.
type Output struct {
	Action Action `json:"action"`
	// Location is a path, or a name in a registry.
	Location string `json:"location"`
	Digest   string `json:"digest,omitempty"`
}

// Result is the result of [Project.Release]. Outputs that the recipe does not request are zero.
type Result struct {
	Target     string              `json:"target"`
	Advisories advisory.Assessment `json:"advisories"`
	Jars       Output              `json:"jars,omitzero"`
	Image      Output              `json:"image,omitzero"`
	Archive    Output              `json:"archive,omitzero"`
	VEX        Output              `json:"vex,omitzero"`
	Tarball    Output              `json:"tarball,omitzero"`
	Lock       Output              `json:"lock"`
	Signed     bool                `json:"signed"`
	// Tags lists the names under which the image is pushed. Image repeats the first entry.
	Tags []Output `json:"tags,omitempty"`
	// Lost lists the hunks that the preceding supported version gets, but this untested version does not.
	Lost anchor.LostHunks `json:"lostHunks,omitempty"`
	// Changes lists the values in the lock file that this run changed.
	Changes []Change `json:"changes,omitempty"`
	// BuiltImages and BuiltTarball describe the outputs that this run built.
	BuiltImages  []image.PlatformImage `json:"builtImages,omitempty"`
	BuiltTarball *archive.Result       `json:"builtTarball,omitempty"`
}

// releaseRun is the state of one call of [Project.Release].
type releaseRun struct {
	*Project
	Options
	packager Packager
	temp     string
	result   Result

	// locked is the lock that was read from disk.
	locked Lock
	// next is the lock to write. It describes only outputs that this machine has built.
	next Lock

	// key is nil unless this run signs.
	key  *ecdsa.PrivateKey
	jars *bundle.Bundle
	// image is the image that this run built, or nil if the existing image is up to date.
	image *image.Result
}

// Release builds whichever outputs of the recipe are missing, and then signs and publishes them. It writes no output
// until all of them are built and agree with the lock. A run that fails while it publishes can be repeated.
//
// An existing output is reused only if this machine built it from the same inputs, and its signature is present.
// Release therefore never signs something that it merely found in the lock, the registry or the output directory.
//
// A stale lock is an [errkind.Invalid] error, an output that differs from the lock is [errkind.Integrity], and an
// advisory that the recipe forbids is [errkind.Refused].
func (p *Project) Release(ctx context.Context, options Options) (*Result, error) {
	temp, err := os.MkdirTemp("", "observer-patch-release-")
	if err != nil {
		return nil, fmt.Errorf("%w; set TMPDIR to a writable directory", err)
	}
	defer os.RemoveAll(temp)

	run := &releaseRun{
		Project:  p,
		Options:  options,
		temp:     temp,
		packager: Packager{Upstream: p.Pipeline.Upstream, Tool: p.Pipeline.Tool, vex: p.vex()},
		result:   Result{Target: p.Recipe.target.String(), Advisories: p.assess(), Signed: options.KeyFile != ""},
	}
	run.packager.Overwrite = options.Overwrite || options.NoPush
	run.result.Lost = p.Pipeline.Catalog.Lost(p.Recipe.target)
	if len(run.result.Lost) > 0 { // the result is printed only after the push
		p.Pipeline.Log.Warn(run.result.Lost.String())
	}
	steps := []func(context.Context) error{run.check, run.checkTarballs, run.checkRegistry}
	if options.DryRun {
		steps, run.result.Signed = append(steps, run.checkInputs, run.checkPatches), false
		run.result.Lock = Output{Action: Unchanged, Location: run.Recipe.LockFile()}
	} else {
		steps = append(steps, run.provideJars, run.provideImage, run.provideTarball, run.compareWithLock, run.write, run.push)
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	return &run.result, nil
}

// check reads the lock and runs all checks that need no network.
func (r *releaseRun) check(ctx context.Context) (err error) {
	if r.locked, err = ReadLock(r.Recipe.LockFile()); err != nil {
		return err
	}
	r.next = Lock{Inputs: r.inputs(), Signed: r.locked.Signed || r.KeyFile != ""}
	r.Update = r.Update || r.locked.file == nil
	r.pinCreationTime()
	if !r.Update {
		if err := r.locked.checkFresh(r.Recipe, r.next.Inputs); err != nil {
			return err
		}
	}

	if err := r.checkFixes(); err != nil {
		return err
	}
	if err := r.checkAdvisories(); err != nil {
		return err
	}
	if err := cmp.Or(bundle.CheckDir(r.Recipe.BundleDir()), outdir.CheckFile(r.Recipe.LockFile())); err != nil {
		return err
	}
	if err := outdir.CheckWritable(r.outputs()...); err != nil {
		return err
	}
	return cmp.Or(r.checkDigestFile(), r.checkKey(ctx))
}

func (r *releaseRun) checkDigestFile() error {
	switch {
	case r.DigestFile == "":
		return nil
	case r.Recipe.Image == nil:
		return errkind.Invalid.Errorf("--digest-file needs an image, but the recipe has none; add an 'image' section")
	}
	return cmp.Or(checkDigestFile(r.DigestFile, r.Recipe.BundleDir(), append(r.outputs(), r.KeyFile)...),
		errkind.Invalid.Wrap(r.Recipe.checkOutput(r.DigestFile)))
}

// outputs returns the paths that this run may write. Some may be empty.
func (r *releaseRun) outputs() []string {
	paths := []string{r.Recipe.BundleDir(), lo.FromPtr(r.Recipe.Image).Out, lo.FromPtr(r.Recipe.Tarball).Out}
	if r.Update {
		paths = append(paths, r.Recipe.LockFile())
	}
	return paths
}

// pinCreationTime sets the time of the image and the tarball. It reads SOURCE_DATE_EPOCH only with --update, and
// otherwise keeps the value in the lock. The variable is often set to the time of the last commit. If every run read
// it, committing the lock would change this input, and immediately make the lock stale.
func (r *releaseRun) pinCreationTime() {
	epoch := r.locked.Inputs[epochVariable]
	if r.Update {
		epoch = os.Getenv(epochVariable)
	}
	if epoch != "" && (r.Recipe.Image != nil || r.Recipe.Tarball != nil) {
		r.next.Inputs[epochVariable] = epoch
	}
}

// checkTarballs verifies the input tarballs against the digests in the recipe, even if nothing needs to be rebuilt.
func (r *releaseRun) checkTarballs(context.Context) error {
	if want := r.Recipe.Image; want != nil && want.Tarball != "" {
		if err := archive.CheckSHA512(want.Tarball, want.SHA512); err != nil {
			return r.Recipe.file.at("image.tarball", err)
		}
	}
	if want := r.Recipe.Tarball; want != nil {
		return r.Recipe.file.at("tarball.base", archive.CheckSHA512(want.Base, want.SHA512))
	}
	return nil
}

// checkRegistry makes sure that the image can be pushed, and selects the digest of its base.
func (r *releaseRun) checkRegistry(ctx context.Context) (err error) {
	want := r.Recipe.Image
	if r.pushes() {
		for _, tag := range want.Push {
			if err := want.Registry().CheckPush(tag); err != nil {
				return r.Recipe.file.at("image.push", err)
			}
		}
		listed, _ := image.ParsePlatforms(want.Platforms...) // Read has checked them
		if err := r.packager.checkOverwrite(ctx, *want, r.Recipe.Kafka, listed); err != nil {
			return r.Recipe.file.at("image.push", err)
		}
	}
	if !r.Recipe.hasRemoteBase() {
		return nil
	}

	_, digest, isPinned := strings.Cut(want.Base, "@")
	switch {
	case isPinned:
		r.next.Image.Base = digest
	case r.Update:
		r.next.Image.Base, err = want.Registry().Resolve(ctx, want.Base)
	default:
		r.next.Image.Base = r.locked.Image.Base
	}
	if err != nil {
		err = fmt.Errorf("%w; without access to %s, use a mirror or a file from 'podman save'", err, want.Base)
	}
	return r.Recipe.file.at("image.base", err)
}

// binaryDigest returns the value of [Product.Binaries] for an image that is built now.
func binaryDigest(platform string) string {
	dir, _ := programDir() // building the image reports this error
	digest, err := fileDigest(image.FindObserverctl(dir, platform))
	if err != nil {
		return "none"
	}
	return digest
}

func (r *releaseRun) pushes() bool {
	return r.Recipe.Image != nil && len(r.Recipe.Image.Push) > 0 && !r.NoPush
}

// builtRecord returns a record for the local cache. If the record is stored, this machine has built the given product
// from the same inputs and jars as this run uses.
func (r *releaseRun) builtRecord(kind string, product Product) cache.Record {
	return cache.Record{kind, r.next.Inputs, r.next.Jars.Digest, product}
}

func (r *releaseRun) provideImage(ctx context.Context) error {
	want := r.Recipe.Image
	if want == nil {
		return nil
	}
	if !r.isImageCurrent() || !r.hasArchive(ctx) || !r.hasVEX() {
		return r.buildImage(ctx)
	}

	if r.pushes() {
		for _, tag := range want.Push {
			published, err := r.isPublished(ctx, tag, r.locked.Image.Digest)
			if err != nil {
				return err
			}
			if !published {
				return r.buildImage(ctx)
			}
		}
	}
	r.next.Image = r.locked.Image
	return nil
}

// isImageCurrent reports whether a rebuild is known to produce the image that is recorded in the lock.
func (r *releaseRun) isImageCurrent() bool {
	locked := r.locked.Image
	if locked.Base != r.next.Image.Base || !r.builtRecord("image", locked).IsStored() {
		return false
	}

	for platform, digest := range locked.Binaries {
		if digest != binaryDigest(platform) {
			return false
		}
	}
	return true
}

// pinnedImage returns the recipe's image, with the digest of its base.
func (r *releaseRun) pinnedImage() Image {
	want := *r.Recipe.Image
	if r.Recipe.hasRemoteBase() {
		name, _, _ := strings.Cut(want.Base, "@")
		want.Base = name + "@" + r.next.Image.Base
	}
	return want
}

func (r *releaseRun) buildImage(ctx context.Context) (err error) {
	want := r.pinnedImage()
	fmt.Fprintf(r.Progress, "Building the image from %s\n", want.Base)
	epoch := r.next.Inputs[epochVariable]
	if r.image, err = r.packager.buildImage(ctx, r.jars, want, r.Recipe.Libraries, epoch, r.temp); err != nil {
		return r.Recipe.file.at("image", err)
	}
	r.result.BuiltImages = r.image.Images

	reports := lo.Map(r.image.Images, func(img image.PlatformImage, _ int) libs.Report { return img.Report })
	built := r.pinLibraries(reports...)
	built.Digest = r.image.Digest
	built.Base = r.next.Image.Base
	built.Binaries = map[string]string{}
	for _, img := range r.image.Images {
		if want.WithObserverctl {
			built.Binaries[img.Platform] = binaryDigest(img.Platform)
		}
	}

	r.next.Image = built
	return r.builtRecord("image", built).Store()
}

func (r *releaseRun) provideTarball(ctx context.Context) error {
	want := r.Recipe.Tarball
	if want == nil {
		return nil
	}

	locked := r.locked.Tarball
	isInPlace := hasDigest(want.Out, locked.Digest) && archive.HasChecksum(want.Out) && !r.lacksSignature(ctx, want.Out)
	if !isInPlace || !r.builtRecord("tarball", locked).IsStored() {
		return r.buildTarball(ctx)
	}
	r.next.Tarball = locked
	return nil
}

func (r *releaseRun) buildTarball(ctx context.Context) error {
	staging, err := os.MkdirTemp(r.temp, "tarball")
	if err != nil {
		return err
	}
	want := *r.Recipe.Tarball
	want.Out = filepath.Join(staging, filepath.Base(want.Out))

	fmt.Fprintf(r.Progress, "Building the tarball from %s\n", want.Base)
	epoch := r.next.Inputs[epochVariable]
	if r.result.BuiltTarball, err = r.packager.buildTarball(ctx, r.jars, want, r.Recipe.Libraries, epoch); err != nil {
		return r.Recipe.file.at("tarball", err)
	}

	r.next.Tarball = r.pinLibraries(r.result.BuiltTarball.Report)
	if r.next.Tarball.Digest, err = fileDigest(want.Out); err != nil {
		return err
	}
	return r.builtRecord("tarball", r.next.Tarball).Store()
}

func (r *releaseRun) compareWithLock(context.Context) (err error) {
	r.result.Changes, err = r.locked.compare(r.next, r.Update)
	return err
}

// pinLibraries returns a Product that lists the downloaded libraries in the given reports, and the library rules that
// all of the reports found unnecessary. It omits local jars, which are recorded in [Lock.Inputs].
func (r *releaseRun) pinLibraries(reports ...libs.Report) Product {
	product := Product{Artifacts: map[string]string{}}
	local := lo.Values(r.Recipe.digests)

	for _, report := range reports {
		for _, replaced := range report.Replacements {
			if digest := "sha256:" + replaced.New.Digest["sha256"]; !slices.Contains(local, digest) {
				product.Artifacts[replaced.New.URI] = digest
			}
		}
	}

	for _, rule := range r.Recipe.Replace {
		if lo.EveryBy(reports, func(report libs.Report) bool { return slices.Contains(report.Obsolete, rule) }) {
			product.Obsolete = append(product.Obsolete, ruleKey(rule))
		}
	}
	return product
}
