package localkafka

import (
	"os/exec"
	"runtime"

	"observer-patch/internal/jvm/toolchain"
)

// spawner starts all child processes from one long-lived OS thread. Linux sends a child the parent-death signal as soon
// as the thread that started the child exits.
type spawner chan func()

func newSpawner() spawner {
	s := make(spawner)
	go func() {
		runtime.LockOSThread()
		for f := range s {
			f()
		}
	}()
	return s
}

// Spawn runs cmd in its own process group, so that Ctrl-C reaches only this process. The kernel kills cmd if this
// process dies, or the cluster is closed.
func (c *Cluster) Spawn(cmd *exec.Cmd) error {
	cmd.SysProcAttr = toolchain.Attributes(false)
	result := make(chan error)
	c.spawner <- func() { result <- cmd.Start() }
	return <-result
}
