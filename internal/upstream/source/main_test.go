package source

import (
	"os"
	"testing"
	"time"

	"observer-patch/test/framework/mounttest"
)

func TestMain(m *testing.M) {
	// Extend the timeout, so that a slow DNS failure on a busy machine is not reported as an unresponsive host.
	responseTimeout = 5 * time.Minute
	os.Exit(mounttest.Main(m))
}

// ExpireResponseTimeout makes every remote repository seem silent for the duration of a test.
func ExpireResponseTimeout(t *testing.T) {
	before := responseTimeout
	responseTimeout = time.Nanosecond
	t.Cleanup(func() { responseTimeout = before })
}
