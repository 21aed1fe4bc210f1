package maven

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/upstream/cache"
	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/tier"
)

// fakeMvn serves the wanted files from the directory $REMOTE according to $MODE, and logs its arguments to
// $REMOTE/log.
const fakeMvn = `#!/bin/sh
case "$*" in *--version) printf ' %s.home = %s\n' maven "$REMOTE" java "$JAVA_HOME"; exit;; esac
cd "$OBSERVER_PATCH_MAVEN_PROJECT" || exit
echo "$@" >> "$REMOTE/log"
fresh=; case "$*" in *-Dmaven.repo.local=*) fresh=yes;; esac
case $MODE in
refused) printf '[INFO] Scanning\n\033[1;31m[ERROR]\033[m Failed to execute goal: '
  printf 'Could not find artifact g:a:jar:1 in mirror -> [Help 1]\n[ERROR] more\n'; exit 1;;
denied) printf 'failed\n401 from https://me:secret@mirror.invalid\n' > failure.txt; exit 1;;
silent) exit 3;;
forgetful) exit 0;;
hang) echo $$ > "$REMOTE/pid.new"; mv "$REMOTE/pid.new" "$REMOTE/pid"; while :; do sleep 1; done;;
esac
while IFS=: read -r group artifact classifier extension version; do
  name=$artifact-$version${classifier:+-$classifier}.$extension
  if [ "$MODE" = truncated ] || { [ "$MODE" = once ] && [ -z "$fresh" ]; }
  then head -c 3 "$REMOTE/$name" > "$name"; else cp "$REMOTE/$name" .; fi
  echo "$group:$artifact:$classifier:$extension:$version:$PWD/$name"
done < wanted.txt > resolved.txt
`

