package gradle

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/upstream/cache"
	"observer-patch/internal/upstream/source"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/mounttest"
	"observer-patch/test/framework/tier"
)

func TestMain(m *testing.M) { os.Exit(mounttest.Main(m)) }

// treeWithWrapper returns a tree with its own build. Its wrapper is a shell script that claims a version of Gradle.
func treeWithWrapper(version, script string) *source.Tree {
	url := "distributionUrl=https\\://gradle.invalid/distributions/gradle-" + version + "-all.zip\n"
	return &source.Tree{HasBuild: true, FS: fstest.MapFS{
		"gradlew":         {Mode: 0o644, Data: []byte("#!/bin/sh\n" + script)},
		wrapperProperties: {Mode: 0o644, Data: []byte(url)},
	}}
}

// newCompiler returns a compiler on a machine without Gradle, proxies and Gradle settings.
func newCompiler(t *testing.T, tree *source.Tree) *Compiler {
	t.Helper()
	t.Setenv("PATH", t.TempDir())
	isolateSettings(t)
	return &Compiler{Options: Options{LogFile: filepath.Join(t.TempDir(), "log")}, Tree: tree, CacheDir: t.TempDir()}
}

func isolateSettings(t *testing.T) {
	t.Helper()
	t.Setenv("GRADLE_USER_HOME", t.TempDir())
	for _, name := range []string{
		"http_proxy", "https_proxy", "all_proxy", "no_proxy", "HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "NO_PROXY",
		"JAVA_OPTS", "JAVA_TOOL_OPTIONS", "GRADLE_OPTS",
	} {
		t.Setenv(name, "")
	}
}

// installGradle puts a distribution where ci/prerequisites does. Its launcher succeeds without doing anything.
func installGradle(c *Compiler, version string) error {
	return os.CopyFS(filepath.Join(c.CacheDir, "tools", "gradle"), fstest.MapFS{
		"bin/gradle": {Mode: 0o755, Data: []byte("#!/bin/sh\n")},
		"lib/gradle-launcher-" + version + ".jar": {Mode: 0o644},
	})
}

func fakeJDK(t *testing.T, major int) string {
	t.Helper()
	home := t.TempDir()
	require.NoError(t, os.CopyFS(home, fstest.MapFS{
		"bin/javac": {Mode: 0o755},
		"release":   {Data: fmt.Appendf(nil, "JAVA_VERSION=\"%d.0.1\"\n", major)},
	}))
	return home
}

// JDK 21 comes first in the search order, followed by JDK 17. Gradle 8.2.1 cannot run on JDK 21.
func TestFindJDK(t *testing.T) {
	tests := []struct {
		name    string
		wrapper string // the wrapper's Gradle version; empty for a tree without build scripts
		// installed is the version of the installed Gradle, if any.
		installed string
		// locked is the JDK version that a lock file requires, or 0.
		locked  int
		only21  bool
		wantJDK int
		wantErr string
	}{
		{name: "a recent wrapper takes the first JDK", wrapper: "8.10.2", wantJDK: 21},
		{name: "a locked JDK overrides the search order", wrapper: "8.10.2", locked: 17, wantJDK: 17},
		{name: "an old wrapper selects JDK 17", wrapper: "8.2.1", installed: "9.2.1", wantJDK: 17},
		{name: "the oldest Gradle for the generated build", installed: "8.9", wantJDK: 21},
		{name: "versions compare as numbers", installed: "8.10.2", wantJDK: 21},
		{name: "an older Gradle is untested", installed: "8.8", wantErr: "needs 8.9 to 9.x"},
		{name: "the next major version is untested", installed: "10.0.0-rc-1", wantErr: "needs 8.9 to 9.x"},
		{name: "an old wrapper needs JDK 17", wrapper: "8.2.1", only21: true, wantErr: "8.2.1, which is too old"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			c := newCompiler(t, &source.Tree{FS: fstest.MapFS{}})
			if test.wrapper != "" {
				c.Tree = treeWithWrapper(test.wrapper, "")
			}
			if test.installed != "" {
				require.NoError(t, installGradle(c, test.installed))
			}
			t.Setenv("JAVA_HOME", fakeJDK(t, 21))
			t.Setenv("PATH", filepath.Join(fakeJDK(t, 17), "bin"))
			var want toolchain.JDKRequirement
			if test.locked != 0 {
				want.Suits = func(major int) bool { return major == test.locked }
			}
			if test.only21 {
				want.Home = os.Getenv("JAVA_HOME")
			}

			jdk, err := c.FindJDK(want)
			require.NoError(t, err)
			err = c.CheckInstallation(t.Context(), jdk)
			if test.wantErr != "" {
				require.ErrorIs(t, err, ErrUnavailable)
				require.ErrorContains(t, err, test.wantErr)
				return
			}
			require.NoError(t, err)
			assert.Equal(t, test.wantJDK, jdk.Major)
		})
	}
}

