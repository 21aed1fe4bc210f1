package framework

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/assert"
)

// Linux sends the parent-death signal when the thread that started a process exits. A daemon must survive the exit of
// the thread that called StartDaemon.
func TestADaemonOutlivesTheThreadOfItsCaller(t *testing.T) {
	// Try twice, because one goroutine may run on the main thread, which never exits.
	for range 2 {
		started := make(chan *Daemon)
		go func() {
			defer close(started)
			runtime.LockOSThread() // the thread ends with this goroutine
			started <- StartDaemon(t, "sleep", "0.2")
		}()
		assert.NoError(t, (<-started).wait())
	}
}
