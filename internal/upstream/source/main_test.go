package source

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/test/framework/mounttest"
)

func TestMain(m *testing.M) {
	// Extend the timeout, so that a slow DNS failure on a busy machine is not reported as an unresponsive host.
	responseTimeout = 5 * time.Minute
	stallTimeout = 5 * time.Minute
	os.Exit(mounttest.Main(m))
}

// ExpireResponseTimeout makes every remote repository seem silent for the duration of a test.
func ExpireResponseTimeout(t *testing.T) {
	before := responseTimeout
	responseTimeout = time.Nanosecond
	t.Cleanup(func() { responseTimeout = before })
}

// ShortenStallTimeout makes a transfer fail after a second of silence, for the duration of a test.
func ShortenStallTimeout(t *testing.T) {
	before := stallTimeout
	stallTimeout = time.Second
	t.Cleanup(func() { stallTimeout = before })
}

func TestGrowingFileIsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		ctx, watchdog := watchTransfer(t.Context(), time.Minute, dir)
		defer watchdog.Stop()
		for size := range 5 {
			require.NoError(t, os.WriteFile(dir+"/pack", make([]byte, size), 0o644))
			<-time.After(50 * time.Second)
		}
		require.NoError(t, ctx.Err())

		<-time.After(time.Minute)
		require.Error(t, ctx.Err())
	})
}