var onJDK21 = compile.Inputs{JDK: toolchain.JDK{Home: "/", Major: 21}}

func TestCause(t *testing.T) {
	const (
		notice  = "Picked up JAVA_TOOL_OPTIONS: -Dpassword=secret\n"
		failure = notice + "warning: old Java\n\nFAILURE: Build failed.\n\n* What went wrong:\n"
	)
	tests := []struct {
		name   string
		stderr string
		code   int
		want   string
	}{
		{name: "a summary", stderr: failure + "The daemon disappeared\n\n* Try:\n", want: "The daemon disappeared"},
		{
			name:   "a summary with nested causes",
			stderr: failure + "No plugin x.\n> Could not resolve x.\n   > Status code 503\n\n* Try:\n",
			want:   "No plugin x. > Status code 503",
		},
		{
			name:   "the wrapper continues without curl",
			stderr: "gradlew: 118: curl: not found\n" + notice + "ClassNotFoundException: GradleWrapperMain\n",
			want:   "gradlew: 118: curl: not found",
		},
		{name: "an exception", stderr: notice + "UnknownHostException: x\n\tat a.B\n", want: "UnknownHostException: x"},
		{name: "a signal", stderr: "warning: old Java\n", code: -1, want: "the process was killed"},
		{name: "no output", stderr: notice, code: 137, want: "exit code 137"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			assert.Equal(t, test.want, causeOf(toolchain.Result{Stderr: []byte(test.stderr), Code: test.code}))
		})
	}
}

// A tree without a build of its own uses the Gradle that the wrapper of an earlier, failed build has downloaded.
func TestGradleFromWrapper(t *testing.T) {
	tests := []struct {
		name       string
		version    string
		isUnpacked bool
		isDamaged  bool
		wantErr    error
	}{
		{name: "a complete download", version: "8.14.1", isUnpacked: true},
		{name: "the wrapper was killed while unpacking", version: "8.14.1", wantErr: ErrUnavailable},
		{name: "it does not start", version: "8.14.1", isUnpacked: true, isDamaged: true, wantErr: ErrUnavailable},
		{name: "too old for the generated build", version: "8.6", isUnpacked: true, wantErr: ErrUnavailable},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			script := `dist=$GRADLE_USER_HOME/wrapper/dists/gradle-bin/hash
				PATH=/usr/bin:/bin
				mkdir -p $dist/gradle/bin
				echo echo Gradle ` + test.version + " >$dist/gradle/bin/gradle\n"
			if test.isDamaged {
				script += "echo false >$dist/gradle/bin/gradle\n"
			}
			if test.isUnpacked {
				script += "touch $dist/gradle-bin.zip.ok\n"
			}
			c := newCompiler(t, treeWithWrapper(test.version, script+"exit 1"))
			_, err := c.Compile(t.Context(), onJDK21)
			require.ErrorAs(t, err, new(*BuildError))

			c.Tree = &source.Tree{FS: fstest.MapFS{}}
			_, err = c.Compile(t.Context(), onJDK21)
			require.ErrorIs(t, err, ErrUnavailable, "it is used only on request")

			c.UseDownloaded = true
			for range 2 { // the download returns to the cache
				result, err := c.Compile(t.Context(), onJDK21)
				require.ErrorIs(t, err, test.wantErr)
				if err == nil {
					assert.Equal(t, test.version, result.Gradle.Version)
				}
			}
		})
	}
}

func TestInstallsMissingGradle(t *testing.T) {
	c := newCompiler(t, &source.Tree{FS: fstest.MapFS{}})
	c.Install = func(context.Context) error { return installGradle(c, "9.2.1") }
	result, err := c.Compile(t.Context(), onJDK21)
	require.NoError(t, err)
	assert.Equal(t, "9.2.1", result.Gradle.Version)
}

