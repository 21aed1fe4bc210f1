package host_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/host"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/test/framework/hosttest"
)

// noProcesses is an empty procfs. Scanning the real one is slow on a busy machine.
const noProcesses = "testdata/proc"

// fixture is a Kafka home and a compatible bundle.
type fixture struct {
	t    *testing.T
	dir  string
	home string
	dist string
	log  strings.Builder
	// original and change map each file in libs to its digest before and after installation, respectively.
	original, change map[string]string
}

// newFixture prefers tmpfs, because fsync is slow on a busy disk.
func newFixture(t *testing.T) *fixture {
	t.Helper()
	const memory = "/dev/shm"
	if info, err := os.Stat(memory); err != nil || !info.IsDir() {
		return newFixtureIn(t, t.TempDir())
	}
	dir, err := os.MkdirTemp(memory, "observer-patch-install-")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	return newFixtureIn(t, dir)
}

func newFixtureIn(t *testing.T, dir string) *fixture {
	t.Helper()
	s := &fixture{t: t, dir: dir, home: filepath.Join(dir, "kafka_2.13-4.1.0"), dist: filepath.Join(dir, "dist")}
	require.NoError(t, hosttest.MakeHome(s.home))
	require.NoError(t, hosttest.MakeBundle(s.dist, "1", "full", true))
	require.NoError(t, os.Chmod(s.lib(hosttest.Core), 0o640))
	old := time.Date(2025, 1, 2, 3, 4, 5, 678, time.UTC)
	for _, name := range []string{hosttest.Core, hosttest.Metadata} {
		require.NoError(t, os.Chtimes(s.lib(name), old, old))
	}
	s.original = s.libs()
	s.change = s.libs()
	for _, name := range []string{hosttest.Core, hosttest.Metadata} {
		s.change[name] = digest(t, filepath.Join(s.dist, name))
	}
	return s
}

func (s *fixture) lib(name string) string { return filepath.Join(s.home, "libs", name) }

// libs returns the SHA-256 of every file in libs.
func (s *fixture) libs() map[string]string {
	s.t.Helper()
	out := map[string]string{}
	entries, err := os.ReadDir(filepath.Join(s.home, "libs"))
	require.NoError(s.t, err)
	for _, e := range entries {
		if e.IsDir() {
			continue
		}
		out[e.Name()] = digest(s.t, s.lib(e.Name()))
	}
	return out
}

func digest(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return fmt.Sprintf("%x", sha256.Sum256(text))
}

func (s *fixture) options() host.Options {
	s.log.Reset()
	return host.Options{Proc: noProcesses, Log: slog.New(slog.NewTextHandler(&s.log, nil))}
}

// runInstall mirrors the install command, without dropping privileges.
func runInstall(ctx context.Context, home, dist string, o host.Options) ([]host.Jar, error) {
	b, err := bundle.Open(dist)
	if err != nil {
		return nil, err
	}
	h, err := host.Open(home)
	if err != nil {
		return nil, err
	}
	defer h.Close()
	return h.Install(ctx, b, o)
}

func runRollback(ctx context.Context, home string, o host.Options) ([]host.Jar, error) {
	h, err := host.Open(home)
	if err != nil {
		return nil, err
	}
	defer h.Close()
	return h.Rollback(ctx, o)
}

func (s *fixture) install() error {
	_, err := runInstall(s.t.Context(), s.home, s.dist, s.options())
	return err
}

func (s *fixture) rollback() error {
	_, err := runRollback(s.t.Context(), s.home, s.options())
	return err
}

// snapshot captures the mode, owner, mtime and content of every file in the home, and directory modes.
func (s *fixture) snapshot() map[string]string {
	s.t.Helper()
	out := map[string]string{}
	require.NoError(s.t, filepath.WalkDir(s.home, func(path string, d fs.DirEntry, err error) error {
		require.NoError(s.t, err)
		info, err := d.Info()
		require.NoError(s.t, err)
		out[path] = info.Mode().String()
		if info.Mode().IsRegular() {
			uid, gid := ids(info)
			out[path] += fmt.Sprintf(" %d:%d %s %s", uid, gid, info.ModTime().UTC(), digest(s.t, path))
		}
		return nil
	}))
	return out
}

