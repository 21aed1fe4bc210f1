//go:build linux

package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// A build takes minutes, so each test combines several differences from the usual machine. They use Maven's sources,
// because a git tag would be built with its own Gradle.

func TestOldestTools(t *testing.T) {
	tier.Shard(t, "hosts")
	h := newHost(t, root)
	h.kernel = linux513
	h.install("gradle=8.9")
	h.install("bash=4.4")
	h.install("make=4.2.1")
	h.useBusyBox()
	h.checkOut()

	h.mustRun("umask 077 && make kafka VERSION=4.1.0 ARGS=--source=maven")
	h.requireBundle("dist/4.1.0-kraft-minimal", "8.9", framework.BundleWith(t, "4.1.0", versions.Minimal))
}

// This host imitates CodeBuild on Amazon Linux. JAVA_HOME contains only links, as with Homebrew.
func TestUserWithoutPasswdEntry(t *testing.T) {
	tier.Shard(t, "hosts")
	h := newHost(t, unlisted)
	h.kernel = withoutLandlock
	h.install("gradle=8.10.2")
	h.setenv("GOROOT="+h.install("go-nocgo=1.25")+"/go", "GOSUMDB=off", "GOTOOLCHAIN=local", "LC_ALL=POSIX")
	links := h.mkdir("openjdk/bin")
	for _, tool := range []string{"java", "javac"} {
		require.NoError(t, os.Symlink(maventest.JDK(t).Tool(tool), filepath.Join(links, tool)))
	}
	h.setenv("JAVA_HOME=" + filepath.Dir(links))
	h.checkOut()
	before := strings.Fields(h.mustRun("ls -A"))

	h.mustRun("make kafka VERSION=4.1.0 ARGS=--source=maven")
	h.requireBundle("dist/4.1.0-kraft-minimal", "8.10.2", framework.BundleWith(t, "4.1.0", versions.Minimal))
	assert.ElementsMatch(t, append(before, "bin", "dist"), strings.Fields(h.mustRun("ls -A")))
	h.mustRun(`test -d "$HOME/.m2/repository/org/apache/kafka"`)
}

func TestNewestTools(t *testing.T) {
	tier.Shard(t, "hosts")
	const kafka = "4.3.1" // the Scala compiler of 4.1.0 does not run on JDK 25
	h := newHost(t, nobody)
	h.install("gradle=9.3.1")
	jdk := h.useJDK("25")
	h.useTurkish()

	h.mustRun("observer-patch apply --source maven " + kafka)
	h.requireBundle("dist/"+kafka+"-kraft-minimal", "9.3.1", referenceBundle(t, kafka, jdk))
	h.mustRun(`test -d "$HOME/.m2/repository/org/apache/kafka"`)
}

// referenceBundle builds a bundle with the given JDK in the test's own environment, and without Gradle.
func referenceBundle(t *testing.T, kafka, jdk string) string {
	out := t.TempDir()
	clitest.MustRun(t, "apply", kafka, "--no-gradle", "--jdk", jdk, "--out", out)
	return filepath.Join(out, kafka+"-kraft-minimal")
}

// requireBundle requires that the given version of Gradle has run, and that the bundle in dir has the same jars as the
// bundle in reference.
func (h *host) requireBundle(dir, gradle, reference string) {
	h.t.Helper()
	built, err := bundle.Open(filepath.Join(h.work, dir))
	require.NoError(h.t, err)
	assert.Equal(h.t, gradle, built.Statement.Predicate.BuildDefinition.Internal.Gradle.Version)

	jars, err := filepath.Glob(reference + "/*.jar")
	require.NoError(h.t, err)
	require.NotEmpty(h.t, jars)
	for _, jar := range jars {
		framework.Exec(h.t, "cmp", jar, filepath.Join(built.Dir, filepath.Base(jar)))
	}
}

// Go 1.19 cannot read our go.mod, or switch to another version by itself.
func TestOldestGoInstallsPreferredGo(t *testing.T) {
	tier.Shard(t, "hosts")
	h := newHost(t, root)
	h.install("go-nocgo=1.19")
	cache := h.mkdir("cache")
	h.setenv("GOSUMDB=off", "OBSERVER_PATCH_CACHE="+cache)
	h.checkOut()

	const otherHash = "h1:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
	h.mustRun("sed 's/echo h1:[^ ]*/echo " + otherHash + "/' ci/prerequisites >ci/other && chmod +x ci/other")
	require.Contains(t, h.run("ci/other").Stderr, otherHash)
	require.Empty(t, clitest.Contents(t, cache), "a download with another hash is not installed")

	assert.Equal(t, "go"+h.mustRun("cat ci/go-version"), h.mustRun(`"$(ci/prerequisites)" env GOVERSION`))
}

// A local repository is always cloned by the git program, and not by go-git.
func TestGitVersions(t *testing.T) {
	tier.Shard(t, "hosts")
	tag := clitest.NewTag(t, "4.1.0", clitest.BlockedWrapper)
	for _, version := range []string{"2.20", "2.56"} {
		t.Run(version, func(t *testing.T) {
			h := newHost(t, root)
			h.install("git=" + version)
			h.setenv("OBSERVER_PATCH_CACHE=" + t.TempDir())
			h.mustRun(fmt.Sprintf("observer-patch --data %s check 4.1.0 --source git --git-url %s",
				tag.Data, tag.Repository))
		})
	}
}

func TestOldGradleIsRejectedBeforeTheBuild(t *testing.T) {
	tier.Shard(t, "hosts")
	h := newHost(t, root)
	result := h.run("observer-patch apply 4.1.0 --source maven --gradle " + h.install("gradle=7.4.2"))
	assert.Equal(t, exit.Failed, result.Code)
	assert.Contains(t, result.Stderr, "7.4.2")
	assert.Empty(t, h.mustRun("ls -A"))
}

func TestMavenWithoutWritableDirectory(t *testing.T) {
	tier.Shard(t, "hosts")
	h := newHost(t, unlisted)
	mounted := h.mkdir("mounted")
	require.NoError(t, os.CopyFS(mounted, fstest.MapFS{".m2/settings.xml": {Data: []byte("<settings/>")}}))

	for i, home := range []string{mounted, "/", ""} {
		h.setenv("HOME="+home, "OBSERVER_PATCH_CACHE="+h.mkdir(fmt.Sprint("cache", i)))
		h.mustRun("observer-patch check 4.1.0 --source maven")
		assert.Empty(t, h.mustRun("ls -A"))
	}
}
