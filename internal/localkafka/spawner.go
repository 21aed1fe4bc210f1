package localkafka

import (
	"os/exec"
	"runtime"

	"observer-patch/internal/jvm/toolchain"
)

// spawner starts all child processes from one long-lived OS thread, for two reasons. Linux sends a child the
// parent-death signal as soon as the thread that started the child exits. Also, the children must inherit reduced
// capabilities, and Linux tracks capabilities per thread.
type spawner struct {
	work chan func()
	done chan struct{}
}

// newSpawner starts the thread. With restrict, its children are subject to file permissions even as root.
func newSpawner(restrict bool) (*spawner, error) {
	s := &spawner{work: make(chan func()), done: make(chan struct{})}
	ready := make(chan error)
	go func() {
		// The thread is never unlocked, so that no other goroutine runs with its reduced capabilities.
		runtime.LockOSThread()
		defer close(s.done)
		var err error
		if restrict {
			err = dropDACOverride()
		}
		ready <- err
		for f := range s.work {
			f()
		}
	}()
	if err := <-ready; err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// start runs cmd in its own process group, so that Ctrl-C reaches only this process. The kernel kills cmd if this
// process dies.
func (s *spawner) start(cmd *exec.Cmd) error {
	cmd.SysProcAttr = toolchain.Attributes(false)
	result := make(chan error)
	s.work <- func() { result <- cmd.Start() }
	return <-result
}

// close stops the thread. All children must have exited.
func (s *spawner) close() {
	close(s.work)
	<-s.done
}
