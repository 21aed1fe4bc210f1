package cli_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/test/framework/hosttest"
)

// runProcess runs observer-patch as a subprocess, and returns its exit code and output.
func runProcess(t *testing.T, args ...string) (int, string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "observer-patch", args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		require.NoError(t, err)
	}
	return cmd.ProcessState.ExitCode(), string(out)
}

// An attacker with write access to a signed bundle swaps a jar and replaces SHA256SUMS with a FIFO, which serves the
// signed checksums on the first read and forged ones on the second.
func TestSignatureRejectsSwappedChecksums(t *testing.T) {
	dir := t.TempDir()
	home := filepath.Join(dir, "kafka")
	dist := filepath.Join(dir, "dist")
	key := filepath.Join(dir, "key")
	require.NoError(t, hosttest.MakeHome(home))
	require.NoError(t, hosttest.MakeBundle(dist, "1", "full", true))
	sums := filepath.Join(dist, bundle.SumsFile)
	for _, args := range [][]string{
		{"-q", "-t", "ed25519", "-N", "", "-f", key}, {"-q", "-Y", "sign", "-f", key, "-n", "observer-patch", sums},
	} {
		out, err := exec.CommandContext(t.Context(), "ssh-keygen", args...).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	public, err := os.ReadFile(key + ".pub")
	require.NoError(t, err)
	allowed := filepath.Join(dir, "allowed")
	require.NoError(t, os.WriteFile(allowed, append([]byte("release "), public...), 0o644))
	command := []string{
		"install", dist, "--kafka-home", home, "--while-running", "--dry-run", "--signer", "release",
		"--allowed-signers", allowed,
	}
	code, said := runProcess(t, command...)
	require.Equal(t, exit.Done, code, "the genuine bundle: %s", said)

	signed, err := os.ReadFile(sums)
	require.NoError(t, err)
	forged := string(signed)
	for _, name := range []string{bundle.NoticeFile} {
		path := filepath.Join(dist, name)
		before, err := os.ReadFile(path)
		require.NoError(t, err)
		after := []byte("the attacker's")
		require.NoError(t, os.WriteFile(path, after, 0o644))
		forged = strings.Replace(forged, fmt.Sprintf("%x", sha256.Sum256(before)), fmt.Sprintf("%x", sha256.Sum256(after)), 1)
	}
	for name, text := range map[string]string{"signed": string(signed), "forged": forged} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	require.NoError(t, os.Remove(sums))
	require.NoError(t, syscall.Mkfifo(sums, 0o644))
	// The pause lets the first reader see EOF.
	writer := exec.CommandContext(t.Context(), "sh", "-c", `cat signed >"$1"; sleep 0.2; cat forged >"$1"`, "sh", sums)
	writer.Dir = dir
	require.NoError(t, writer.Start())
	code, said = runProcess(t, command...)
	assert.Equal(t, exit.Proof, code, said)
	assert.Contains(t, said, "SHA256SUMS: expected a regular file")
	require.NoError(t, writer.Process.Kill())
	_ = writer.Wait() // it was killed
}

// Unset shell variables must not disable signature verification.
func TestInstallRejectsEmptySigner(t *testing.T) {
	dir := t.TempDir()
	home := filepath.Join(dir, "kafka")
	dist := filepath.Join(dir, "dist")
	require.NoError(t, hosttest.MakeHome(home))
	require.NoError(t, hosttest.MakeBundle(dist, "1", "full", true))
	for _, command := range [][]string{
		{"install", dist, "--kafka-home", home, "--while-running", "--dry-run"},
		{"image", dist, "--base", home, "--dry-run"},
		{"verify", dist},
	} {
		code, said := runProcess(t, append(command, "--signer", "", "--allowed-signers", "")...)
		assert.Equal(t, exit.Usage, code, "%s: %s", command[0], said)
		assert.Contains(t, said, "--signer is empty")
	}
}

// user is the unprivileged owner of the Kafka home (nobody on Debian).
const user = 65534

// attackFixture is an attacker's Kafka home, and the root-owned files that the attacker targets.
type attackFixture struct {
	t                *testing.T
	home, libs, dist string
	outside, secret  string
	before           map[string]string
}

const secretText = "root:hunter2"

// newAttackFixture makes a home that the user owns, with all jars in place.
func newAttackFixture(t *testing.T) *attackFixture {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("NOT TESTED: this attacks root, and needs to run as root")
	}
	dir := t.TempDir()
	require.NoError(t, os.Chmod(filepath.Dir(dir), 0o755)) // the user can reach it
	x := &attackFixture{
		t:       t,
		home:    filepath.Join(dir, "kafka"),
		dist:    filepath.Join(dir, "dist"),
		outside: filepath.Join(dir, "outside"),
	}
	x.libs = filepath.Join(x.home, "libs")
	x.secret = filepath.Join(x.outside, "secret")
	require.NoError(t, hosttest.MakeHome(x.home))
	require.NoError(t, hosttest.MakeBundle(x.dist, "1", "full", true))
	// Another Kafka home, of root, and a secret.
	require.NoError(t, hosttest.MakeHome(x.outside))
	require.NoError(t, os.WriteFile(x.secret, []byte(secretText), 0o600))
	return x
}

