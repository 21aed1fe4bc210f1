package recipe

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/deploy/archive"
	"observer-patch/internal/deploy/host"
	"observer-patch/internal/deploy/image"
	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/versions"
)

// Verified is the result of a successful [Verify].
type Verified struct {
	Release versions.Release
	Profile versions.Profile
	// Platforms is empty for a tarball.
	Platforms []string
	// Digest is empty unless the image is in a registry.
	Digest string
	// Dirs lists the directories whose jars were verified.
	Dirs []string
	// Commands lists the default commands of the image's platforms. They are not verified.
	Commands []string
	// Additions are the files and variables that the image declares, and has.
	Additions image.Additions
	libs.Coverage
}

// IsArtifact reports whether ref refers to an image or a tarball, rather than a bundle directory.
func IsArtifact(ref string) bool {
	info, err := os.Stat(ref)
	if err != nil {
		return !strings.HasPrefix(ref, ".") && !filepath.IsAbs(ref) && image.Registry{}.Check(ref) == nil
	}

	_, err = os.Stat(filepath.Join(ref, "oci-layout"))
	return !info.IsDir() || err == nil
}

// IsTarball reports whether ref refers to a Kafka tarball. A compressed image archive can have the same kind of name.
func IsTarball(ctx context.Context, ref string) bool {
	return (strings.HasSuffix(ref, ".tgz") || strings.HasSuffix(ref, ".tar.gz")) && !image.IsArchive(ctx, ref)
}

// Verify checks the jars in an image or tarball. It rebuilds the patched jars with the pipeline's patches, and compares
// them using [libs.Base.Verify]. It uses the JDK version that the image or tarball records. That value only selects the
// compiler, so falsifying it cannot make modified jars pass.
//
// A difference is an [errkind.Integrity] error. Any other error, such as [errkind.Refused] for an ambiguous archive,
// means that the jars could not be checked.
func Verify(ctx context.Context, p *pipeline.Pipeline, ref string, registry image.Registry) (Verified, error) {
	temp, err := os.MkdirTemp("", "observer-patch-verify-")
	if err != nil {
		return Verified{}, err
	}
	defer os.RemoveAll(temp)

	v := verification{pipeline: *p, temp: temp}
	if IsTarball(ctx, ref) {
		err = v.checkTarball(ctx, ref)
	} else {
		err = v.checkImages(ctx, ref, registry)
	}

	switch errkind.Of(err) {
	case errkind.None:
		return v.Verified, nil
	case errkind.Integrity:
		return Verified{}, fmt.Errorf("%s differs from what was expected: %w", ref, err)
	default:
		return Verified{}, fmt.Errorf("cannot check %s: %w", ref, err)
	}
}

// verification is the state of one call of [Verify]. All platforms are compared with the same rebuilt jars.
type verification struct {
	Verified
	pipeline pipeline.Pipeline
	temp     string

	// These fields are set by [verification.rebuild].
	rebuilt *bundle.Bundle
	options libs.Options
}

func (v *verification) checkTarball(ctx context.Context, file string) error {
	tarball, err := archive.Extract(ctx, file, "", v.temp)
	if err != nil {
		return err
	}
	jdk, err := tarball.RecordedJDK()
	if err != nil {
		return err
	}
	return v.check(ctx, tarball.Base, jdk)
}

func (v *verification) checkImages(ctx context.Context, ref string, registry image.Registry) error {
	opened, err := image.Open(ctx, ref, registry, v.temp)
	if err != nil {
		return err
	}
	if len(opened.Disguised) > 0 {
		return errkind.Integrity.Errorf("%s is not listed as an image in the index, but a container engine may run it",
			opened.Disguised[0])
	}
	images, err := opened.SelectPlatforms(nil)
	if err != nil {
		return err
	}

	v.Digest = opened.Digest
	for i, img := range images {
		platform, err := image.Platform(img)
		if err != nil {
			return err
		}
		files, err := image.Extract(ctx, img, filepath.Join(v.temp, strconv.Itoa(i)))
		if err := cmp.Or(err, files.AdditionsErr); err != nil {
			return fmt.Errorf("%s: %w", platform, err)
		}
		if i > 0 && !reflect.DeepEqual(v.Additions, files.Additions) {
			return errkind.Integrity.Errorf("%s has other added files or variables than %s", platform, v.Platforms[0])
		}
		v.Additions = files.Additions
		if err := v.check(ctx, files.Base, files.JDK); err != nil {
			return fmt.Errorf("%s: %w", platform, err)
		}

		v.Platforms = append(v.Platforms, platform)
		if len(files.Command) > 0 {
			v.Commands = lo.Union(v.Commands, []string{strings.Join(files.Command, " ")})
		}
	}
	return nil
}