func TestInstallsNoGradleThatItWouldNotUse(t *testing.T) {
	trees := map[string]*source.Tree{
		"the wrapper works":           treeWithWrapper("8.10.2", ""),
		"Gradle is already installed": {FS: fstest.MapFS{}},
	}
	for name, tree := range trees {
		t.Run(name, func(t *testing.T) {
			c := newCompiler(t, tree)
			if !tree.HasBuild {
				require.NoError(t, installGradle(c, "9.2.1"))
			}
			c.Install = func(context.Context) error { return assert.AnError }
			_, err := c.Compile(t.Context(), onJDK21)
			require.NoError(t, err)
		})
	}
}

func TestWrapperJarIsDownloadedOnce(t *testing.T) {
	var jar bytes.Buffer
	require.NoError(t, zip.NewWriter(&jar).Close())
	tree := treeWithWrapper("8.10.2", "[ -e "+wrapperJar+" ] || { echo downloading; /bin/cp response "+wrapperJar+"; }")
	c := newCompiler(t, tree)
	downloads := func(response []byte) bool {
		tree.FS.(fstest.MapFS)["response"] = &fstest.MapFile{Data: response, Mode: 0o644}
		c.LogFile = filepath.Join(t.TempDir(), "log")
		_, err := c.Compile(t.Context(), onJDK21)
		require.NoError(t, err)
		log, err := os.ReadFile(c.LogFile)
		require.NoError(t, err)
		return bytes.Contains(log, []byte("downloading"))
	}

	assert.True(t, downloads([]byte("429: Too Many Requests")))
	assert.True(t, downloads(jar.Bytes()), "an error page is not kept")
	assert.False(t, downloads(jar.Bytes()))
}

// Real Gradle runs with a noexec temporary directory, and gets as far as asking the proxy for a plugin.
func TestHardenedHost(t *testing.T) {
	tier.Shard(t, "pipeline")
	jdk := maventest.JDK(t)
	cacheDir, err := cache.Dir()
	require.NoError(t, err)
	launcher := (&Compiler{Tree: &source.Tree{FS: fstest.MapFS{}}, CacheDir: cacheDir}).Launcher()
	temp := mounttest.Tmpfs(t, "512m")
	mounttest.NoExec(t, temp)
	var credentials sync.Map
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		authorization := r.Header.Get("Proxy-Authorization")
		if authorization == "" {
			w.Header().Set("Proxy-Authenticate", `Basic realm="test"`)
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		credentials.Store(r.Host, authorization)
		w.WriteHeader(http.StatusForbidden)
	}))
	defer proxy.Close()
	isolateSettings(t)
	tree := treeWithWrapper("9.1.0", "exec '"+launcher+"' \"$@\"")
	settings := "pluginManagement { repositories { maven { url = 'https://plugins.invalid' } } }\n" +
		"plugins { id 'invalid.plugin' version '1' }\n"
	tree.FS.(fstest.MapFS)["settings.gradle"] = &fstest.MapFile{Data: []byte(settings), Mode: 0o644}
	c := &Compiler{Tree: tree, CacheDir: t.TempDir()}
	c.LogFile = filepath.Join(t.TempDir(), "log")
	t.Setenv("TMPDIR", temp)
	t.Setenv("https_proxy", "http://me:s%5Cecret@"+proxy.Listener.Addr().String())

	_, err = c.Compile(t.Context(), compile.Inputs{JDK: jdk})
	require.ErrorAs(t, err, new(*BuildError))
	sent, _ := credentials.Load("plugins.invalid:443")
	assert.Equal(t, "Basic "+base64.StdEncoding.EncodeToString([]byte(`me:s\ecret`)), sent)
	log, err := os.ReadFile(c.LogFile)
	require.NoError(t, err)
	assert.NotContains(t, string(log), "ecret")
}