// arm transfers ownership of the prepared home to the attacker.
func (x *attackFixture) arm() {
	x.t.Helper()
	x.chown(x.home)
	x.before = x.snapshotOutside()
}

func (x *attackFixture) chown(dir string) {
	x.t.Helper()
	require.NoError(x.t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Lchown(path, user, user))
	}))
}

// snapshotOutside describes every file outside the home.
func (x *attackFixture) snapshotOutside() map[string]string {
	x.t.Helper()
	out := map[string]string{}
	require.NoError(x.t, filepath.WalkDir(x.outside, func(path string, d fs.DirEntry, err error) error {
		require.NoError(x.t, err)
		info, err := d.Info()
		require.NoError(x.t, err)
		out[path] = fmt.Sprint(info.Mode(), info.Sys().(*syscall.Stat_t).Uid)
		if info.Mode().IsRegular() {
			text, err := os.ReadFile(path)
			require.NoError(x.t, err)
			out[path] += fmt.Sprintf(" %x", sha256.Sum256(text))
		}
		return nil
	}))
	return out
}

// runAsRoot runs every command that takes a home, and asserts that none escalates the attacker's privileges.
func (x *attackFixture) runAsRoot() {
	x.t.Helper()
	said := ""
	for _, args := range [][]string{
		{"doctor", "--kafka-home", x.home}, {"install", x.dist, "--kafka-home", x.home, "--while-running"},
		{"doctor", "--kafka-home", x.home}, {"rollback", "--kafka-home", x.home, "--while-running"},
	} {
		ctx, cancel := context.WithTimeout(x.t.Context(), 5*time.Minute)
		out, err := exec.CommandContext(ctx, "observer-patch", args...).CombinedOutput()
		assert.NoError(x.t, ctx.Err(), "%s did not end", args[0])
		cancel()
		said += fmt.Sprintf("%s: %s%v\n", args[0], out, err)
		assert.Equal(x.t, x.before, x.snapshotOutside(), "files outside of the home, after %s", args[0])
	}
	x.t.Log(said)
	assert.NotContains(x.t, said, "hunter2", "a secret was printed")
	assert.NotContains(x.t, said, "\x1b", "the terminal would obey it")
	libs, err := filepath.EvalSymlinks(x.libs)
	require.NoError(x.t, err)
	for _, dir := range []string{x.home, libs} {
		if strings.HasPrefix(dir, x.outside) {
			continue
		}
		assert.NoError(x.t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info, err := d.Info()
			if err != nil {
				return err
			}
			if uid := info.Sys().(*syscall.Stat_t).Uid; uid != user {
				return fmt.Errorf("%s is a file of user %d with mode %s", path, uid, info.Mode())
			}
			return nil
		}))
	}
}

func (x *attackFixture) write(name, text string) {
	x.t.Helper()
	path := filepath.Join(x.home, name)
	require.NoError(x.t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o755)))
}

func (x *attackFixture) link(to, name string) {
	x.t.Helper()
	path := filepath.Join(x.home, name)
	require.NoError(x.t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.RemoveAll(path), os.Symlink(to, path)))
}