func TestInstallAndRollback(t *testing.T) {
	s := newFixture(t)
	before := s.snapshot()

	o := s.options()
	o.DryRun = true
	jars, err := runInstall(t.Context(), s.home, s.dist, o)
	require.NoError(t, err)
	require.Len(t, jars, 2)
	assert.Equal(t, "would be installed", jars[0].Action)
	assert.Equal(t, before, s.snapshot(), "a dry run changes nothing")

	began := time.Now().Add(-time.Second)
	jars, err = runInstall(t.Context(), s.home, s.dist, s.options())
	require.NoError(t, err)
	assert.Equal(t, []host.Jar{
		{
			Name:   hosttest.Metadata,
			Action: "installed",
			Before: s.original[hosttest.Metadata],
			After:  s.change[hosttest.Metadata],
		},
		{Name: hosttest.Core, Action: "installed", Before: s.original[hosttest.Core], After: s.change[hosttest.Core]},
	}, jars, "metadata must be installed first, because the patched core jar depends on it")
	assert.Equal(t, s.change, s.libs())
	for i, mode := range []fs.FileMode{0o644, 0o640} {
		info, err := os.Stat(s.lib(jars[i].Name))
		require.NoError(t, err)
		assert.Equal(t, mode, info.Mode())
		assert.True(t, info.ModTime().After(began), "the time is that of the installation")
	}

	jars, err = runInstall(t.Context(), s.home, s.dist, s.options())
	require.NoError(t, err, "installing the same bundle again must succeed")
	assert.Equal(t, "installed already", jars[0].Action)

	o = s.options()
	o.DryRun = true
	installed := s.snapshot()
	jars, err = runRollback(t.Context(), s.home, o)
	require.NoError(t, err)
	assert.Equal(t, "would be put back", jars[0].Action)
	assert.Equal(t, installed, s.snapshot())

	require.NoError(t, s.rollback())
	assert.Equal(t, before, s.snapshot(), "bytes, mode, owner and time of every file are what they were")
	jars, err = runRollback(t.Context(), s.home, s.options())
	require.NoError(t, err, "a second rollback must succeed")
	assert.Empty(t, jars)
	assert.Equal(t, before, s.snapshot())
}

func TestOpenFollowsSymlinks(t *testing.T) {
	s := newFixture(t)
	link := filepath.Join(s.dir, "kafka")
	require.NoError(t, os.Symlink("kafka_2.13-4.1.0", link))
	_, err := runInstall(t.Context(), link, s.dist, s.options())
	require.NoError(t, err)
	assert.Equal(t, s.change, s.libs())
	require.NoError(t, s.rollback(), "rollback through the real path must undo an install through the link")
	assert.Equal(t, s.original, s.libs())

	libs := filepath.Join(s.home, "libs")
	require.NoError(t, os.Rename(libs, filepath.Join(s.home, "jars")))
	require.NoError(t, os.Symlink("jars", libs))
	require.NoError(t, s.install())
	assert.Equal(t, s.change, s.libs())
	require.NoError(t, s.rollback())
	assert.Equal(t, s.original, s.libs())
}

