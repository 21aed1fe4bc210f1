package framework

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// Version is the Kafka version of test clusters in KRaft mode. The environment variable VERSION overrides it.
var Version = cmp.Or(os.Getenv("VERSION"), "4.1.0")

// ZooKeeperModeVersion is the Kafka version of test clusters in ZooKeeper mode.
const ZooKeeperModeVersion = "3.9.2"

// MinimalZooKeeperModeVersion is the Kafka version for testing the minimal profile in ZooKeeper mode. The design that
// the profile implements was originally tested on this version.
const MinimalZooKeeperModeVersion = "3.7.1"

// packageDir is recorded before any test changes the working directory.
var packageDir, _ = os.Getwd() // on error, findRoot fails

var findRoot = sync.OnceValues(func() (string, error) {
	for dir := packageDir; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
	}
	return "", fmt.Errorf("%q is not in the repository; run the test with 'go test'", packageDir)
})

// RepositoryPath returns the absolute path of a file in the repository, such as "docs/ship/image.md".
func RepositoryPath(t testing.TB, name string) string {
	t.Helper()
	root, err := findRoot()
	require.NoError(t, err)
	return filepath.Join(root, name)
}

// Tool returns the path of a static observer-patch binary, built from the working tree.
func Tool(t testing.TB) string {
	t.Helper()
	return filepath.Join(workspace(t), "observer-patch")
}

// Observerctl returns the path of a static observerctl binary, built from the working tree. It is next to [Tool].
func Observerctl(t testing.TB) string {
	t.Helper()
	binary := filepath.Join(workspace(t), "observerctl")
	root := RepositoryPath(t, ".")
	// This is cheap, because 'go build' does not rewrite a binary that is up to date.
	require.NoError(t, withLock(t.Context(), binary+".lock", func() error { return goBuild(root, binary) }))
	return binary
}

// Bundle returns the directory with the patched jars (the bundle) for a Kafka version in its default mode. [Tool]
// builds and verifies the bundle on first use.
//
// To test another patch, set the environment variable BUNDLES to the absolute path of a directory with existing
// bundles. Missing bundles are then built in that directory.
func Bundle(t testing.TB, version string) string {
	t.Helper()
	return BundleWith(t, version, versions.Full)
}

// BundleWith is like [Bundle], for either profile.
func BundleWith(t testing.TB, version string, profile versions.Profile) string {
	t.Helper()
	bundle := filepath.Join(bundleRoot(t), bundleName(t, version, profile))
	require.NoError(t, createOnce(t.Context(), bundle, func(path string) error {
		cmd := exec.CommandContext(t.Context(), Tool(t),
			"apply", "--no-gradle", version, "--profile", string(profile), "--out", filepath.Dir(path))
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("build %s: %w\n%s", version, err, out)
		}
		return nil
	}))
	return bundle
}

func bundleRoot(t testing.TB) string { return cmp.Or(os.Getenv("BUNDLES"), workspace(t)) }

func bundleName(t testing.TB, version string, profile versions.Profile) string {
	target := maventest.Target(t, version)
	target.Profile = profile
	return target.String()
}

// jarsDir is the directory next to the bundles from which [Patched] takes its jars. Its entries are links to these
// bundles, or copies of the bundles that tests have built with [ShareJars].
const jarsDir = "jars"

// ShareJars calls build, which must return a bundle with the default profile of the working tree's patch. [PatchedWith]
// then uses those jars instead of compiling them again, and waits for them while build is running. [BundleWith] is not
// affected, because the provenance of the bundles differs.
func ShareJars(t testing.TB, version string, build func() (bundle string)) {
	t.Helper()
	built := false
	shared := filepath.Join(workspace(t), jarsDir, bundleName(t, version, versions.Minimal))
	require.NoError(t, createOnce(t.Context(), shared, func(path string) error {
		built = true
		return os.CopyFS(path, os.DirFS(build()))
	}))
	if !built {
		build()
	}
}

// Dist returns the parent directory of the version's [Bundle], which corresponds to 'apply --out'.
func Dist(t testing.TB, version string) string {
	t.Helper()
	return filepath.Dir(Bundle(t, version))
}

// Stock returns the published jars of a Kafka version. Nothing is built.
func Stock(t testing.TB, version string) localkafka.Distribution {
	t.Helper()
	d, err := localkafka.StockDistribution(t.Context(), upstreamClient(t), maventest.Target(t, version), "")
	require.NoError(t, err)
	return d
}