func (x *attackFixture) pipe(name string) {
	x.t.Helper()
	path := filepath.Join(x.home, name)
	require.NoError(x.t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.RemoveAll(path),
		syscall.Mkfifo(path, 0o644)))
}

// The owner plants files in a Kafka home before root runs install, rollback or doctor. An earlier design read
// HOME/.observer-patch, which must stay harmless.
func TestHomeOwnerCannotEscalate(t *testing.T) {
	sum := func(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }
	for name, prepare := range map[string]func(*attackFixture){
		"nothing prepared": func(*attackFixture) {},
		"a journal that asks for a setuid program of root": func(x *attackFixture) {
			other, err := os.MkdirTemp("/dev/shm", "observer-patch-attack-") // another file system: the program is copied
			require.NoError(x.t, err)
			x.t.Cleanup(func() { require.NoError(x.t, os.RemoveAll(other)) })
			require.NoError(x.t, os.Chmod(other, 0o755))
			require.NoError(x.t, os.CopyFS(filepath.Join(other, "libs"), os.DirFS(x.libs)))
			require.NoError(x.t, os.WriteFile(filepath.Join(other, "libs", "program"), []byte("x"), 0o644))
			x.link(filepath.Join(other, "libs"), "libs")
			x.chown(other)
			x.write(".observer-patch/originals/program", "a shell")
			x.write(".observer-patch/state.json",
				fmt.Sprintf(
					`{"version":1,"phase":"installed","jars":[{"name":"program",`+
						`"originalSha256":%q,"changedSha256":%q,"mode":%d,"uid":0,"gid":0}]}`,
					sum("a shell"), sum("x"), fs.ModeSetuid|0o755))
		},
		"links to files of root": func(x *attackFixture) {
			x.link(x.secret, ".observer-patch/state.json.new")
			x.link(x.secret, "libs/.observer-patch/"+hosttest.Core+".new")
			x.link(x.secret, "libs/.observer-patch/"+hosttest.Metadata)
		},
		"links to directories of root": func(x *attackFixture) {
			x.link(x.outside, ".observer-patch")
			x.link(x.outside, "libs/.observer-patch")
		},
		"the jars of root's own Kafka": func(x *attackFixture) { x.link(filepath.Join(x.outside, "libs"), "libs") },
		"a secret as a jar":            func(x *attackFixture) { x.link(x.secret, "libs/"+hosttest.Core) },
		"named pipes": func(x *attackFixture) {
			for _, name := range []string{
				".observer-patch/state.json", "libs/.observer-patch/" + hosttest.Core, "libs/x.jar", "config/server.properties",
			} {
				x.pipe(name)
			}
		},
		"named pipes instead of directories": func(x *attackFixture) {
			x.pipe("libs/.observer-patch")
			x.pipe("config")
		},
		"a named pipe instead of all jars": func(x *attackFixture) { x.pipe("libs") },
		"commands for the terminal": func(x *attackFixture) {
			x.write("libs/\x1b[2J.jar", "x")
			entries := hosttest.Changed("\x1b[31m", "full")[hosttest.Core]
			require.NoError(x.t, hosttest.WriteJar(filepath.Join(x.libs, hosttest.Core), entries, time.Now()))
		},
		"a stock jar that is a program": func(x *attackFixture) {
			x.write("libs/.observer-patch/"+hosttest.Core, "a shell")
			require.NoError(x.t, os.Chmod(filepath.Join(x.libs, ".observer-patch", hosttest.Core), 0o755|fs.ModeSetuid))
		},
	} {
		t.Run(name, func(t *testing.T) {
			x := newAttackFixture(t)
			prepare(x)
			x.arm()
			x.runAsRoot()
		})
	}
}