// Install refuses an incompatible home and leaves it unchanged. In each case, set prepares the home, and code and says
// are the kind and a substring of the expected error.
func TestInstallRefusals(t *testing.T) {
	type change map[string]string // content by entry; "" deletes the entry
	with := func(jar string, c change) func(*fixture) {
		return func(s *fixture) {
			entries := hosttest.StockJars()[jar]
			for name, text := range c {
				entries[name] = text
				if text == "" {
					delete(entries, name)
				}
			}
			require.NoError(s.t, hosttest.WriteJar(s.lib(jar), entries, time.Now()))
		}
	}
	copyJar := func(from, to string) func(*fixture) {
		return func(s *fixture) {
			text, err := os.ReadFile(s.lib(from))
			require.NoError(s.t, err)
			require.NoError(s.t, os.WriteFile(s.lib(to), text, 0o644))
		}
	}
	rename := func(from, to string) func(*fixture) {
		return func(s *fixture) { require.NoError(s.t, os.Rename(s.lib(from), s.lib(to))) }
	}
	bundleOf := func(generation, set string, proven bool) func(*fixture) {
		return func(s *fixture) {
			require.NoError(s.t, os.RemoveAll(s.dist))
			require.NoError(s.t, hosttest.MakeBundle(s.dist, generation, set, proven))
		}
	}
	both := func(list ...func(*fixture)) func(*fixture) {
		return func(s *fixture) {
			for _, f := range list {
				f(s)
			}
		}
	}
	tests := []struct {
		name string
		set  func(*fixture)
		code errkind.Kind
		says string
	}{
		{name: "the published jars are accepted", set: func(*fixture) {}, code: errkind.None, says: ""},
		{name: "a repackaged jar is accepted", set: with(hosttest.Core, nil), code: errkind.None, says: ""},
		{
			name: "a manifest of another build is accepted",
			set: with(hosttest.Core, change{
				"META-INF/MANIFEST.MF": "Manifest-Version: 1.0\r\nCreated-By: somebody\r\nVersion: 4.1.0\r\n\r\n",
			}),
			code: errkind.None,
			says: "",
		},
		{
			name: "a manifest with a class path",
			set: with(hosttest.Core, change{
				"META-INF/MANIFEST.MF": "Manifest-Version: 1.0\r\nClass-Path: file:/tmp/evil.jar\r\nVersion: 4.1.0\r\n\r\n",
			}),
			code: errkind.Refused,
			says: "MANIFEST.MF differs from the published jar",
		},
		{
			name: "a bundle without a verification result",
			set:  bundleOf("1", "full", false),
			code: errkind.Integrity,
			says: "proof.json",
		},
		{
			name: "unpatched class differs",
			set:  with(hosttest.Core, change{"kafka/Kafka.class": "other"}),
			code: errkind.Refused,
			says: "kafka/Kafka.class differs from the published jar",
		},
		{
			name: "replaced class differs",
			set:  with(hosttest.Core, change{"kafka/cluster/Partition.class": "other"}),
			code: errkind.Refused,
			says: "Partition.class differs from the published jar",
		},
		{
			name: "removed class differs",
			set:  with(hosttest.Core, change{"kafka/cluster/Partition$1.class": "other"}),
			code: errkind.Refused,
			says: "Partition$1.class differs from the published jar",
		},
		{
			name: "an additional class",
			set:  with(hosttest.Core, change{"kafka/Extra.class": "x"}),
			code: errkind.Refused,
			says: "kafka/Extra.class is not in the published jar",
		},
		{
			name: "the jar already contains a class of the patch",
			set:  with(hosttest.Core, change{"kafka/observer/ObserverIds.class": "x"}),
			code: errkind.Refused,
			says: "ObserverIds.class is not in the published jar",
		},
		{
			name: "a missing class",
			set:  with(hosttest.Core, change{"kafka/Kafka.class": ""}),
			code: errkind.Refused,
			says: "kafka/Kafka.class is missing",
		},
		{
			name: "another license",
			set:  with(hosttest.Core, change{"LICENSE": "other"}),
			code: errkind.Refused,
			says: "LICENSE differs from the published jar",
		},
		{
			name: "another Kafka version",
			set:  both(rename(hosttest.Core, "kafka_2.13-4.1.1.jar"), rename(hosttest.Metadata, "kafka-metadata-4.1.1.jar")),
			code: errkind.Refused,
			says: "the bundle is for Kafka 4.1.0 and replaces kafka_2.13-4.1.0.jar; found kafka_2.13-4.1.1.jar",
		},
		{
			name: "another Scala version",
			set:  rename(hosttest.Core, "kafka_2.12-4.1.0.jar"),
			code: errkind.Refused,
			says: "found kafka_2.12-4.1.0.jar",
		},
		{
			name: "a missing jar",
			set: func(s *fixture) {
				require.NoError(s.t, os.Remove(s.lib(hosttest.Metadata)))
			},
			code: errkind.Refused,
			says: "replaces kafka-metadata-4.1.0.jar; found no such jar",
		},
		{
			name: "a truncated jar",
			set: func(s *fixture) {
				require.NoError(s.t, os.Truncate(s.lib(hosttest.Metadata), 1000))
			},
			code: errkind.Refused,
			says: "kafka-metadata-4.1.0.jar is damaged",
		},
		{
			name: "a copy that is a jar",
			set:  copyJar(hosttest.Core, "kafka_2.13-4.1.0-old.jar"),
			code: errkind.Refused,
			says: "2 files with the classes of kafka_2.13-4.1.0.jar",
		},
		{
			name: "a copy named .bak",
			set:  copyJar(hosttest.Core, "kafka_2.13-4.1.0.jar.bak"),
			code: errkind.Refused,
			says: "kafka_2.13-4.1.0.jar.bak",
		},
		{
			name: "a copy named .bak.jar",
			set:  copyJar(hosttest.Metadata, "m.bak.jar"),
			code: errkind.Refused,
			says: "m.bak.jar",
		},
		{
			name: "a hidden copy that the class path wildcard matches",
			set:  copyJar(hosttest.Core, ".old.jar"),
			code: errkind.Refused,
			says: ".old.jar",
		},
		{
			name: "a hidden copy outside the class path is accepted",
			set:  copyJar(hosttest.Core, ".kafka_2.13-4.1.0.jar.bak"),
			code: errkind.None,
			says: "",
		},
		{
			name: "a directory of classes",
			set: func(s *fixture) {
				require.NoError(s.t, os.MkdirAll(s.lib("a/kafka"), 0o755))
				require.NoError(s.t, os.WriteFile(s.lib("a/kafka/Kafka.class"), nil, 0o644))
			},
			code: errkind.Refused,
			says: "2 files with the classes",
		},
		{
			name: "a shadowing jar with a comment",
			set: func(s *fixture) {
				copyJar(hosttest.Core, "a.jar")(s)
				appendComment(s.t, s.lib("a.jar"))
			},
			code: errkind.Refused,
			says: "2 files with the classes",
		},
		{
			name: "a file that is not a jar is accepted",
			set:  func(s *fixture) { require.NoError(s.t, os.WriteFile(s.lib("README"), []byte("text"), 0o644)) },
			code: errkind.None,
			says: "",
		},
		{
			name: "an additional jar of another Kafka version",
			set:  copyJar(hosttest.Metadata, "kafka-metadata-4.0.0.jar"),
			code: errkind.Refused,
			says: "kafka-metadata-4.0.0.jar",
		},
		{
			name: "not a Kafka home",
			set: func(s *fixture) {
				require.NoError(s.t, os.RemoveAll(filepath.Join(s.home, "libs")))
			},
			code: errkind.Invalid,
			says: "it has no libs directory",
		},
		{
			name: "a bundle with another jar",
			set: func(s *fixture) {
				require.NoError(s.t, os.WriteFile(filepath.Join(s.dist, hosttest.Core), nil, 0o644))
			},
			code: errkind.Integrity,
			says: "does not match its SHA256SUMS",
		},
		{
			name: "a bundle with another file",
			set: func(s *fixture) {
				require.NoError(s.t, os.WriteFile(filepath.Join(s.dist, "x"), nil, 0o644))
			},
			code: errkind.Integrity,
			says: "x is not expected",
		},
		{
			name: "not a bundle",
			set: func(s *fixture) {
				require.NoError(s.t, os.RemoveAll(s.dist))
			},
			code: errkind.Invalid,
			says: "is not a bundle: there is no such directory",
		},
		{
			name: "manually patched jars",
			set: func(s *fixture) {
				require.NoError(s.t, os.CopyFS(filepath.Join(s.home, "libs"), onlyJars(s)))
			},
			code: errkind.Refused,
			says: "is already patched (full profile, generation 1, mode kraft",
		},
		{
			name: "a jar was changed after installation",
			set:  both(func(s *fixture) { require.NoError(s.t, s.install()) }, with(hosttest.Core, change{"x": "y"})),
			code: errkind.Refused,
			says: "was changed or removed since the patch was installed",
		},
		{
			name: "the jar is a symbolic link",
			set: both(rename(hosttest.Core, ".hidden"), func(s *fixture) {
				require.NoError(s.t, os.Symlink(".hidden", s.lib(hosttest.Core)))
			}),
			code: errkind.Refused,
			says: "is a symbolic link",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := newFixture(t)
			test.set(s)
			before := s.snapshot()
			err := s.install()
			assert.Equal(t, test.code, errkind.Of(err), "%v", err)
			if test.code == errkind.None {
				require.NoError(t, err)
				assert.Equal(t, s.change[hosttest.Core], s.libs()[hosttest.Core])
				return
			}
			require.ErrorContains(t, err, test.says)
			assert.Equal(t, before, s.snapshot())
		})
	}
}

