package recipe

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/deploy/archive"
	"observer-patch/internal/deploy/host"
	"observer-patch/internal/deploy/image"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/release"
)

// Verified is what [Verify] has found in an image or tarball.
type Verified struct {
	Release release.Release
	Profile release.Profile
	// Platforms is empty for a tarball.
	Platforms []string
	// Unverified names the jars on the brokers' class path that versions.lock does not have.
	Unverified []string
}

// IsArtifact reports whether ref names an image or a tarball, and not the directory of a bundle.
func IsArtifact(ref string) bool {
	info, err := os.Stat(ref)
	if err != nil {
		return !strings.HasPrefix(ref, ".") && image.Registry{}.Check(ref) == nil
	}

	_, err = os.Stat(filepath.Join(ref, "oci-layout"))
	return !info.IsDir() || err == nil
}

// Verify builds and proves the jars again, with the pipeline's patches, and compares them with those that the brokers
// of an image or tarball run. Kafka's other jars must have the release's classes. It trusts no attached document, and
// does not cover libraries, scripts, the JVM or the operating system. A difference is an [errkind.Integrity] error.
func Verify(ctx context.Context, p *pipeline.Pipeline, ref string, registry image.Registry) (Verified, error) {
	temp, err := os.MkdirTemp("", "observer-patch-verify-")
	if err != nil {
		return Verified{}, err
	}
	defer os.RemoveAll(temp)

	homes, platforms, err := extractHomes(ctx, ref, registry, temp)
	if err != nil {
		return Verified{}, err
	}

	v := verification{pipeline: p, temp: temp, Verified: Verified{Platforms: platforms}}
	for i, home := range homes {
		if err := v.check(ctx, home); err != nil {
			return Verified{}, fmt.Errorf("%s: %w", lo.NthOr(platforms, i, ref), err)
		}
	}
	return v.Verified, nil
}

func extractHomes(
	ctx context.Context, ref string, registry image.Registry, temp string,
) (homes, platforms []string, err error) {
	if strings.HasSuffix(ref, ".tgz") || strings.HasSuffix(ref, ".tar.gz") {
		tarball, err := archive.Extract(ctx, ref, "", temp)
		if err != nil {
			return nil, nil, err
		}
		if err := tarball.CheckNoBuildOutput(path.Join(tarball.KafkaHome, "libs")); err != nil {
			return nil, nil, err
		}

		home, _, err := tarball.Home(tarball.Dirs[0])
		return []string{home}, nil, err
	}

	opened, err := image.Open(ctx, ref, registry, temp)
	if err != nil {
		return nil, nil, err
	}
	if len(opened.Disguised) > 0 {
		return nil, nil, errkind.Integrity.Errorf("%s: %s is marked as an artifact, but has a platform, "+
			"so a container engine may run it", ref, opened.Disguised[0])
	}

	images, err := opened.SelectPlatforms(nil)
	if err != nil {
		return nil, nil, err
	}

	for i, img := range images {
		platform, err := image.Platform(img)
		if err != nil {
			return nil, nil, err
		}
		home, err := image.ExtractHome(ctx, img, filepath.Join(temp, strconv.Itoa(i)))
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", platform, err)
		}

		homes = append(homes, home)
		platforms = append(platforms, platform)
	}
	return homes, platforms, nil
}

// verification compares all platforms with one build.
type verification struct {
	Verified
	pipeline *pipeline.Pipeline
	temp     string
	rebuilt  *bundle.Bundle
}

func (v *verification) check(ctx context.Context, dir string) error {
	report, err := v.diagnose(dir)
	if err != nil {
		return err
	}

	if v.rebuilt == nil {
		if err := v.rebuild(ctx, *report.Patch); err != nil {
			return err
		}
	}
	if err := host.CheckInstalled(dir, v.rebuilt); err != nil {
		return fmt.Errorf("%w\nUse the version of observer-patch, the JDK and the patches that have built it", err)
	}

	// The comparison with the release skips a jar that declares a patch.
	for _, patched := range report.Jars {
		if v.rebuilt.Files[patched.Name] == nil {
			return errkind.Integrity.Errorf("%s declares a patch, but these patches do not change it", patched.Name)
		}
	}
	return v.noteUnverified(dir)
}