// Most environment variables are not passed to Gradle. If a build fails and an init script refers to such a variable,
// the error must mention the variable's name, but not its value.
func TestFailureExplainsWithheldVariable(t *testing.T) {
	const rejected = "Could not GET x. Received status code 401 from server"
	tests := []struct {
		name   string
		script string
		output string
		// withheld is whether the error mentions the variable.
		withheld bool
	}{
		{name: "getenv", script: `System.getenv("MIRROR_TOKEN")`, output: rejected, withheld: true},
		{name: "a Groovy property", script: `"$System.env.MIRROR_TOKEN"`, output: rejected, withheld: true},
		{name: "the script fails", script: `required('MIRROR_TOKEN')`, output: "null", withheld: true},
		{name: "a login from elsewhere", script: `apply from: "login.gradle"`, output: rejected},
		{name: "a variable that is passed", script: `System.getenv("GRADLE_MIRROR_TOKEN")`, output: rejected},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			c := newCompiler(t, treeWithWrapper("8.10.2", "echo '"+test.output+"' $MIRROR_TOKEN; exit 1"))
			t.Setenv("MIRROR_TOKEN", "s3cret")
			t.Setenv("GRADLE_MIRROR_TOKEN", "s3cret")
			scripts := fstest.MapFS{"init.d/mirror.gradle": {Data: []byte(test.script)}}
			require.NoError(t, os.CopyFS(os.Getenv("GRADLE_USER_HOME"), scripts))

			_, err := c.Compile(t.Context(), onJDK21)

			require.ErrorContains(t, err, "ORG_GRADLE_PROJECT_")
			assert.Equal(t, test.withheld, strings.Contains(err.Error(), "MIRROR_TOKEN"))
			assert.NotContains(t, err.Error(), "s3cret")
		})
	}
}

// Real Gradle cannot log in to a mirror with MIRROR_TOKEN, which is not passed to it. The login succeeds once the
// variable has the prefix GRADLE_.
func TestInitScriptLogsIn(t *testing.T) {
	tier.Shard(t, "pipeline")
	in := compile.Inputs{JDK: maventest.JDK(t)}
	cacheDir, err := cache.Dir()
	require.NoError(t, err)
	launcher := (&Compiler{Tree: &source.Tree{FS: fstest.MapFS{}}, CacheDir: cacheDir}).Launcher()
	mirror := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "s3cret" {
			w.Header().Set("WWW-Authenticate", `Basic realm="mirror"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		fmt.Fprint(w, "<project><groupId>g</groupId><artifactId>a</artifactId><version>1</version></project>")
	}))
	defer mirror.Close()

	isolateSettings(t)
	script := `allprojects { repositories { maven {
		url = '` + mirror.URL + `'
		allowInsecureProtocol = true
		credentials.username = 'ci'
		credentials.password = System.getenv('MIRROR_TOKEN') ?: System.getenv('GRADLE_MIRROR_TOKEN') ?: ''
	} } }`
	require.NoError(t, os.CopyFS(os.Getenv("GRADLE_USER_HOME"), fstest.MapFS{"init.gradle": {Data: []byte(script)}}))
	const build = "configurations.detachedConfiguration(dependencies.create('g:a:1@pom')).resolve()"
	c := &Compiler{
		Options:  Options{Path: launcher, LogFile: filepath.Join(t.TempDir(), "log")},
		Tree:     &source.Tree{HasBuild: true, FS: fstest.MapFS{"build.gradle": {Data: []byte(build), Mode: 0o644}}},
		CacheDir: t.TempDir(),
	}

	t.Setenv("MIRROR_TOKEN", "s3cret")
	_, err = c.Compile(t.Context(), in)
	t.Log(err)
	require.ErrorContains(t, err, "MIRROR_TOKEN")
	assert.Regexp(t, `\b401\b`, err.Error())

	t.Setenv("GRADLE_MIRROR_TOKEN", "s3cret")
	_, err = c.Compile(t.Context(), in)
	require.NoError(t, err)
}

func TestLauncherScriptIsAskedForItsVersion(t *testing.T) {
	scripts := map[string]bool{"echo Gradle 8.10.2": true, "echo Gradle 7.4.2": false, "exit 1": false}
	for script, isUsable := range scripts {
		c := newCompiler(t, &source.Tree{FS: fstest.MapFS{}})
		c.Path = filepath.Join(t.TempDir(), "gradle")
		require.NoError(t, os.WriteFile(c.Path, []byte("#!/bin/sh\n"+script), 0o755))

		err := c.CheckInstallation(t.Context(), onJDK21.JDK)
		assert.Equal(t, isUsable, err == nil, "%s: %v", script, err)
	}
}

func TestJDK25NeedsGradle91(t *testing.T) {
	c := newCompiler(t, &source.Tree{FS: fstest.MapFS{}})
	assert.Error(t, c.check(launcher{version: "9.0.0"}, 25))
	assert.NoError(t, c.check(launcher{version: "9.1.0"}, 25))
}
