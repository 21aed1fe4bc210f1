package gradle

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/upstream/source"
	"observer-patch/test/framework/tier"
)

// runScript runs a shell script in place of Gradle, and requires that its workspace can be removed.
func runScript(t *testing.T, logFile, script string) error {
	t.Helper()
	c := &Compiler{Options: Options{LogFile: logFile}, Tree: treeWithWrapper("9.1", ""), CacheDir: t.TempDir()}
	log, err := createLog(logFile)
	require.NoError(t, err)
	defer log.Close()
	w, err := newWorkspace(c, toolchain.JDK{Home: "/"}, log)
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(w.path(projectDir), 0o755))
	_, err = w.run(t.Context(), "/bin/sh", "-c", script)
	require.NoError(t, w.close())
	require.NoDirExists(t, w.dir)
	return err
}

func TestWrapperAbortsOnUnreachableHost(t *testing.T) {
	tier.Full(t)
	err := runScript(t, filepath.Join(t.TempDir(), "log"),
		"echo 'curl: (6) Could not resolve host: example.invalid' >&2; exec sleep 20")
	require.ErrorContains(t, err, "example.invalid")
	require.Contains(t, errkind.Remedies(err), otherGradle)
	require.Contains(t, errkind.Remedies(err), source.UseMaven)
}

func TestLogOnFullDisk(t *testing.T) {
	_, err := os.Stat("/dev/full")
	tier.Requires(t, err)
	require.ErrorIs(t, runScript(t, "/dev/full", "exec yes"), syscall.ENOSPC)
}

// This test is only meaningful for a non-root user, because root can remove read-only directories anyway.
func TestCloseRemovesReadOnlyDirectories(t *testing.T) {
	require.NoError(t, runScript(t, os.DevNull, "mkdir -p a/b/c && chmod 500 a/b && chmod 0 a"))
}
