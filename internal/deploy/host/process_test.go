package host_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/host"
)

// An unprivileged process can make its cmdline and environ appear terabytes long.
func TestHugeProcessCommandLine(t *testing.T) {
	home := t.TempDir()
	proc := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(home, "libs"), 0o755))
	require.NoError(t, os.Mkdir(filepath.Join(proc, "1234567"), 0o755))
	for name, text := range map[string]string{
		"cmdline": "java\x00-cp\x00" + home + "/libs/*\x00kafka.Kafka\x00",
		"environ": "IDS=x\x00",
	} {
		file := filepath.Join(proc, "1234567", name)
		require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
		require.NoError(t, os.Truncate(file, 1<<40))
	}
	h, err := host.Open(home)
	require.NoError(t, err)
	defer h.Close()
	broker, ids := h.Broker(proc, "IDS")
	require.NotNil(t, broker)
	require.Equal(t, "kafka.Kafka", broker.Main)
	require.Equal(t, "x", ids)
}
