package image

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/smoke"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// requireSmoke requires that an artifact passes the smoke test, and that no file remains.
func requireSmoke(t *testing.T, args ...string) (result smoke.Result) {
	t.Helper()
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	out := clitest.MustRun(t, append([]string{"smoke", "-o", "json"}, args...)...)
	require.NoError(t, json.Unmarshal([]byte(out), &result))
	t.Logf("%+v", result)

	assert.Equal(t, []smoke.Check{smoke.Starts, smoke.Observes, smoke.Codecs, smoke.Promotion}, result.Passed)
	left, _ := filepath.Glob(filepath.Join(temp, "observer-patch-smoke-*"))
	assert.Empty(t, left)
	return result
}

func TestSmokeOfABundle(t *testing.T) {
	tier.CI(t)
	assert.Equal(t, versions.Full, requireSmoke(t, framework.Bundle(t, framework.Version)).Profile)
}

func TestSmokeOfImages(t *testing.T) {
	tier.Shard(t, "images")
	for _, version := range []string{"3.6.2", "latest"} {
		t.Run(version, func(t *testing.T) {
			requireContainers(t)
			result := requireSmoke(t, minimalImage(t, version, runtime.GOARCH))
			assert.Equal(t, versions.Minimal, result.Profile)
			assert.NotContains(t, run(t, "podman", "ps", "--all")+run(t, "podman", "images"), "observer-patch-smoke")
		})
	}
}

func TestSmokeUnderEmulation(t *testing.T) {
	tier.Shard(t, "emulation")
	requireContainers(t)
	arch := map[string]string{"amd64": "arm64", "arm64": "amd64"}[runtime.GOARCH]
	result := requireSmoke(t, minimalImage(t, framework.Version, arch))
	assert.Equal(t, map[string]string{"arm64": "aarch64", "amd64": "amd64"}[arch], result.Architecture)
}

// minimalImage returns the archive of an image with the default profile.
func minimalImage(t *testing.T, version, arch string) string {
	version = maventest.Target(t, version).Release.String()
	base, archive := filepath.Join(t.TempDir(), "base"), filepath.Join(t.TempDir(), "kafka.tar")
	run(t, "podman", "save", "--format=oci-dir", "--uncompressed", "-o", base, kafkaBase(t, version, arch))
	clitest.MustRun(t, "image", framework.BundleWith(t, version, versions.Minimal), "--base", base, "--out", archive)
	return archive
}

func TestSmokeFailsWithTheCause(t *testing.T) {
	tier.Shard(t, "images")
	// editJar returns a change to the entries of the jar with the given prefix.
	editJar := func(prefix string, edit func(entry string, content []byte) []byte) func(*testing.T, string) {
		return func(t *testing.T, home string) {
			clitest.MustRun(t, "install", framework.BundleWith(t, framework.Version, versions.Minimal), "--kafka-home", home)
			jars, _ := filepath.Glob(filepath.Join(home, "libs", prefix+"*.jar"))
			require.Len(t, jars, 1)
			rewriteJar(t, jars[0], edit)
		}
	}
	breakLibrary := func(entry string, content []byte) []byte {
		if strings.HasSuffix(entry, ".so") {
			return content[:100]
		}
		return content
	}

	for name, test := range map[string]struct {
		change func(t *testing.T, home string)
		cause  string
	}{
		"stock jars": {func(*testing.T, string) {}, "do not run the observer patch"},
		"zstd":       {editJar("zstd-jni", breakLibrary), "UnsatisfiedLinkError"},
		"lz4":        {editJar("lz4-java", breakLibrary), "liblz4-java"},
		"an old Java": {editJar("kafka_2.13", func(entry string, content []byte) []byte {
			if strings.HasSuffix(entry, ".class") {
				content[7] = 99 // the class file version
			}
			return content
		}), "UnsupportedClassVersionError"},
	} {
		t.Run(name, func(t *testing.T) {
			home := strings.TrimSuffix(publishDistribution(t, t.TempDir()), ".tgz")
			test.change(t, home)
			t.Setenv("TMPDIR", t.TempDir())

			result := clitest.Run(t, "smoke", home)

			t.Log(result.Stderr)
			require.Equal(t, exit.Failed, result.Code)
			assert.Contains(t, result.Stderr, test.cause)
			assert.FileExists(t, regexp.MustCompile(`\S+/node\.log`).FindString(result.Stderr))
			assert.NoDirExists(t, filepath.Join(home, "logs"))
		})
	}
}

func rewriteJar(t *testing.T, path string, edit func(entry string, content []byte) []byte) {
	in, err := zip.OpenReader(path)
	require.NoError(t, err)
	defer in.Close()

	var buffer bytes.Buffer
	out := zip.NewWriter(&buffer)
	for _, entry := range in.File {
		reader, err := entry.Open()
		require.NoError(t, err)
		content, err := io.ReadAll(reader)
		require.NoError(t, err)
		writer, err := out.Create(entry.Name)
		require.NoError(t, err)
		_, err = writer.Write(edit(entry.Name, content))
		require.NoError(t, err)
	}
	require.NoError(t, out.Close())
	require.NoError(t, os.WriteFile(path, buffer.Bytes(), 0o644))
}

func TestSmokeOfAnImageNeedsAnEngine(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	result := clitest.Run(t, "smoke", "example.org/kafka:4.1.0")
	assert.Equal(t, exit.Refused, result.Code, result.Stderr)
}
