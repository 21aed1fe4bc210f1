package cli_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/cli"
	"observer-patch/internal/cli/exit"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/pipeline/bundle"
)

// smallTree is a source tree with its own Gradle build, and a custom patch that adds the only class.
type smallTree struct{ dir, patch, out string }

const javaBuild = `plugins { id 'java' }
compileJava.options.release = 17
`

func newSmallTree(t *testing.T, buildScript, classBody string) smallTree {
	t.Helper()
	root := t.TempDir()
	require.NoError(t, os.CopyFS(root, fstest.MapFS{
		"tree/core/src/main/.keep":   {},
		"tree/settings.gradle":       {Data: []byte("include 'metadata'\n")},
		"tree/gradle.properties":     {Data: []byte("org.gradle.jvmargs=-XX:TieredStopAtLevel=1\n")},
		"tree/metadata/build.gradle": {Data: []byte(buildScript)},
		"small.diff": {Data: []byte("--- /dev/null\n+++ b/metadata/src/main/java/small/Small.java\n@@ -0,0 +1,2 @@\n" +
			"+package small;\n+class Small { " + classBody + " }\n")},
	}))
	return smallTree{filepath.Join(root, "tree"), filepath.Join(root, "small.diff"), filepath.Join(root, "out")}
}

func (s smallTree) args(more ...string) []string {
	return append([]string{"apply", "4.1.0", "--dir", s.dir, "--only-patch", s.patch, "--out", s.out}, more...)
}

func (s smallTree) assertNoOutput(t *testing.T) {
	t.Helper()
	entries, _ := os.ReadDir(s.out) // it need not exist
	for _, e := range entries {
		assert.Equal(t, "4.1.0-kraft-patch-gradle.log", e.Name())
	}
}

func TestApplySandboxesGradle(t *testing.T) {
	home := t.TempDir()
	require.NoError(t, os.CopyFS(home, fstest.MapFS{"init.d/mirror.gradle": {Data: []byte("println 'init script ran'")}}))
	t.Setenv("GRADLE_USER_HOME", home)
	t.Setenv("CI_TOKEN", "secret")
	escape := filepath.Join(os.TempDir(), "escape-"+rand.Text())
	t.Cleanup(func() { _ = os.Remove(escape) })
	tree := newSmallTree(t, javaBuild+`
println "token=${System.getenv('CI_TOKEN')} uid=${'id -u'.execute().text}"
try { new File('`+escape+`').text = 'x' } catch (IOException e) { }
try { java.nio.channels.SocketChannel.open(StandardProtocolFamily.UNIX); println 'opened a socket' } catch (e) { }
`, "")

	assert.Contains(t, mustRun(t, tree.args()...), "source-tree build")
	dir := filepath.Join(tree.out, "4.1.0-kraft-patch")
	log, err := os.ReadFile(dir + "-gradle.log")
	require.NoError(t, err)
	assert.Contains(t, string(log), "init script ran")
	assert.Contains(t, string(log), "token=null")
	assert.NoDirExists(t, filepath.Join(tree.dir, "metadata", "build"))

	applied, err := bundle.Open(dir)
	require.NoError(t, err)
	_, statErr := os.Stat(escape)
	for privilege, used := range map[string]bool{
		toolchain.PrivilegeRoot:    bytes.Contains(log, []byte("uid=0")),
		toolchain.PrivilegeWrite:   statErr == nil,
		toolchain.PrivilegeNetwork: bytes.Contains(log, []byte("opened a socket")),
	} {
		if used {
			assert.Contains(t, applied.Statement.Predicate.BuildDefinition.Internal.Gradle.Unconfined, privilege)
		}
	}

	require.NoError(t, os.WriteFile(filepath.Join(tree.dir, "settings.gradle"), []byte("assert false"), 0o644))
	mustRun(t, "verify", dir, "--dir", tree.dir, "--only-patch", tree.patch) // runs no build script
}

