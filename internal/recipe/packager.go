// Package recipe builds, signs, publishes and verifies patched Kafka images and tarballs.
//
// A recipe is a file, normally observer-patch.yaml, that describes a user's build of Kafka: the version, backports,
// library upgrades and outputs. The release command runs a recipe, and records the digests of its inputs and outputs in
// a [Lock]. The image and tarball commands fill the same structures from flags. A bundle is a directory with the
// patched jars and their compliance documents, and a base is the image or tarball to be patched.
package recipe

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/containerd/platforms"
	"github.com/samber/lo"

	"observer-patch/internal/deploy/archive"
	"observer-patch/internal/deploy/image"
	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/safefs/outdir"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/cache"
	"observer-patch/internal/upstream/versions"
)

// Image describes a container image.
type Image struct {
	// Base is a registry reference, an archive or an OCI layout.
	Base string `yaml:"base"`
	// Tarball is the path of upstream's distribution, for a base that has only a JRE. SHA512 is its expected digest, or
	// the path of a .sha512 file.
	Tarball string `yaml:"tarball"`
	SHA512  string `yaml:"sha512"`
	// Platforms lists platforms such as linux/arm64. Empty means all platforms of the base.
	Platforms []string `yaml:"platforms"`
	// Libs lists the directories in the base to patch. Empty means the directory from which the brokers load their jars.
	Libs []string `yaml:"libs"`
	// Labels are added to the image; see [image.Spec].
	Labels map[string]string `yaml:"labels"`
	// Files maps paths in the image to local files, and Env maps the names of environment variables to their values.
	Files map[string]string `yaml:"files"`
	Env   map[string]string `yaml:"env"`
	// WithObserverctl adds observerctl to the image.
	WithObserverctl bool `yaml:"with-observerctl"`
	// Push lists the image references to push to, and Out is the path of the archive to write. Either may be empty.
	Push Tags   `yaml:"push"`
	Out  string `yaml:"out"`
	// Insecure allows plain HTTP to registries.
	Insecure bool `yaml:"insecure"`
}

// Registry returns the settings with which the image's registries are accessed.
func (i Image) Registry() image.Registry { return image.Registry{Insecure: i.Insecure} }

