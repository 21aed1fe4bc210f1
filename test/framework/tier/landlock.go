package tier

import (
	"fmt"
	"testing"

	landlock "github.com/landlock-lsm/go-landlock/landlock/syscall"
)

// Landlock skips the test as [Requires] does unless the kernel can sandbox a build.
func Landlock(t testing.TB) {
	t.Helper()
	if _, err := landlock.LandlockGetABIVersion(); err != nil {
		Requires(t, fmt.Errorf("needs Landlock: %w", err))
	}
}