// onlyJars returns the bundle's patched jars.
func onlyJars(s *fixture) fs.FS {
	dir := s.t.TempDir()
	for _, name := range []string{hosttest.Core, hosttest.Metadata} {
		text, err := os.ReadFile(filepath.Join(s.dist, name))
		require.NoError(s.t, err)
		require.NoError(s.t, os.WriteFile(filepath.Join(dir, name), text, 0o644))
		require.NoError(s.t, os.Remove(s.lib(name)))
	}
	return os.DirFS(dir)
}

func TestRollbackRefusals(t *testing.T) {
	kept := func(s *fixture) string { return filepath.Join(s.home, "libs", ".observer-patch", hosttest.Core) }
	tests := []struct {
		name string
		set  func(*fixture)
		says string
	}{
		{
			name: "the installed jar was replaced",
			set: func(s *fixture) {
				require.NoError(s.t, os.WriteFile(s.lib(hosttest.Core), []byte("x"), 0o644))
			},
			says: "was changed or removed since the patch was installed; to restore the stock jar: mv ",
		},
		{
			name: "the installed jar is gone",
			set:  func(s *fixture) { require.NoError(s.t, os.Remove(s.lib(hosttest.Core))) },
			says: "to restore the stock jar: mv ",
		},
		{
			name: "the stock jar is damaged",
			set:  func(s *fixture) { require.NoError(s.t, os.Truncate(kept(s), 1000)) },
			says: "the backup of the stock jar is damaged",
		},
		{
			name: "the stock jars were removed",
			set:  func(s *fixture) { require.NoError(s.t, os.RemoveAll(filepath.Dir(kept(s)))) },
			says: "there is no backup",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := newFixture(t)
			require.NoError(t, s.install())
			test.set(s)
			before := s.snapshot()
			err := s.rollback()
			require.ErrorContains(t, err, test.says)
			assert.Equal(t, errkind.Refused, errkind.Of(err))
			assert.Equal(t, before, s.snapshot())
		})
	}
}

// The shell commands suggested by a refused rollback must work.
func TestRollbackHints(t *testing.T) {
	for _, command := range []string{"mv ", "rm "} {
		s := newFixture(t)
		require.NoError(t, s.install())
		require.NoError(t, os.WriteFile(s.lib(hosttest.Core), []byte("x"), 0o644))
		err := s.rollback()
		require.ErrorContains(t, err, command)
		_, rest, _ := strings.Cut(err.Error(), command)
		line, _, _ := strings.Cut(rest, ";")
		out, err := exec.CommandContext(t.Context(), "sh", "-c", command+line).CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.NoError(t, s.rollback())
		assert.Equal(t, s.original[hosttest.Metadata], s.libs()[hosttest.Metadata])
		if command == "mv " {
			assert.Equal(t, s.original, s.libs())
		}
	}
}
