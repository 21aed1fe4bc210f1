//go:build linux

package ci

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/cache"
	"observer-patch/internal/upstream/maven"
	"observer-patch/test/evidence"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// guideBlocks returns the two code blocks that the reader copies from a section of docs/start/build.md.
func guideBlocks(t *testing.T, heading string) (first, second string) {
	t.Helper()
	page, err := os.ReadFile("../docs/start/build.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	blocks := regexp.MustCompile("(?ms)^```(?:sh|xml)\n(.*?)^```$").FindAllStringSubmatch(section, -1)
	require.Len(t, blocks, 2, heading)
	return blocks[0][1], blocks[1][1]
}

// runIn runs a command with additional environment variables, and returns its combined output.
func runIn(t *testing.T, dir string, env []string, args ...string) (string, error) {
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), env...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// newUserEnv returns the environment of a user who has neither a cache nor a local Maven repository.
func newUserEnv(home string) []string {
	return []string{
		"HOME=" + home, cache.Variable + "=" + filepath.Join(home, "cache"),
		"MAVEN_ARGS=", "MAVEN_OPTS=-Duser.home=" + home,
	}
}

func TestGuideMavenMirror(t *testing.T) {
	tier.Shard(t, "deploy")
	settings, commands := guideBlocks(t, "Corporate Maven mirror")
	// The mirror serves the local Maven repository. To fill that repository, first run the commands with an empty cache.
	out, err := runIn(t, t.TempDir(), []string{cache.Variable + "=" + t.TempDir()}, "sh", "-ec", commands)
	require.NoError(t, err, out)
	files := http.FileServer(http.Dir(maven.LocalRepositories()[0]))
	var servedSources atomic.Bool
	mirror := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "builder" || password != "s3cret" {
			w.Header().Set("WWW-Authenticate", `Basic realm="mirror"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		if strings.HasSuffix(r.URL.Path, "-sources.jar") {
			servedSources.Store(true)
		}
		files.ServeHTTP(w, r)
	}))
	defer mirror.Close()

	home := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(home, ".m2"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(home, ".m2", "settings.xml"), []byte(settings), 0o600))
	env := append(newUserEnv(home), "MIRROR_URL="+mirror.URL, "MIRROR_USER=builder")

	out, err = runIn(t, home, append(env, "MIRROR_PASSWORD=expired"), "sh", "-ec", commands)
	require.Error(t, err, out)
	assert.Regexp(t, `\b401\b`, out)
	assert.NotContains(t, out, "expired")

	out, err = runIn(t, home, append(env, "MIRROR_PASSWORD=s3cret"), "sh", "-ec", commands)
	require.NoError(t, err, out)
	assert.True(t, servedSources.Load())
}

func TestGuideAirGap(t *testing.T) {
	tier.Shard(t, "deploy")
	pack, build := guideBlocks(t, "Air-gapped build")
	isolate := []string{"unshare", "--net"}
	if os.Geteuid() != 0 {
		isolate = append(isolate, "--map-current-user")
	}
	if out, err := runIn(t, "", nil, append(isolate, "true")...); err != nil {
		tier.Requires(t, fmt.Errorf("cannot create a network namespace: %w: %s", err, out))
	}
	connected := t.TempDir()
	isolated := t.TempDir()
	bin := t.TempDir()
	out, err := runIn(t, connected, nil, "sh", "-ec", pack)
	require.NoError(t, err, out)
	require.NoError(t, os.Rename(filepath.Join(connected, "kit.tar"), filepath.Join(isolated, "kit.tar")))
	require.NoError(t, os.RemoveAll(connected))

	tar, err := exec.LookPath("tar")
	require.NoError(t, err)
	require.NoError(t, os.Symlink(tar, filepath.Join(bin, "tar")))
	env := append(newUserEnv(t.TempDir()), "PATH="+bin, "JAVA_HOME="+maventest.JDK(t).Home)
	out, err = runIn(t, isolated, env, append(isolate, "/bin/sh", "-ec", build)...)
	require.NoError(t, err, out)
	// The expected output depends on whether outputs.lock has digests for this machine's JDK.
	current, err := evidence.ReadCurrent(os.DirFS(".."))
	require.NoError(t, err)
	if current.Locks("4.1.0-kraft-minimal", maventest.JDK(t).Major) {
		assert.NotContains(t, out, "unlocked", "the jars are those of outputs.lock")
	}
	assert.FileExists(t, filepath.Join(isolated, "dist", "4.1.0-kraft-minimal", "kafka_2.13-4.1.0.jar"))
}