// CopyStockJars copies the published jars of a Kafka version into the directory libs, and returns the new paths in
// class path order.
func CopyStockJars(t testing.TB, version, libs string) []string {
	t.Helper()
	var copies []string
	for _, jar := range Stock(t, version).Stock {
		content, err := os.ReadFile(jar)
		require.NoError(t, err)
		path := filepath.Join(libs, filepath.Base(jar))
		require.NoError(t, os.MkdirAll(libs, 0o755))
		require.NoError(t, os.WriteFile(path, content, 0o644))
		copies = append(copies, path)
	}
	return copies
}

// Patched returns a launcher for clusters that run the patched jars of a Kafka version.
func Patched(t testing.TB, version string) Launcher {
	t.Helper()
	return PatchedWith(t, version, versions.Full)
}

// PatchedWith is like [Patched], for either profile.
func PatchedWith(t testing.TB, version string, profile versions.Profile) Launcher {
	t.Helper()
	target := maventest.Target(t, version)
	target.Profile = profile
	dist := filepath.Join(bundleRoot(t), jarsDir)
	name := bundleName(t, version, profile)
	require.NoError(t, createOnce(t.Context(), filepath.Join(dist, name), func(path string) error {
		BundleWith(t, version, profile)
		return os.Symlink(filepath.Join("..", name), path)
	}))
	d, err := localkafka.FindDistribution(t.Context(), upstreamClient(t), target, dist, "")
	require.NoError(t, err)

	archives := filepath.Join(dist, "archives", name)
	require.NoError(t, os.MkdirAll(archives, 0o755))
	return Launcher{Distribution: d, ArchiveDir: archives}
}

// VersionFor returns the Kafka version that test clusters use in the given mode.
func VersionFor(mode versions.Mode) string {
	if mode == versions.ZK {
		return ZooKeeperModeVersion
	}
	return Version
}

// MinimalVersionFor is like [VersionFor], for clusters with the minimal profile.
func MinimalVersionFor(mode versions.Mode) string {
	if mode == versions.ZK {
		return MinimalZooKeeperModeVersion
	}
	return Version
}

func upstreamClient(t testing.TB) *upstream.Client {
	t.Helper()
	tier.Full(t)
	client, err := upstream.New(observerpatch.Data(), upstream.Options{Log: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	return client
}

// workspace returns the directory below bin/test that contains the current observer-patch binary and its bundles.
func workspace(t testing.TB) string {
	t.Helper()
	tier.Full(t)
	dir, err := buildTool()
	require.NoError(t, err)
	return dir
}

// buildTool builds observer-patch and returns the workspace directory. The directory's name contains the digest of the
// binary, which embeds the patch. All test packages therefore share their bundles, and any change to the product causes
// a rebuild.
var buildTool = sync.OnceValues(func() (dir string, err error) {
	root, err := findRoot()
	if err != nil {
		return "", err
	}
	base := filepath.Join(root, "bin", "test")
	if err := os.MkdirAll(base, 0o755); err != nil {
		return "", err
	}
	err = withLock(context.Background(), filepath.Join(base, "lock"), func() error {
		binary := filepath.Join(base, "observer-patch")
		if err := goBuild(root, binary); err != nil {
			return err
		}
		content, err := os.ReadFile(binary)
		if err != nil {
			return err
		}
		dir = filepath.Join(base, fmt.Sprintf("build-%.6x", sha256.Sum256(content)))
		return errors.Join(removeOtherBuilds(dir), createOnce(context.Background(), dir, func(path string) error {
			return errors.Join(os.Mkdir(path, 0o755), os.WriteFile(filepath.Join(path, "observer-patch"), content, 0o755))
		}))
	})
	return dir, err
})

// goBuild builds the program below root/cmd that has the same name as the file binary.
func goBuild(root, binary string) error {
	program := filepath.Base(binary)
	// Omit the git commit from the binary, so that committing a test does not change the binary's digest.
	build := exec.Command("go", "build", "-buildvcs=false", "-o", binary, "./cmd/"+program)
	build.Dir = root
	build.Env = append(os.Environ(), "CGO_ENABLED=0") // it also runs in containers
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", program, err, out)
	}
	return nil
}

func removeOtherBuilds(current string) error {
	builds, err := filepath.Glob(filepath.Join(filepath.Dir(current), "build-*"))
	for _, build := range builds {
		if !strings.HasPrefix(build, current) {
			err = errors.Join(err, os.RemoveAll(build))
		}
	}
	return err
}
