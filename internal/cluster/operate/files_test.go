package operate_test

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/errkind"
)

// distribute runs a shell script as the operator's program, in a new working directory.
func distribute(t *testing.T, script string, timeout time.Duration, content string) (string, error) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("program", []byte("#!/bin/sh\n"+script), 0o755))
	program, err := operate.Program("./program", timeout)
	require.NoError(t, err)
	return program(t.Context(), content)
}

func TestProgramGetsTheListAndReturnsItsWarnings(t *testing.T) {
	for _, content := range []string{"", "4,5"} {
		output, err := distribute(t, `printf '[%s]' "$@" >&2`, time.Minute, content)
		require.NoError(t, err)
		assert.Equal(t, "["+content+"]", output)
	}
}

func TestProgramMustBeExecutable(t *testing.T) {
	text := filepath.Join(t.TempDir(), "text")
	require.NoError(t, os.WriteFile(text, nil, 0o644))
	for _, name := range []string{"no-such-program", "sh -c true", text, t.TempDir()} {
		_, err := operate.Program(name, time.Minute)
		assert.Equal(t, errkind.Invalid, errkind.Of(err), name)
	}
}

func TestProgramThatFailsIsQuoted(t *testing.T) {
	_, err := distribute(t, "seq 1000; echo 'kafka-2: disk full' >&2; exit 3", time.Minute, "4")
	assert.ErrorContains(t, err, "kafka-2: disk full")
}

func TestProgramThatHangsIsKilledWithItsChildren(t *testing.T) {
	_, err := distribute(t, "sleep 3600 & echo $! > child; wait", 3*time.Second, "4")
	require.ErrorIs(t, err, operate.ErrDistribution)
	text, err := os.ReadFile("child")
	require.NoError(t, err)
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	require.NoError(t, err)
	assert.Eventually(t, func() bool {
		command, _ := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "cmdline")) // empty for a zombie
		return len(command) == 0
	}, time.Minute, 10*time.Millisecond)
}
