package maven

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/cache"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/tier"
)

// The versions of Maven that these tests run. The first and the last are just outside the supported range.
const (
	maven35  = "3.5.4"
	maven36  = "3.6.3"
	maven39  = "3.9.16"
	maven310 = "3.10.0"
	maven4   = "4.0.0-rc-5"
)

var mavenDigests = map[string]versions.Digest{
	maven35:  {SHA256: "ce50b1c91364cb77efe3776f756a6d92b76d9038b0a0782f7d53acf1e997a14d", Size: 8842660},
	maven36:  {SHA256: "26ad91d751b3a9a53087aefa743f4e16a17741d3915b219cf74112bf87a438c5", Size: 9506321},
	maven39:  {SHA256: "80ffca22aed9e8b9713a232f3394fd81d7f20322df75efdb2b047dbd3e3a23bb", Size: 9278065},
	maven310: {SHA256: "a46cc51bc74fa23fd267c7a0b9132b146dcf526da60d31aa5174e565632e9e0e", Size: 9979885},
	maven4:   {SHA256: "ece6a5c99d3d041c76e7fed1814eb9ea3a20a120bcb3c235a73d2c4e8db16ca1", Size: 14873186},
}

const (
	mirrorSettings = `<settings>
<mirrors><mirror><id>company</id><mirrorOf>*</mirrorOf><url>${env.MIRROR_URL}</url></mirror></mirrors>
<servers><server><id>company</id><username>ci</username><password>${env.MIRROR_PASSWORD}</password></server></servers>
</settings>`
	coreExtensions = `<extensions><extension>
<groupId>org.example</groupId><artifactId>extension</artifactId><version>1</version>
</extension></extensions>`
)

// library is the only artifact on the mirror, so mvn fails if it needs a plugin or an extension.
var library = jar("org.example", "library", "1")

// forEachMaven runs test with a supported Maven for each of its HTTP clients.
func forEachMaven(t *testing.T, test func(t *testing.T, version string)) {
	withMaven(t, []string{maven36, maven39, maven310}, test)
}

// withMaven runs test with each of the given versions first on PATH.
func withMaven(t *testing.T, selected []string, test func(t *testing.T, version string)) {
	for _, version := range selected {
		t.Run(version, func(t *testing.T) {
			store, err := cache.Open(t.TempDir())
			require.NoError(t, err)
			distribution := jar("org.apache.maven", "apache-maven", version)
			distribution.Classifier = "bin"
			distribution.Extension = "tar.gz"
			locked := []versions.LockedArtifact{{Coordinates: distribution, Digest: mavenDigests[version]}}
			found, err := (&Resolver{Cache: store, Repositories: LocalRepositories()}).Resolve(t.Context(), locked)
			require.NoError(t, err)

			home := t.TempDir()
			unpack := exec.CommandContext(t.Context(), "tar", "-xf", found[0].Path, "-C", home, "--strip-components=1")
			require.NoError(t, unpack.Run())
			t.Setenv("MAVEN_HOME", home)
			t.Setenv("PATH", home+"/bin:"+os.Getenv("PATH"))
			test(t, version)
		})
	}
}

// job describes the Maven setup of a CI job.
type job struct {
	// files are relative to the checkout, which always contains ci/settings.xml. The home directory is "home".
	files map[string]string
	// env may refer to other variables, including $CHECKOUT.
	env map[string]string
	// dir is the working directory, relative to the checkout.
	dir string
}

