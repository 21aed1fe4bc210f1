package deploycmd_test

import (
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
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/hosttest"
	"observer-patch/test/framework/tier"
)

// backupDir is where install keeps the stock jars, relative to the home.
const backupDir = "libs/.observer-patch"

// The owner of a Kafka home controls its path, which root may paste from a suggested command.
func TestInstallQuotesHomeForShell(t *testing.T) {
	home, bundleDir := makeHomeAndBundle(t, "kafka\x1b[2J$(id)")
	stdout := clitest.MustRun(t, "install", bundleDir, "--kafka-home", home, "--while-running")
	assert.NotContains(t, stdout, "\x1b")
	assert.Contains(t, stdout, "rollback --kafka-home '"+filepath.Dir(home)+"/kafka")
}

// Unset shell variables must not disable signature verification.
func TestEmptySignerIsRejected(t *testing.T) {
	home, bundleDir := makeHomeAndBundle(t, "kafka")
	for _, command := range [][]string{
		{"install", bundleDir, "--kafka-home", home, "--while-running", "--dry-run"},
		{"image", bundleDir, "--base", home, "--dry-run"},
		{"verify", bundleDir},
	} {
		t.Run(command[0], func(t *testing.T) {
			result := clitest.Run(t, append(command, "--signer", "", "--allowed-signers", "")...)
			assert.Equal(t, exit.Usage, result.Code, result.Output())
			assert.Contains(t, result.Stderr, "--signer is empty")
		})
	}
}

// An attacker with write access to a signed bundle swaps a file and replaces SHA256SUMS with a FIFO, which serves the
// signed checksums on the first read and forged ones on the second.
func TestInstallRejectsSwappedChecksums(t *testing.T) {
	home, bundleDir := makeHomeAndBundle(t, "kafka")
	sums := filepath.Join(bundleDir, bundle.SumsFile)
	key := filepath.Join(t.TempDir(), "key")
	sshKeygen(t, "-t", "ed25519", "-N", "", "-f", key)
	sshKeygen(t, "-Y", "sign", "-f", key, "-n", "observer-patch", sums)
	allowed := clitest.TempFile(t, "allowed", "release "+clitest.ReadFile(t, key+".pub"))
	install := []string{
		"install", bundleDir, "--kafka-home", home, "--while-running", "--dry-run",
		"--signer", "release", "--allowed-signers", allowed,
	}
	result := clitest.RunProcess(t, install...)
	require.Equal(t, exit.Done, result.Code, "the genuine bundle: %s", result.Output())

	const forgedNotice = "the attacker's"
	notice := filepath.Join(bundleDir, bundle.NoticeFile)
	signed := clitest.ReadFile(t, sums)
	forged := strings.Replace(signed, digest(clitest.ReadFile(t, notice)), digest(forgedNotice), 1)
	require.NoError(t, os.WriteFile(notice, []byte(forgedNotice), 0o644))
	require.NoError(t, os.Remove(sums))
	require.NoError(t, syscall.Mkfifo(sums, 0o644))
	// The pause lets the first reader see EOF.
	const serveBoth = `printf %s "$2" >"$1"; sleep 0.2; printf %s "$3" >"$1"`
	writer := exec.CommandContext(t.Context(), "sh", "-c", serveBoth, "sh", sums, signed, forged)
	require.NoError(t, writer.Start())

	result = clitest.RunProcess(t, install...)
	assert.Equal(t, exit.Integrity, result.Code, result.Output())
	assert.Contains(t, result.Stderr, "SHA256SUMS: expected a regular file")
	require.NoError(t, writer.Process.Kill())
	// Wait returns an error because the writer was killed.
	_ = writer.Wait()
}

func sshKeygen(t *testing.T, args ...string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "ssh-keygen", append([]string{"-q"}, args...)...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// The owner plants files in a Kafka home before root runs install, rollback or doctor.
func TestHomeOwnerCannotEscalate(t *testing.T) {
	tier.CI(t)
	tests := []struct {
		name  string
		plant func(*hostileHome)
	}{
		{
			name:  "nothing is planted",
			plant: func(*hostileHome) {},
		},
		{
			name: "links to files of root",
			plant: func(h *hostileHome) {
				h.plantLink(backupDir+"/"+hosttest.Core+".new", h.secret)
				h.plantLink(backupDir+"/"+hosttest.Metadata, h.secret)
			},
		},
		{
			name:  "a link to a directory of root",
			plant: func(h *hostileHome) { h.plantLink(backupDir, h.outside) },
		},
		{
			name:  "libs is a link to a Kafka home owned by root",
			plant: func(h *hostileHome) { h.plantLink("libs", filepath.Join(h.outside, "libs")) },
		},
		{
			name: "jars on another file system",
			plant: func(h *hostileHome) {
				other, err := os.MkdirTemp("/dev/shm", "observer-patch-attack-")
				require.NoError(h.t, err)
				h.t.Cleanup(func() { require.NoError(h.t, os.RemoveAll(other)) })
				require.NoError(h.t, os.CopyFS(other, os.DirFS(h.libs)))
				h.handOver(other)
				h.plantLink("libs", other)
			},
		},
		{
			name:  "a jar is a link to a root-only file",
			plant: func(h *hostileHome) { h.plantLink("libs/"+hosttest.Core, h.secret) },
		},
		{
			name: "named pipes instead of files",
			plant: func(h *hostileHome) {
				h.plantPipe(backupDir + "/" + hosttest.Core)
				h.plantPipe("libs/x.jar")
				h.plantPipe("config/server.properties")
			},
		},
		{
			name: "named pipes instead of directories",
			plant: func(h *hostileHome) {
				h.plantPipe(backupDir)
				h.plantPipe("config")
			},
		},
		{
			name:  "a named pipe instead of all jars",
			plant: func(h *hostileHome) { h.plantPipe("libs") },
		},
		{
			name: "terminal escape sequences in a file name and in a jar",
			plant: func(h *hostileHome) {
				h.plantFile("libs/\x1b[2J.jar", "x", 0o755)
				entries := hosttest.Changed("\x1b[31m", "full")[hosttest.Core]
				require.NoError(h.t, hosttest.WriteJar(filepath.Join(h.libs, hosttest.Core), entries, time.Now()))
			},
		},
		{
			name:  "a stock jar that is a setuid program",
			plant: func(h *hostileHome) { h.plantFile(backupDir+"/"+hosttest.Core, "a shell", 0o755|fs.ModeSetuid) },
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			h := newHostileHome(t)
			test.plant(h)
			h.handOver(h.home)
			assertNoEscalation(t, h)
		})
	}
}

