// This file builds the unpatched images and Kafka homes for the tests, from Debian packages and published jars.

package image

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/test/framework"
	"observer-patch/test/framework/tier"
)

// javaPackages lists the Debian packages that a broker and its scripts require.
const javaPackages = "default-jre-headless,base-files,bash,coreutils,dash,findutils,grep,sed"

// kafkaBase returns the name of a cached image with Java and the stock jars, building it on first use.
func kafkaBase(t *testing.T, version, arch string) string {
	t.Helper()
	sum := sha256.New()
	fmt.Fprintln(sum, javaPackages)
	context := os.DirFS("testdata/base")
	require.NoError(t, fs.WalkDir(context, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := fs.ReadFile(context, name)
		fmt.Fprintf(sum, "%s %q\n", name, text)
		return err
	}))
	image := fmt.Sprintf("localhost/observer-patch-test/kafka:%s-%s-%x", version, arch, sum.Sum(nil)[:6])
	if exec.CommandContext(t.Context(), "podman", "image", "exists", image).Run() != nil {
		buildBase(t, version, arch, image)
	}
	return image
}

// cacheDir returns the directory for cached test artifacts.
func cacheDir(t *testing.T) string {
	t.Helper()
	dir, err := os.UserCacheDir()
	require.NoError(t, err)
	dir = filepath.Join(dir, "observer-patch-images")
	require.NoError(t, os.MkdirAll(dir, 0o755))
	return dir
}

func buildBase(t *testing.T, version, arch, image string) {
	t.Helper()
	dir := t.TempDir()
	var sources string
	for _, name := range []string{"sources.list", "sources.list.d/debian.sources", "sources.list.d/ubuntu.sources"} {
		if _, err := os.Stat(filepath.Join("/etc/apt", name)); err == nil {
			sources = filepath.Join("/etc/apt", name)
		}
	}
	// Extracting runs no maintainer scripts, so foreign architectures need no emulation.
	java := fmt.Sprintf("localhost/observer-patch-test/java:%s", arch)
	run(t, tier.Program(t, "mmdebstrap"), "-q", "--variant=extract",
		"--architectures="+arch, "--include="+javaPackages, "",
		filepath.Join(dir, "java.tar"), sources)
	run(t, "podman", "import", "--os=linux", "--arch="+arch, filepath.Join(dir, "java.tar"), java)

	require.NoError(t, os.CopyFS(filepath.Join(dir, "context"), os.DirFS("testdata/base")))
	framework.CopyStockJars(t, version, filepath.Join(dir, "context", "kafka", "libs"))
	emulated := ""
	if arch != runtime.GOARCH {
		emulated = "yes"
	}
	run(t, "podman", "build", "--network=host", "--platform=linux/"+arch,
		"--build-arg=JAVA="+java, "--build-arg=EMULATED="+emulated, "-t", image, filepath.Join(dir, "context"))
}

// stockHome returns a new Kafka home with the published jars, and with substitutes for Kafka's scripts.
func stockHome(t *testing.T, version string) string {
	t.Helper()
	home := filepath.Join(t.TempDir(), "kafka_2.13-"+version)
	require.NoError(t, os.CopyFS(home, os.DirFS(framework.RepositoryPath(t, "test/e2e/image/testdata/base/kafka"))))
	framework.CopyStockJars(t, version, filepath.Join(home, "libs"))
	return home
}

// pack writes a tarball of a Kafka home next to it, and returns the tarball's path.
func pack(t *testing.T, home string) string {
	t.Helper()
	run(t, "tar", "-I", "gzip -1", "-cf", home+".tgz", "-C", filepath.Dir(home), filepath.Base(home))
	return home + ".tgz"
}
