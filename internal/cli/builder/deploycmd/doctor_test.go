package deploycmd_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/hosttest"
	"observer-patch/test/framework/tier"
)

// The attacker configures a root-only file as the broker's observer file, hoping that doctor will print it.
func TestDoctorDoesNotLeakRootFiles(t *testing.T) {
	tier.CI(t)
	h := newHostileHome(t)
	for _, jar := range []string{hosttest.Core, hosttest.Metadata} {
		h.plantFile("libs/"+jar, clitest.ReadFile(t, h.bundle, jar), 0o644)
	}
	h.handOver(h.home)
	// Imitate a broker with a shell that has a broker's command line and runs until its input is closed.
	classPath := filepath.Join(h.libs, hosttest.Core)
	broker := exec.CommandContext(t.Context(), "sh", "-c", "read x", "-cp", classPath, "kafka.Kafka")
	broker.Env = []string{"KAFKA_OBSERVER_IDS_FILE=" + h.secret}
	broker.SysProcAttr = asAttacker
	input, err := broker.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, broker.Start())

	output := clitest.RunProcess(t, "doctor", h.home).Output()
	assert.NotContains(t, output, password)
	assert.Contains(t, output, h.secret, "doctor must have found the path in the broker's environment")
	require.NoError(t, input.Close())
	_ = broker.Wait() // read ends with an error at the end of its input
}

// When run as root, doctor checks whether the broker's user can read the broker's files.
func TestDoctorAsBrokerUser(t *testing.T) {
	tier.CI(t)
	h := newHostileHome(t)
	require.NoError(t, os.Chmod(filepath.Join(h.libs, hosttest.Core), 0o600))
	data := t.TempDir()
	require.NoError(t, writeFixtureLock(data))

	result := clitest.RunProcess(t, "doctor", h.home, "--data", data)
	assert.Equal(t, exit.Done, result.Code, "root can read it: %s", result.Output())
	result = clitest.RunProcess(t, "doctor", h.home, "--as-user", strconv.Itoa(attackerID))
	assert.Equal(t, exit.Failed, result.Code)
	assert.Contains(t, result.Output(), "error unreadable-jar: user 65534 cannot read "+hosttest.Core)
}