// check verifies a tarball or one platform of an image. jdk is the JDK version recorded in it, or "".
func (v *verification) check(ctx context.Context, files libs.Base, jdk string) error {
	isFirst := v.rebuilt == nil
	if isFirst {
		v.pipeline.JDK.Recorded = jdk
		if err := v.rebuild(ctx, files); err != nil {
			return err
		}
	}
	if first := v.pipeline.JDK.Recorded; jdk != first {
		return errkind.Integrity.Errorf("it records JDK %q, but another platform records JDK %q", jdk, first)
	}

	coverage, err := files.Verify(v.rebuilt, v.options)
	if isFirst && errkind.Of(err) == errkind.Integrity {
		return v.explainMismatch(err)
	}
	if err != nil {
		return err
	}

	for _, dir := range files.Dirs {
		v.Dirs = lo.Union(v.Dirs, []string{files.Root + dir})
	}
	v.Unverified = lo.Union(v.Unverified, coverage.Unverified)
	v.Rebuilt = lo.Union(v.Rebuilt, coverage.Rebuilt)
	v.Variables = lo.Union(v.Variables, coverage.Variables)
	v.Archives = lo.Union(v.Archives, coverage.Archives)
	v.Copies = lo.Union(v.Copies, coverage.Copies)
	return nil
}

// explainMismatch adds advice to the error for patched jars that differ from the rebuilt jars. A different major
// version of the JDK produces different bytes, so the mismatch is not evidence of tampering if the JDK was guessed.
func (v *verification) explainMismatch(err error) error {
	used := v.rebuilt.Statement.Predicate.BuildDefinition.Internal.JDK.Version
	if jdk := v.pipeline.JDK; jdk.Recorded == "" && jdk.Home == "" {
		return errkind.Other.Errorf("it records no JDK, and JDK %s produces different jars: %w\n"+
			"Select the JDK that built it with --jdk DIR", used, err)
	}
	return fmt.Errorf("%w\nThe bundle was rebuilt with JDK %s. Either these jars were built with a different "+
		"version of observer-patch or of your patches, or they were altered", err, used)
}

// rebuild builds the patched jars for the Kafka version and variant that the given jars declare. It first runs the
// checks that need no compiler.
func (v *verification) rebuild(ctx context.Context, files libs.Base) error {
	target, err := v.declaredTarget(files)
	if err != nil {
		return err
	}
	if err := v.pipeline.Upstream.CheckPinned(target.Release); err != nil {
		return err
	}
	v.Release = target.Release
	v.Profile = target.Profile

	if v.options.Published, err = publishedJars(ctx, v.pipeline.Upstream, target); err != nil {
		return err
	}
	if _, err := files.Verify(nil, v.options); err != nil {
		return err
	}

	build := v.pipeline.Start(target)
	defer build.Close()
	if err := build.Run(ctx, pipeline.Bundle); err != nil {
		return err
	}

	dir := filepath.Join(v.temp, "bundle")
	if err := build.WriteBundle(ctx, dir, ""); err != nil {
		return err
	}
	v.rebuilt, err = bundle.Open(dir)
	return err
}

// declaredTarget returns the target that the jars claim to be built for. They must declare the pipeline's patches.
func (v *verification) declaredTarget(files libs.Base) (versions.Target, error) {
	home, _, err := files.Home(files.Dirs[0])
	if err != nil {
		return versions.Target{}, err
	}
	patch, err := host.DeclaredPatch(home)
	if err != nil {
		return versions.Target{}, err
	}

	fail := errkind.Integrity.Errorf
	switch {
	case patch == nil:
		return versions.Target{}, fail("the jars in %s are not marked as patched", files.Root+files.Dirs[0])
	case patch.Custom && v.pipeline.CustomPatch == nil:
		return versions.Target{}, fail("it has a custom patch; review it, and pass it with --only-patch")
	case patch.Extra != strings.Join(v.pipeline.ExtraPatches.Names(), ","):
		return versions.Target{}, fail("it declares the extra patches [%s]; review them, and pass exactly these with "+
			"--with-patch", patch.Extra)
	}

	variant := versions.Variant{Mode: patch.Mode, Scala: patch.Scala, Profile: patch.Profile}
	return v.pipeline.Upstream.Matrix.Target(patch.Release, variant)
}

// publishedJars returns the expected digests of the published jars, from versions.lock. For an untested Kafka version,
// it adds the digests that were recorded when that version was first used.
func publishedJars(ctx context.Context, client *upstream.Client, target versions.Target) (host.Published, error) {
	own, err := client.LockFor(ctx, target.Release)
	if err != nil {
		return host.Published{}, err
	}
	all := versions.NewLock()
	maps.Copy(all.Digests, own.Digests)
	maps.Copy(all.Digests, client.Lock.Digests)

	published := host.Published{Release: target.Release.String(), Kafka: StockJars(all), Libraries: map[string][]string{}}
	for c, digest := range all.Digests {
		if c.Group != bundle.KafkaGroup {
			published.Libraries[c.File()] = append(published.Libraries[c.File()], digest.SHA256)
		}
	}

	if pins := own.Releases[published.Release]; pins != nil {
		for _, c := range pins.Uses["classpath/"+target.Scala] {
			if c.IsKafkaJar() {
				published.Required = append(published.Required, c.File())
			}
		}
	}
	return published, nil
}

// StockJars returns the digests of the unpatched Kafka jars of all versions in the given lock.
func StockJars(lock *versions.Lock) host.Stock {
	stock := host.Stock{}
	for name, digest := range lock.ClassDigests() {
		stock[name] = host.StockJar{File: digest.SHA256, Classes: digest.Classes}
	}
	return stock
}