type fixture struct {
	t        *testing.T
	resolver *Resolver
	remote   string
	local    string
	progress *bytes.Buffer
	log      *bytes.Buffer
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	root := t.TempDir()
	b := &fixture{
		t:        t,
		remote:   filepath.Join(root, "remote"),
		local:    filepath.Join(root, "local"),
		progress: &bytes.Buffer{},
		log:      &bytes.Buffer{},
	}
	bin := filepath.Join(root, "bin")
	for _, d := range []string{b.remote, b.local, bin} {
		require.NoError(t, os.Mkdir(d, 0o755))
	}
	// Use a private local repository, so that this test does not wait for the repository lock that other tests hold.
	t.Setenv("MAVEN_ARGS", "-Dmaven.repo.local="+t.TempDir())
	require.NoError(t, os.WriteFile(filepath.Join(bin, "mvn"), []byte(fakeMvn), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(bin, "java"), []byte("#!/bin/sh\n"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(bin, "javac"), nil, 0o755))
	t.Setenv("JAVA_HOME", root)
	t.Setenv("PATH", bin+string(filepath.ListSeparator)+os.Getenv("PATH"))
	t.Setenv("REMOTE", b.remote)
	t.Setenv("MODE", "")
	c, err := cache.Open(filepath.Join(root, "cache"))
	require.NoError(t, err)
	b.resolver = &Resolver{
		Cache:        c,
		Repositories: []string{b.local},
		Progress:     b.progress,
		Log:          slog.New(slog.NewTextHandler(b.log, nil)),
	}
	return b
}

// publish adds an artifact to the fake remote repository and returns its lock entry.
func (b *fixture) publish(artifact, content string) versions.LockedArtifact {
	b.t.Helper()
	c := Coordinates{Group: "g", Artifact: artifact, Version: "1", Extension: "jar"}
	require.NoError(b.t, os.WriteFile(filepath.Join(b.remote, c.File()), []byte(content), 0o644))
	sum := sha256.Sum256([]byte(content))
	return versions.LockedArtifact{
		Coordinates: c,
		Digest:      versions.Digest{SHA256: hex.EncodeToString(sum[:]), Size: int64(len(content))},
	}
}

func (b *fixture) install(l versions.LockedArtifact, content string) {
	b.t.Helper()
	path := filepath.Join(b.local, l.Coordinates.Path())
	require.NoError(b.t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(b.t, os.WriteFile(path, []byte(content), 0o644))
}

func (b *fixture) runs() []string {
	text, err := os.ReadFile(filepath.Join(b.remote, "log"))
	if os.IsNotExist(err) {
		return nil
	}
	require.NoError(b.t, err)
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

func (b *fixture) requireContent(got []Artifact, contents ...string) {
	b.t.Helper()
	require.Len(b.t, got, len(contents))
	for i, want := range contents {
		text, err := os.ReadFile(got[i].Path)
		require.NoError(b.t, err)
		require.Equal(b.t, want, string(text))
	}
}

func (b *fixture) requireNothingLeft() {
	b.t.Helper()
	for _, d := range []string{"staging", "tmp"} {
		entries, err := os.ReadDir(filepath.Join(b.resolver.Cache.Root(), d))
		require.NoError(b.t, err)
		require.Empty(b.t, entries)
	}
}

func TestResolveCachesDownloads(t *testing.T) {
	b := newFixture(t)
	locked := []versions.LockedArtifact{b.publish("one", "first"), b.publish("two", "second")}
	got, err := b.resolver.Resolve(context.Background(), locked)
	require.NoError(t, err)
	b.requireContent(got, "first", "second")
	require.Equal(t, locked[1].SHA256, got[1].SHA256)
	require.Equal(t, locked[1].Coordinates, got[1].Coordinates)
	require.Equal(t, "fetching 2 files (11 B) with mvn\nfetched 2 files\n", b.progress.String())
	again, err := b.resolver.Resolve(context.Background(), locked)
	require.NoError(t, err)
	require.Equal(t, got, again)
	require.Len(t, b.runs(), 1)
	b.requireNothingLeft()
}

func TestResolveFromLocalRepository(t *testing.T) {
	b := newFixture(t)
	l := b.publish("one", "first")
	b.install(l, "first")
	b.resolver.Offline = true
	t.Setenv("PATH", "")
	got, err := b.resolver.Resolve(context.Background(), []versions.LockedArtifact{l})
	require.NoError(t, err)
	b.requireContent(got, "first")
	require.True(t, strings.HasPrefix(got[0].Path, b.resolver.Cache.Root()))
}

func TestResolveReplacesCorruptCacheEntry(t *testing.T) {
	b := newFixture(t)
	l := []versions.LockedArtifact{b.publish("one", "first")}
	got, err := b.resolver.Resolve(context.Background(), l)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(got[0].Path, []byte("worst"), 0o644))

	b.resolver.Offline = true
	_, err = b.resolver.Resolve(context.Background(), l)
	require.ErrorContains(t, err, "--offline: 1 files are neither in the cache")
	b.resolver.Offline = false

	got, err = b.resolver.Resolve(context.Background(), l)
	require.NoError(t, err)
	b.requireContent(got, "first")
	require.Len(t, b.runs(), 2)
	require.Contains(t, b.log.String(), "the cached copy is corrupt")
}

func TestResolveBypassesCorruptRepository(t *testing.T) {
	b := newFixture(t)
	l := []versions.LockedArtifact{b.publish("one", "first")}
	b.install(l[0], "fir")
	t.Setenv("MODE", "once")
	got, err := b.resolver.Resolve(context.Background(), l)
	require.NoError(t, err)
	b.requireContent(got, "first")
	require.Len(t, b.runs(), 2)
	require.Contains(t, b.runs()[1], "-Dmaven.repo.local=")
	require.Contains(t, b.log.String(), "is truncated: expected 5 bytes")
}

func TestResolvePersistentMismatch(t *testing.T) {
	for mode, want := range map[string]string{"truncated": "is truncated: expected 5 bytes", "": "expected SHA-256"} {
		t.Run("mode "+mode, func(t *testing.T) {
			b := newFixture(t)
			l := b.publish("one", "first")
			b.publish("one", "fIrst")
			t.Setenv("MODE", mode)
			_, err := b.resolver.Resolve(context.Background(), []versions.LockedArtifact{l})
			require.ErrorContains(t, err, "g:one:1 differs from versions.lock")
			require.ErrorContains(t, err, want)
			require.Equal(t, errkind.Integrity, errkind.Of(err))
			require.Len(t, b.runs(), 2)
			b.requireNothingLeft()
		})
	}
}

func TestResolveReportsMvnError(t *testing.T) {
	for mode, want := range map[string]string{
		"refused": "fetch 1 file, beginning with g:one:1: mvn: Failed to execute goal: " +
			"Could not find artifact g:a:jar:1 in mirror",
		"silent":    "mvn: exited with status 3",
		"denied":    "mvn: 401 from https://xxxxx@mirror.invalid",
		"forgetful": "mvn succeeded, but its list of files is missing",
	} {
		t.Run(mode, func(t *testing.T) {
			b := newFixture(t)
			l := b.publish("one", "first")
			t.Setenv("MODE", mode)
			_, err := b.resolver.Resolve(context.Background(), []versions.LockedArtifact{l})
			require.ErrorContains(t, err, want)
			require.NotContains(t, err.Error(), "Help 1")
			require.Equal(t, errkind.Other, errkind.Of(err))
			b.requireNothingLeft()
		})
	}
}

func TestErrorListsIgnoredConfiguration(t *testing.T) {
	b := newFixture(t)
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{".mvn/extensions.xml": {}, "pom.xml": {}}))
	t.Chdir(dir)
	t.Setenv("MODE", "denied")

	_, err := b.resolver.Resolve(t.Context(), []versions.LockedArtifact{b.publish("one", "first")})

	var failure *DownloadError
	require.ErrorAs(t, err, &failure)
	require.Equal(t, []string{filepath.Join(dir, ".mvn", "extensions.xml"), "pom.xml"}, failure.Ignored)
}