// files reads the files to add, sorted by their paths in the image.
func (i Image) files() (files []image.File, err error) {
	for _, to := range slices.Sorted(maps.Keys(i.Files)) {
		file, err := image.ReadFile(to, i.Files[to])
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}

// kafkaLayer returns the layer with upstream's distribution, or nil if i.Tarball is not set.
func (i Image) kafkaLayer(ctx context.Context, temp string) (_ *image.KafkaLayer, err error) {
	if i.Tarball == "" && i.SHA512 != "" {
		return nil, errkind.Invalid.Errorf("--sha512 requires --tarball; pass both or neither")
	}
	if i.Tarball == "" {
		return nil, nil
	}

	digest := ""
	if i.SHA512 != "" {
		if digest, err = archive.ReadSHA512(i.SHA512); err != nil {
			return nil, fmt.Errorf("sha512: %w", err)
		}
	}
	return image.NewKafkaLayer(ctx, i.Tarball, digest, temp)
}

// Tarball describes a binary distribution.
type Tarball struct {
	// Base is the path of upstream's distribution.
	Base string `yaml:"base"`
	// SHA512 is the expected digest of Base, or the path of a .sha512 file. Empty skips the check.
	SHA512 string `yaml:"sha512"`
	Out    string `yaml:"out"`
}

// Packager puts the jars of a bundle into images and tarballs.
type Packager struct {
	Upstream *upstream.Client
	// Tool is the version of observer-patch.
	Tool string
	// Supplier replaces the supplier in the bundle's SBOM, unless it is empty.
	Supplier string
	// DryRun builds an image, but neither writes nor pushes it.
	DryRun bool
	// Overwrite lets a push replace another version, or drop a platform; see [image.Registry.CheckOverwrite].
	Overwrite bool
	// DigestFile, if not empty, receives the digest of the image.
	DigestFile string

	// vex is nil unless the recipe lists CVEs that its backports fix; see [libs.Options.VEX].
	vex libs.VEX
}

// ImageResult describes a built image, and where it was written or pushed.
type ImageResult struct {
	Release string `json:"release"`
	Name    string `json:"name"`
	Digest  string `json:"digest"`
	File    string `json:"file,omitempty"`
	Pushed  string `json:"pushed,omitempty"`
	// Tags lists all names under which the image was pushed. Pushed is its digest in the repository of the first.
	Tags   []string              `json:"tags,omitempty"`
	Images []image.PlatformImage `json:"images"`
}

// Image builds an image, and then writes and pushes it, unsigned. The errors are those of [image.Build].
func (p *Packager) Image(ctx context.Context, b *bundle.Bundle, want Image, l Libraries) (*ImageResult, error) {
	if err := l.checkCovers(b); err != nil {
		return nil, err
	}
	inputs := append(lo.Values(want.Files), want.Base, want.Tarball, want.SHA512)
	if err := checkDigestFile(p.DigestFile, b.Dir, append(inputs, want.Out)...); err != nil {
		return nil, err
	}
	if want.Out != "" {
		if err := cmp.Or(checkOutsideBundle(b.Dir, want.Out), image.CheckOutput(want.Out)); err != nil {
			return nil, err
		}
		if err := checkNoInput(want.Out, inputs...); err != nil {
			return nil, err
		}
		if err := outdir.CheckWritable(want.Out); err != nil {
			return nil, err
		}
	}

	temp, err := os.MkdirTemp("", "observer-patch-image-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(temp)

	built, err := p.buildImage(ctx, b, want, l, os.Getenv(epochVariable), temp)
	if err != nil {
		return nil, err
	}
	return p.publishImage(ctx, built, want)
}

// buildImage builds an image in the given temporary directory, which must exist for as long as the result is used. The
// epoch argument is a value of SOURCE_DATE_EPOCH.
func (p *Packager) buildImage(
	ctx context.Context, b *bundle.Bundle, want Image, l Libraries, epoch, temp string,
) (*image.Result, error) {
	created, err := creationTime(epoch)
	if err != nil {
		return nil, err
	}
	options, err := p.options(ctx, b, l)
	if err != nil {
		return nil, err
	}

	spec, err := p.specOf(ctx, want, b.Statement.Predicate.BuildDefinition.External.Release, temp)
	if err != nil {
		return nil, err
	}
	spec.Bundle, spec.Created, spec.Options = b, created, options
	return image.Build(ctx, spec)
}

// specOf opens the inputs of an image of a Kafka version, other than its jars, and checks that it may be pushed.
func (p *Packager) specOf(ctx context.Context, want Image, version, temp string) (spec image.Spec, err error) {
	spec = image.Spec{
		Platforms: want.Platforms,
		Libs:      want.Libs,
		Labels:    want.Labels,
		Env:       want.Env,
		Supplier:  p.Supplier,
		Tool:      p.Tool,
		Temp:      temp,
	}
	if spec.Files, err = want.files(); err != nil {
		return spec, err
	}
	if spec.Base, err = image.Open(ctx, want.Base, want.Registry(), temp); err != nil {
		return spec, err
	}
	if err := p.checkOverwriteFrom(ctx, spec.Base, want, version); err != nil {
		return spec, err
	}
	if spec.Kafka, err = want.kafkaLayer(ctx, temp); err != nil {
		return spec, err
	}
	if want.WithObserverctl {
		if spec.ObserverctlDir, err = programDir(); err != nil {
			return spec, fmt.Errorf("cannot find observerctl: %w", err)
		}
	}
	if dir, err := cache.Dir(); err == nil && outdir.CheckWritable(filepath.Join(dir, "layers")) == nil {
		spec.CacheDir = dir // a container without a home can still build an image
	}
	return spec, nil
}

// checkOverwrite checks the tags that an image of the Kafka version would be pushed to.
func (p *Packager) checkOverwrite(ctx context.Context, want Image, version string, built []platforms.Platform) error {
	if p.Overwrite {
		return nil
	}
	content := image.Content{Version: cmp.Or(want.Labels[image.VersionLabel], version), Platforms: built}
	for _, tag := range want.Push {
		if err := want.Registry().CheckOverwrite(ctx, tag, content); err != nil {
			return err
		}
	}
	return nil
}

// checkOverwriteFrom is like checkOverwrite, for the platforms that the base provides.
func (p *Packager) checkOverwriteFrom(ctx context.Context, base *image.Base, want Image, version string) error {
	selected, err := base.SelectPlatforms(want.Platforms)
	if err != nil {
		return err
	}
	built, err := image.Platforms(selected)
	if err != nil {
		return err
	}
	return p.checkOverwrite(ctx, want, version, built)
}

// programDir returns the directory of the running program, in which observerctl is installed too.
func programDir() (string, error) {
	self, err := os.Executable()
	if err == nil {
		self, err = filepath.EvalSymlinks(self)
	}
	return filepath.Dir(self), err
}

// epochVariable sets the time of an image and of an SBOM; see https://reproducible-builds.org/specs/source-date-epoch/.
const epochVariable = "SOURCE_DATE_EPOCH"

// SourceDate returns the time that SOURCE_DATE_EPOCH sets, or the zero time. An error is [errkind.Invalid].
func SourceDate() (time.Time, error) { return creationTime(os.Getenv(epochVariable)) }

// creationTime parses a value of epochVariable. An empty value gives the zero time.
func creationTime(value string) (time.Time, error) {
	if value == "" {
		return time.Time{}, nil
	}
	seconds, err := strconv.ParseUint(value, 10, 32)
	if err != nil {
		return time.Time{}, errkind.Invalid.Errorf(
			"%s is %q; expected the seconds since 1970, as printed by 'date +%%s'", epochVariable, value)
	}
	return time.Unix(int64(seconds), 0).UTC(), nil
}

func (p *Packager) publishImage(ctx context.Context, built *image.Result, want Image) (*ImageResult, error) {
	result := &ImageResult{
		Release: built.Release,
		Name:    want.name(built.Release),
		Digest:  built.Digest,
		File:    want.Out,
		Images:  built.Images,
	}
	if p.DryRun {
		return result, nil
	}

	if want.Out != "" {
		if err := built.Write(ctx, want.Out, result.Name); err != nil {
			return nil, err
		}
	}
	for _, tag := range want.Push {
		pushed, err := built.Push(ctx, tag, want.Registry(), nil)
		if err != nil {
			return nil, err
		}
		result.Pushed, result.Tags = cmp.Or(result.Pushed, pushed), append(result.Tags, tag)
	}
	return result, writeDigestFile(p.DigestFile, built.Digest)
}

// Tarball writes a patched distribution. The errors are those of [archive.Build].
func (p *Packager) Tarball(ctx context.Context, b *bundle.Bundle, want Tarball, l Libraries) (*archive.Result, error) {
	if err := l.checkCovers(b); err != nil {
		return nil, err
	}
	return p.buildTarball(ctx, b, want, l, os.Getenv(epochVariable))
}

func (p *Packager) buildTarball(
	ctx context.Context, b *bundle.Bundle, want Tarball, l Libraries, epoch string,
) (*archive.Result, error) {
	created, err := creationTime(epoch)
	if err := cmp.Or(err, checkOutsideBundle(b.Dir, want.Out)); err != nil {
		return nil, err
	}

	spec := archive.Spec{Bundle: b, Base: want.Base, Out: want.Out, Tool: p.Tool, Created: created, Supplier: p.Supplier}
	if want.SHA512 != "" {
		if spec.SHA512, err = archive.ReadSHA512(want.SHA512); err != nil {
			return nil, fmt.Errorf("--sha512: %w", err)
		}
	}
	if spec.Options, err = p.options(ctx, b, l); err != nil {
		return nil, err
	}
	return archive.Build(ctx, spec)
}

// options resolves the libraries, and adds the digests with which the result is verified.
func (p *Packager) options(ctx context.Context, b *bundle.Bundle, l Libraries) (libs.Options, error) {
	options, err := p.resolveLibraries(ctx, l)
	if err != nil {
		return options, err
	}

	built := b.Statement.Predicate.BuildDefinition.External
	variant := versions.Variant{Mode: built.Mode, Scala: built.Scala, Profile: built.Profile}
	target, err := p.Upstream.Matrix.Target(built.Release, variant)
	if err != nil {
		return options, err
	}
	options.Published, err = publishedJars(ctx, p.Upstream, target)
	return options, err
}