// assertNoEscalation runs every command that takes a home, as root. Whether they succeed does not matter.
func assertNoEscalation(t *testing.T, h *hostileHome) {
	t.Helper()
	before := snapshot(t, h.outside)
	for _, command := range [][]string{
		{"doctor"},
		{"install", h.bundle, "--while-running"},
		{"doctor"},
		{"rollback", "--while-running"},
	} {
		output := clitest.RunProcess(t, append(command, "--kafka-home", h.home)...).Output()
		t.Logf("%s: %s", command[0], output)
		assert.Equal(t, before, snapshot(t, h.outside), "files outside of the home, after %s", command[0])
		assert.NotContains(t, output, password, "a secret was printed")
		assert.NotContains(t, output, "\x1b", "a terminal escape sequence was printed")
	}

	libs, err := filepath.EvalSymlinks(h.libs)
	require.NoError(t, err)
	for _, dir := range []string{h.home, libs} {
		if strings.HasPrefix(dir, h.outside) {
			continue
		}
		for path, state := range snapshot(t, dir) {
			assert.EqualValues(t, attackerID, state.owner, "%s: %s", path, state)
		}
	}
}

// TOCTOU: after install has checked the jars, the owner swaps one for a symlink to a root-only file.
func TestInstallSymlinkRace(t *testing.T) {
	tier.CI(t)
	h := newHostileHome(t)
	slowToCopy := strings.Repeat(secretText+"\n", 4<<20)
	require.NoError(t, os.WriteFile(h.secret, []byte(slowToCopy), 0o600))
	h.handOver(h.home)
	// Copy the program, because the attacker's user cannot access the directory that contains the original.
	original, err := exec.LookPath("attacker")
	require.NoError(t, err)
	program := filepath.Join(filepath.Dir(h.home), "attacker")
	require.NoError(t, os.WriteFile(program, []byte(clitest.ReadFile(t, original)), 0o755))

	var report strings.Builder
	attacker := exec.CommandContext(t.Context(), program, h.home, h.secret)
	attacker.SysProcAttr = asAttacker
	attacker.Stdout = &report
	attacker.Stderr = &report
	input, err := attacker.StdinPipe()
	require.NoError(t, err)
	started, ready, err := os.Pipe()
	require.NoError(t, err)
	defer started.Close()
	attacker.ExtraFiles = []*os.File{ready}
	require.NoError(t, attacker.Start())
	require.NoError(t, ready.Close())
	_, err = io.ReadAll(started)
	require.NoError(t, err)

	t.Log(clitest.RunProcess(t, "install", h.bundle, "--kafka-home", h.home, "--while-running").Output())
	require.NoError(t, input.Close())
	require.NoError(t, attacker.Wait(), report.String())
	assert.Equal(t, "exchanged\n", report.String(), "the attacker exchanged the jar, and read nothing")
}

// swapJar is the main function of the attacker's process. Its arguments are the Kafka home and the root-only file. It
// exits when standard input closes.
func swapJar() {
	home := os.Args[1]
	secret := os.Args[2]
	jar := filepath.Join(home, "libs", hosttest.Core)
	backups := filepath.Join(home, backupDir)
	ended := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		close(ended)
	}()
	_ = syscall.Close(3) // signals that the attacker is running

	exchanged := false
	for last := false; !last; {
		select {
		case <-ended:
			// Make one more attempt, because on a busy machine this loop may not have run at all during the install.
			last = true
		default:
		}
		if _, err := os.Stat(backups); err != nil {
			continue
		}
		if !exchanged {
			// The swap fails, and is retried, if install recreates the jar between the two calls.
			exchanged = os.Remove(jar) == nil && os.Symlink(secret, jar) == nil
			if exchanged {
				fmt.Println("exchanged")
			}
		}
		if startsWithSecret(filepath.Join(backups, hosttest.Core)) {
			fmt.Println("read the secret")
			return
		}
	}
}

func startsWithSecret(path string) bool {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	start := make([]byte, len(secretText))
	_, err = io.ReadFull(file, start)
	return err == nil && string(start) == secretText
}