// diagnose makes the checks that need no build.
func (v *verification) diagnose(dir string) (*host.Report, error) {
	home, err := host.Open(dir)
	if err != nil {
		return nil, err
	}
	defer home.Close()

	stock := StockJars(v.pipeline.Upstream.Lock)
	report, err := home.Diagnose(filepath.Join(dir, "observer.ids"), stock)
	if err != nil {
		return nil, err
	}
	broken, isBroken := lo.Find(report.Findings, func(f host.Finding) bool { return f.Severity == host.Error })

	fail := errkind.Integrity.Errorf
	switch patch := report.Patch; {
	case patch == nil:
		return nil, fail("its jars declare no patch")
	case isBroken:
		return nil, fail("%s", broken.Text)
	case len(report.Modified) > 0:
		return nil, fail("the classes of %s are not the release's", textutil.JoinAnd(report.Modified))
	case patch.Custom && v.pipeline.CustomPatch == nil:
		return nil, fail("it has a custom patch; review it, and pass it with --only-patch")
	case patch.Extra != strings.Join(v.pipeline.ExtraPatches.Names(), ","):
		return nil, fail("it declares the extra patches [%s]; review them, and pass exactly these with --with-patch",
			patch.Extra)
	}

	if err := home.CheckUnshadowed(stock); err != nil {
		return nil, err
	}
	return report, checkComplete(dir, v.pipeline.Upstream.Lock.Releases[report.Release], report.Scala)
}

// checkComplete verifies that home has each Kafka jar that a broker needs, under its usual name. A renamed jar would be
// taken for a third-party library, and would escape the comparison with the release.
func checkComplete(home string, locked *release.LockedRelease, scala string) error {
	if locked == nil {
		return nil // all of its jars are reported as unverified
	}

	for _, c := range locked.Uses["classpath/"+scala] {
		name := c.Artifact + "-" + c.Version + ".jar"
		if _, err := os.Stat(filepath.Join(home, "libs", name)); err != nil && c.Group == kafkaGroup {
			return errkind.Integrity.Errorf("it lacks %s, which brokers need", name)
		}
	}
	return nil
}

func (v *verification) rebuild(ctx context.Context, patch host.Patch) error {
	variant := release.Variant{Mode: patch.Mode, Scala: patch.Scala, Profile: patch.Profile}
	target, err := v.pipeline.Upstream.Matrix.Target(patch.Release, variant)
	if err != nil {
		return err
	}
	v.Release = target.Release
	v.Profile = target.Profile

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

func (v *verification) noteUnverified(home string) error {
	entries, err := os.ReadDir(filepath.Join(home, "libs"))
	if err != nil {
		return err
	}

	known := bundle.NewCatalog(v.pipeline.Upstream.Lock).With(v.rebuilt)
	stock := StockJars(v.pipeline.Upstream.Lock)
	for _, entry := range entries {
		if lo.HasKey(stock, entry.Name()) || !host.IsLoaded(entry.Name()) {
			continue
		}

		content, _ := os.ReadFile(filepath.Join(home, "libs", entry.Name())) // a directory is unverified too
		if !lo.HasKey(known, fmt.Sprintf("%x", sha256.Sum256(content))) {
			v.Unverified = lo.Union(v.Unverified, []string{entry.Name()})
		}
	}
	return nil
}

// StockJars returns the published jars of all releases in a lock.
func StockJars(lock *release.Lock) host.Stock {
	stock := host.Stock{}
	for name, digest := range lock.ClassDigests() {
		stock[name] = host.StockJar{File: digest.SHA256, Classes: digest.Classes}
	}
	return stock
}
