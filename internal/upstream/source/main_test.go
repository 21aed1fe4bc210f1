package source

import (
	"os"
	"testing"
	"time"

	"observer-patch/test/framework/mounttest"
)

func TestMain(m *testing.M) {
	// A slow resolver or a busy machine would turn a host without an address into one that does not respond.
	responseTimeout = 5 * time.Minute
	os.Exit(mounttest.Main(m))
}

// ExpireResponseTimeout makes every remote repository seem silent for the duration of a test.
func ExpireResponseTimeout(t *testing.T) {
	before := responseTimeout
	responseTimeout = time.Nanosecond
	t.Cleanup(func() { responseTimeout = before })
}
