package localkafka

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"
)

// StartClient launches a JVM with the nodes' logging configuration, and writes its output to logPath. args follow the
// class path on the command line. Like a node, it never outlives the calling process. kill sends SIGKILL and waits; it
// is idempotent, and must be called before the cluster is closed.
func (c *Cluster) StartClient(logPath string, classpath []string, args ...string) (kill func(), err error) {
	log, err := os.OpenFile(logPath, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, fmt.Errorf("log of a client: %w", err)
	}
	defer log.Close() // the child has its own descriptor
	cmd := exec.Command(c.Spec.Java, slices.Concat(jvmFlags(), runtimeFlags(c.Nodes[0].Dir, classpath), args)...)
	cmd.Stdout = log
	cmd.Stderr = log
	if err := c.spawner.start(cmd); err != nil {
		return nil, fmt.Errorf("start a client: %w", err)
	}
	return sync.OnceFunc(func() {
		_ = cmd.Process.Kill() // it may have exited
		_ = cmd.Wait()
	}), nil
}