// Another user's .mvn directory is refused if its parent is world-writable, because anyone could have created it.
func TestPlantedConfigurationIsRefused(t *testing.T) {
	tier.CI(t)
	tier.Root(t)
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir(".mvn", 0o755))
	require.NoError(t, os.Chown(".mvn", 1234, 1234))
	_, err := safeBaseDir(t.TempDir())
	require.NoError(t, err, "a checkout may belong to another user")

	for _, mode := range []os.FileMode{0o777, 0o777 | os.ModeSticky} {
		require.NoError(t, os.Chmod(".", mode))
		_, err = safeBaseDir(t.TempDir())
		require.Equal(t, errkind.Refused, errkind.Of(err), mode)
	}
}

func TestExtensionsThatCannotBeHiddenAreRefused(t *testing.T) {
	tier.CI(t)
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{
		".mavenrc":            {Data: []byte("MAVEN_BASEDIR=$HOME\n")},
		".mvn/extensions.xml": {Data: []byte("<extensions/>")},
	}))
	t.Setenv("HOME", dir)
	mvn, err := command(t.TempDir())
	require.NoError(t, err)

	_, err = findHomes(t.Context(), mvn)

	require.Equal(t, errkind.Refused, errkind.Of(err), "%v", err)
}

func TestResolveWithoutMvn(t *testing.T) {
	b := newFixture(t)
	l := b.publish("one", "first")
	t.Setenv("PATH", t.TempDir())
	_, err := b.resolver.Resolve(context.Background(), []versions.LockedArtifact{l})
	require.ErrorContains(t, err, "mvn is not on PATH")
	require.ErrorContains(t, err, toolchain.MavenPackage.Advice())
}

func TestResolveCancellation(t *testing.T) {
	b := newFixture(t)
	l := b.publish("one", "first")
	t.Setenv("MODE", "hang")
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		_, err := b.resolver.Resolve(ctx, []versions.LockedArtifact{l})
		ended <- err
	}()
	require.Eventually(t, func() bool {
		_, err := os.Stat(filepath.Join(b.remote, "pid"))
		return err == nil
	}, 5*time.Minute, 5*time.Millisecond)
	cancel()
	require.ErrorIs(t, <-ended, context.Canceled)
	pid, err := os.ReadFile(filepath.Join(b.remote, "pid"))
	require.NoError(t, err)
	require.NoDirExists(t, "/proc/"+strings.TrimSpace(string(pid)))
	b.requireNothingLeft()
}

func TestConcurrentResolvesDownloadOnce(t *testing.T) {
	b := newFixture(t)
	l := []versions.LockedArtifact{b.publish("one", "first"), b.publish("two", "second")}
	var wg sync.WaitGroup
	errs := make([]error, 4)
	for i := range errs {
		wg.Go(func() {
			c, err := cache.Open(b.resolver.Cache.Root())
			if err != nil {
				errs[i] = err
				return
			}
			r := &Resolver{Cache: c, Repositories: []string{b.local}}
			_, errs[i] = r.Resolve(context.Background(), l)
		})
	}
	wg.Wait()
	for _, err := range errs {
		require.NoError(t, err)
	}
	require.Len(t, b.runs(), 1)
}

func TestMvnWaitsForRepositoryLock(t *testing.T) {
	tier.Full(t)
	b := newFixture(t)
	locked := []versions.LockedArtifact{b.publish("one", "first")}
	unlock, err := lockRepository(t.Context())
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_, err = b.resolver.Resolve(ctx, locked)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	unlock()
	_, err = b.resolver.Resolve(t.Context(), locked)
	require.NoError(t, err)
}