// start sets up the job and a mirror that needs a login. The mirror answers 404 while empty is true.
func (j job) start(t *testing.T) (empty *atomic.Bool) {
	t.Helper()
	empty = new(atomic.Bool)
	const versions = "<metadata><versioning><versions><version>1</version></versions></versioning></metadata>"
	content := http.FileServerFS(fstest.MapFS{
		library.Path():                           {Data: []byte("content")},
		"org/example/library/maven-metadata.xml": {Data: []byte(versions)},
	})
	mirror := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch _, password, _ := r.BasicAuth(); {
		case password != "s3cret":
			w.Header().Set("WWW-Authenticate", `Basic realm="mirror"`)
			w.WriteHeader(http.StatusUnauthorized)
		case empty.Load():
			http.NotFound(w, r)
		default:
			content.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(mirror.Close)

	checkout := t.TempDir()
	files := fstest.MapFS{"ci/settings.xml": {Data: []byte(mirrorSettings)}}
	for name, text := range j.files {
		files[name] = &fstest.MapFile{Data: []byte(text), Mode: 0o755}
	}
	require.NoError(t, os.CopyFS(checkout, files))
	t.Chdir(filepath.Join(checkout, j.dir))

	for _, name := range []string{"MAVEN_ARGS", "MAVEN_OPTS", "MAVEN_CLI_OPTS", "MAVEN_BASEDIR"} {
		t.Setenv(name, "")
	}
	t.Setenv("CHECKOUT", checkout)
	t.Setenv("HOME", checkout+"/home")
	t.Setenv("JAVA_TOOL_OPTIONS", "-Duser.home="+checkout+"/home -Dtoken=s3cret")
	t.Setenv("MIRROR_URL", mirror.URL)
	t.Setenv("MIRROR_PASSWORD", "s3cret")
	for name, value := range j.env {
		t.Setenv(name, os.ExpandEnv(value))
	}
	return empty
}

func fetchLibrary(t *testing.T) ([]string, error) {
	return new(Resolver).fetchFiles(t.Context(), t.TempDir(), []Coordinates{library}, false, nil)
}

func TestCISetups(t *testing.T) {
	tier.Shard(t, "maven")
	tests := []struct {
		name string
		job  job
		// repository is the expected local repository, relative to the checkout.
		repository string
		needs39    bool
	}{
		{
			name: "GitLab",
			job: job{env: map[string]string{
				"MAVEN_OPTS": "-Dhttps.protocols=TLSv1.2 -Dmaven.repo.local=.m2/repository " +
					"-Dorg.slf4j.simpleLogger.showDateTime=true -Djava.awt.headless=true",
				"MAVEN_CLI_OPTS": "-s ci/settings.xml --batch-mode --errors --fail-at-end --show-version " +
					"--no-transfer-progress -DinstallAtEnd=true -DdeployAtEnd=true",
			}},
			repository: ".m2/repository",
		},
		{
			name: "GitHub",
			job: job{
				files: map[string]string{"home/.m2/settings.xml": mirrorSettings, "pom.xml": "must not be read"},
				env:   map[string]string{"MAVEN_ARGS": "-B -q -ntp -Dstyle.color=always --file pom.xml"},
			},
			repository: "home/.m2/repository",
		},
		{
			name: "Jenkins",
			job: job{
				files: map[string]string{"wrapper/mvn": "#!/bin/sh -e\necho ----- withMaven Wrapper script -----\n" +
					`"$MAVEN_HOME/bin/mvn" $MAVEN_CONFIG "$@"`},
				env: map[string]string{
					"PATH":              "$CHECKOUT/wrapper:$PATH",
					"MAVEN_CONFIG":      "-B -V --global-settings ci/settings.xml -Dmaven.repo.local=.repository",
					"JAVA_TOOL_OPTIONS": `$JAVA_TOOL_OPTIONS -Dmaven.ext.class.path="$CHECKOUT/spy.jar"`,
				},
			},
			repository: ".repository",
		},
		{
			name: "Docker with a mavenrc",
			job: job{
				files: map[string]string{
					"volume/.m2/settings.xml": mirrorSettings,
					"home/.mavenrc":           "MAVEN_OPTS=-Duser.home=$CHECKOUT/volume",
				},
				env: map[string]string{"MAVEN_CONFIG": "$CHECKOUT/volume/.m2"},
			},
			repository: "volume/.m2/repository",
		},
		{
			name: "configuration in a parent directory",
			job: job{dir: "ci", files: map[string]string{
				".mvn/maven.config": "--settings=settings.xml\n--quiet\n--fail-never\n--log-file=mvn.log\n" +
					"--projects=app\n-T2\n-Dmaven.ext.class.path=other.jar\n",
				".mvn/jvm.config": "-Dmaven.repo.local=local\n",
			}},
			repository: "ci/local",
		},
		{
			name: "core extensions",
			job: job{files: map[string]string{
				".mvn/maven.config":   "--settings=ci/settings.xml\n",
				".mvn/extensions.xml": coreExtensions,
			}},
			repository: "home/.m2/repository",
		},
		{
			name: "the user's core extensions",
			job: job{files: map[string]string{
				"home/.m2/settings.xml":     mirrorSettings,
				"home/.m2/extensions.xml":   coreExtensions,
				"home/.m2/repository/.keep": "",
			}},
			repository: "home/.m2/repository",
		},
		{
			name: "paths relative to the root directory",
			job: job{dir: "ci", files: map[string]string{
				".mvn/maven.config": "-Dmaven.repo.local=${session.rootDirectory}/local\n-s\nsettings.xml\n",
			}},
			repository: "local",
			needs39:    true,
		},
	}
	forEachMaven(t, func(t *testing.T, version string) {
		for _, test := range tests {
			if test.needs39 && version == maven36 {
				continue
			}
			t.Run(test.name, func(t *testing.T) {
				test.job.start(t)
				t.Setenv("MIRROR_PASSWORD", "expired")
				_, err := fetchLibrary(t)
				require.Error(t, err)
				assert.Regexp(t, `\b401\b`, err.Error())
				assert.NotContains(t, err.Error(), "\x1b")
				assert.False(t, IsNotPublished(err))

				t.Setenv("MIRROR_PASSWORD", "s3cret")
				paths, err := fetchLibrary(t)
				require.NoError(t, err)
				downloaded, err := filepath.EvalSymlinks(paths[0])
				require.NoError(t, err)
				assert.Equal(t, filepath.Join(os.Getenv("CHECKOUT"), test.repository, library.Path()), downloaded)
			})
		}
	})
}

// Maven caches "not found" responses and version lists. The client must query the mirror again instead of using them.
func TestMirrorIsAskedAgain(t *testing.T) {
	tier.Shard(t, "maven")
	forEachMaven(t, func(t *testing.T, _ string) {
		// The job sets --no-snapshot-updates, which overrides -U, so passing -U to mvn would not be enough.
		empty := job{files: map[string]string{
			"home/.m2/settings.xml": mirrorSettings,
			".mvn/maven.config":     "--no-snapshot-updates\n--non-recursive\n-Dmaven.repo.local=local\n",
		}}.start(t)
		empty.Store(true)
		_, err := fetchLibrary(t)
		require.True(t, IsNotPublished(err), err)

		empty.Store(false)
		_, err = fetchLibrary(t)
		require.NoError(t, err)

		dir := t.TempDir()
		paths, err := new(Resolver).fetchFiles(t.Context(), dir, []Coordinates{library}, true, nil)
		require.NoError(t, err)
		assert.True(t, strings.HasPrefix(paths[0], dir), "a fresh download bypasses the user's repository")

		found, err := new(Resolver).resolveClasspaths(t.Context(), t.TempDir(),
			[]Project{{Name: "p", Roots: []Coordinates{library}}})
		require.NoError(t, err)
		assert.Equal(t, []Coordinates{library}, found["p"])

		anyVersion := jar(library.Group, library.Artifact, "[1,)")
		versions, err := new(Resolver).versionsOf(t.Context(), t.TempDir(), anyVersion)
		require.NoError(t, err)
		assert.Equal(t, []string{"1"}, versions)

		t.Setenv("MIRROR_PASSWORD", "expired")
		_, err = new(Resolver).versionsOf(t.Context(), t.TempDir(), anyVersion)
		require.Error(t, err, "a failed query must not fall back to the cached version list")
		assert.Regexp(t, `\b401\b`, err.Error())
	})
}

func TestMavenErrorIsShown(t *testing.T) {
	tier.Shard(t, "maven")
	tests := []struct {
		name    string
		options string
		jvm     string
		want    string
	}{
		{name: "offline mode", options: "--offline", want: "offline mode"},
		{name: "an unknown option", options: "--nonsense", want: "--nonsense"},
		{name: "an unknown JVM option", jvm: "-XX:Nonsense", want: "Nonsense"},
		{name: "a log file", options: "-l mvn.log -s missing.xml", want: "missing.xml"},
		{
			name:    "timestamps and stack traces",
			options: "-e -V -Dstyle.color=always -s missing.xml",
			jvm:     "-Dorg.slf4j.simpleLogger.showDateTime=true",
			want:    "missing.xml",
		},
	}
	forEachMaven(t, func(t *testing.T, _ string) {
		for _, test := range tests {
			t.Run(test.name, func(t *testing.T) {
				job{env: map[string]string{"MAVEN_CLI_OPTS": test.options, "MAVEN_OPTS": test.jvm}}.start(t)
				_, err := fetchLibrary(t)
				t.Log(err)
				require.ErrorContains(t, err, test.want)
				assert.NotContains(t, err.Error(), "\x1b")
				assert.NotContains(t, err.Error(), "s3cret")
				assert.False(t, IsNotPublished(err))
			})
		}
	})
}

func TestUnsupportedMavenIsRejected(t *testing.T) {
	tier.Shard(t, "maven")
	withMaven(t, []string{maven35, maven4}, func(t *testing.T, _ string) {
		job{files: map[string]string{"home/.m2/settings.xml": mirrorSettings}}.start(t)
		_, err := fetchLibrary(t)
		require.ErrorContains(t, err, maven36)
	})
}

func TestSilentMirrorIsAbandoned(t *testing.T) {
	tier.Shard(t, "maven")
	forEachMaven(t, func(t *testing.T, _ string) {
		before := silenceLimit
		silenceLimit = time.Second
		defer func() { silenceLimit = before }()
		silent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}))
		defer silent.Close()
		job{
			files: map[string]string{"home/.m2/settings.xml": mirrorSettings},
			env:   map[string]string{"MIRROR_URL": silent.URL},
		}.start(t)

		_, err := fetchLibrary(t)
		var failed *DownloadError
		require.ErrorAs(t, err, &failed)
		assert.False(t, failed.NotFound)
		assert.True(t, failed.Unreachable)
	})
}

