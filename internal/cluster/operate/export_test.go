package operate

import (
	"testing"
	"time"
)

// ShortenChangeLimit lets a test wait for less than 15 s until a change fails. It must not run in parallel with others.
func ShortenChangeLimit(t testing.TB, limit time.Duration) {
	before := changeLimit
	changeLimit = limit
	t.Cleanup(func() { changeLimit = before })
}
