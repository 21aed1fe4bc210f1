package operate

import (
	"testing"
	"time"
)

// ShortenChangeTimeout lowers changeTimeout for one test, which must not be parallel.
func ShortenChangeTimeout(t testing.TB, limit time.Duration) {
	before := changeTimeout
	changeTimeout = limit
	t.Cleanup(func() { changeTimeout = before })
}
