package framework

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestADaemonOutlivesTheThreadOfItsCaller(t *testing.T) {
	// One of the goroutines may get the main thread, which never ends.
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