func TestApplyFailures(t *testing.T) {
	const recent = "[ $1 = --version ] && exec echo Gradle 9.9; "
	for name, tc := range map[string]struct {
		buildScript, classBody string
		wrapper                string // a shell script; without one, real Gradle runs
		args                   []string
		code                   int
		want                   string
	}{
		"one changed class": {
			buildScript: javaBuild + `compileJava.doLast {
				def file = destinationDirectory.file('small/Small.class').get().asFile
				file.write(file.getText('ISO-8859-1').replace('good', 'evil'), 'ISO-8859-1')
			}`,
			classBody: `String s = "good";`, code: exit.Proof, want: `small/Small.class differs`,
		},
		"plugin unavailable": {
			buildScript: "plugins { id 'invalid.no-such-plugin' version '1' }", args: []string{"--offline"},
			code: exit.Failed, want: `(?s)invalid.no-such-plugin.*--source maven`,
		},
		"nothing compiled": {wrapper: recent + "true", code: exit.Proof, want: `Small.class is missing`},
		"failed task": {
			wrapper: recent + `printf '* What went wrong:\nTask :x failed.\n\n* Try:\n' >&2; exit 1`,
			code:    exit.Failed, want: `(?s)failed:\n  Task :x failed.\nFix.*Log: .*-gradle.log`,
		},
		"full disk": {wrapper: recent + "echo No space left on device; exit 1", code: exit.Failed, want: `set TMPDIR`},
		"compile error": {
			wrapper: recent + "exit 1", classBody: "int i = true;", code: exit.Failed, want: `Small.java#1.*incompatible types`,
		},
		"old Gradle":     {wrapper: "echo Gradle 4.4.1", code: exit.Failed, want: `Gradle 4.4.1, which is too old`},
		"not Gradle":     {args: []string{"--gradle", "true"}, code: exit.Failed, want: `printed no Gradle version`},
		"missing Gradle": {args: []string{"--gradle", "nowhere"}, code: exit.Usage, want: `--gradle nowhere: not found`},
	} {
		t.Run(name, func(t *testing.T) {
			tree := newSmallTree(t, tc.buildScript, tc.classBody)
			mustRun(t, tree.args("--dry-run")...) // fills the cache for --offline
			if tc.wrapper != "" {
				require.NoError(t, os.WriteFile(filepath.Join(tree.dir, "gradlew"), []byte("#!/bin/sh\n"+tc.wrapper), 0o755))
			}
			code, _, stderr := runCLI(t, t.Context(), tree.args(tc.args...)...)
			assert.Equal(t, tc.code, code)
			assert.Regexp(t, tc.want, stderr)
			tree.assertNoOutput(t)
		})
	}
}

// onOutput calls a function when a write contains a text.
type onOutput struct {
	text string
	call func()
}

func (o onOutput) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte(o.text)) {
		o.call()
	}
	return len(p), nil
}

func TestInterruptedApplyLeavesNoDaemon(t *testing.T) {
	marker := rand.Text()
	t.Setenv("GRADLE_TEST_MARKER", marker)
	gradleProcesses := func() []string {
		files, _ := filepath.Glob("/proc/[0-9]*/environ")
		return slices.DeleteFunc(files, func(file string) bool {
			env, _ := os.ReadFile(file) // the process may have exited
			return !bytes.Contains(env, []byte(marker))
		})
	}
	tree := newSmallTree(t, "tasks.register('classes') { doLast { println 'x'; Thread.currentThread().join() } }", "")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var running []string
	stderr := onOutput{"gradle    :metadata:classes", func() {
		running = gradleProcesses()
		interrupt()
	}}
	code := cli.Run(ctx, &cli.Env{Out: io.Discard, Err: stderr, Data: observerpatch.Data(), Version: "test"}, tree.args())
	assert.Equal(t, exit.Failed, code)
	assert.GreaterOrEqual(t, len(running), 2, "the client and the daemon")
	assert.Empty(t, gradleProcesses())
	tree.assertNoOutput(t)
}

func TestApplyMavenFallback(t *testing.T) {
	silent, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	moved := newSmallTree(t, "", "").dir
	repository(t, moved, "4.1.0")
	const refused = "http://token@127.0.0.1:1/kafka.git"

	for name, tc := range map[string]struct {
		args     []string
		code     int
		want     string
		fallback int
	}{
		"no response":  {[]string{"4.0.0", "4.1.0", "--git-url", "http://" + silent.Addr().String()}, 0, "not respond", 1},
		"refused":      {[]string{"4.1.0", "--git-url", refused}, 0, "connection refused", 1},
		"--source git": {[]string{"4.1.0", "--git-url", refused, "--source", "git"}, exit.Failed, "refused", 0},
		"moved tag":    {[]string{"4.1.0", "--git-url", moved}, exit.Proof, "the tag was moved", 0},
		"missing tag":  {[]string{"4.0.0", "--git-url", moved}, exit.Failed, "git fetch --tags", 0},
	} {
		t.Run(name, func(t *testing.T) {
			code, _, stderr := runCLI(t, t.Context(), append([]string{"apply", "--no-build", "--dry-run"}, tc.args...)...)
			assert.Equal(t, tc.code, code, stderr)
			assert.Contains(t, stderr, tc.want)
			assert.NotContains(t, stderr, "token")
			assert.Equal(t, tc.fallback, strings.Count(stderr, "using Maven's sources"))
		})
	}
}