func TestARateLimitIsRetriedAndNamed(t *testing.T) {
	tier.Shard(t, "maven")
	forEachMaven(t, func(t *testing.T, _ string) {
		var rejections atomic.Int32
		mirror := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case rejections.Add(-1) >= 0:
				w.Header().Set("Retry-After", "1")
				w.WriteHeader(http.StatusTooManyRequests)
			case r.URL.Path != "/"+library.Path():
				http.NotFound(w, r)
			}
		}))
		defer mirror.Close()
		// Maven 3.6 ignores Retry-After, and would wait for six minutes.
		const pauses = "-Dmaven.wagon.httpconnectionManager.backoffSeconds=1 " +
			"-Dmaven.wagon.httpconnectionManager.maxBackoffSeconds=8"
		fetch := func(count int32) error {
			rejections.Store(count)
			job{
				files: map[string]string{"home/.m2/settings.xml": mirrorSettings},
				env:   map[string]string{"MIRROR_URL": mirror.URL, "MAVEN_OPTS": pauses},
			}.start(t)
			_, err := fetchLibrary(t)
			return err
		}

		require.NoError(t, fetch(2))
		require.ErrorContains(t, fetch(100), "limits your requests")
	})
}

// A build of several Kafka versions waits for a mirror only once, but asks again after any answer.
func TestOnlyAnUnreachableMirrorIsGivenUp(t *testing.T) {
	tier.Shard(t, "maven")
	forEachMaven(t, func(t *testing.T, _ string) {
		empty := job{files: map[string]string{"home/.m2/settings.xml": mirrorSettings}}.start(t)
		working, resolver := os.Getenv("MIRROR_URL"), new(Resolver)
		fetch := func(mirror string) error {
			t.Setenv("MIRROR_URL", mirror)
			_, err := resolver.fetchWithProgress(t.Context(), t.TempDir(), []Coordinates{library}, 0, true)
			return err
		}

		empty.Store(true)
		require.True(t, IsNotPublished(fetch(working)))
		empty.Store(false)
		require.NoError(t, fetch(working))
		require.Error(t, fetch("http://127.0.0.1:1"))
		require.Error(t, fetch(working))
	})
}