// The attacker's broker names a root-only file as its observer file.
func TestDoctorDoesNotLeakRootFiles(t *testing.T) {
	x := newAttackFixture(t)
	for _, name := range []string{hosttest.Core, hosttest.Metadata} {
		text, err := os.ReadFile(filepath.Join(x.dist, name))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(x.libs, name), text, 0o644))
	}
	x.arm()
	broker := exec.CommandContext(t.Context(), "sh", "-c", "read x", "-cp", filepath.Join(x.libs, hosttest.Core),
		"kafka.Kafka")
	broker.Env = []string{"KAFKA_OBSERVER_IDS_FILE=" + x.secret}
	broker.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: user, Gid: user}}
	in, err := broker.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, broker.Start())
	_, said := runProcess(t, "doctor", "--kafka-home", x.home)
	assert.NotContains(t, said, "hunter2")
	assert.Contains(t, said, x.secret, "doctor asked the broker")
	require.NoError(t, in.Close())
	_ = broker.Wait() // read ends with an error at the end of its input
}

// Root asks whether the broker's user can read what the broker needs.
func TestDoctorAsBrokerUser(t *testing.T) {
	x := newAttackFixture(t)
	require.NoError(t, os.Chmod(filepath.Join(x.libs, hosttest.Core), 0o600))
	data := t.TempDir()
	require.NoError(t, writeFixtureLock(data))
	code, said := runProcess(t, "doctor", x.home, "--data", data)
	assert.Equal(t, exit.Done, code, "root can read it: %s", said)
	code, said = runProcess(t, "doctor", x.home, "--as-user", fmt.Sprint(user))
	assert.Equal(t, exit.Failed, code)
	assert.Contains(t, said, "error unreadable-jar: user 65534 cannot read "+hosttest.Core)
}

// TOCTOU: after install has checked the jars, the owner swaps one for a symlink to a root-only file.
func TestInstallSymlinkRace(t *testing.T) {
	x := newAttackFixture(t)
	// It takes a moment to copy.
	secret := strings.Repeat(secretText+"\n", 4<<20)
	require.NoError(t, os.WriteFile(x.secret, []byte(secret), 0o600))
	x.arm()
	// The user cannot reach the test's own copy.
	original, err := exec.LookPath("attacker")
	require.NoError(t, err)
	text, err := os.ReadFile(original)
	require.NoError(t, err)
	copied := filepath.Join(filepath.Dir(x.home), "attacker")
	require.NoError(t, os.WriteFile(copied, text, 0o755))
	attacker := exec.CommandContext(t.Context(), copied, x.home, hosttest.Core, x.secret)
	attacker.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: user, Gid: user}}
	var found bytes.Buffer
	attacker.Stdout = &found
	attacker.Stderr = &found
	in, err := attacker.StdinPipe()
	require.NoError(t, err)
	started, ready, err := os.Pipe()
	require.NoError(t, err)
	defer started.Close()
	attacker.ExtraFiles = []*os.File{ready}
	require.NoError(t, attacker.Start())
	require.NoError(t, ready.Close())
	_, err = io.ReadAll(started)
	require.NoError(t, err)
	_, said := runProcess(t, "install", x.dist, "--kafka-home", x.home, "--while-running")
	require.NoError(t, in.Close())
	require.NoError(t, attacker.Wait(), "%s", &found)
	t.Log(said)
	assert.Equal(t, "exchanged\n", found.String(), "the attacker exchanged the jar, and read nothing")
}

// swapJar is the attacker's process. It takes HOME JAR SECRET, and exits when standard input closes.
func swapJar() {
	home := os.Args[1]
	jar := os.Args[2]
	secret := os.Args[3]
	directories := []string{
		filepath.Join(home, ".observer-patch", "originals"), filepath.Join(home, "libs", ".observer-patch"),
	}
	ended := make(chan bool)
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		close(ended)
	}()
	_ = syscall.Close(3) // signals that the attacker is running
	exchanged := false
	for last := false; !last; {
		select {
		case <-ended:
			last = true // on a busy machine, this may be the first pass since install began
		default:
		}
		for _, directory := range directories {
			if _, err := os.Stat(directory); err != nil {
				continue
			}
			path := filepath.Join(home, "libs", jar)
			if !exchanged {
				exchanged = os.Remove(path) == nil && os.Symlink(secret, path) == nil
				fmt.Println("exchanged")
			}
			f, err := os.Open(filepath.Join(directory, jar))
			if err != nil {
				continue
			}
			text := make([]byte, len(secretText))
			if n, _ := f.Read(text); string(text[:n]) == secretText {
				fmt.Println("read the secret")
				return
			}
			_ = f.Close()
		}
	}
}
