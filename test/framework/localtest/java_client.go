package localtest

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"

	"observer-patch/internal/localkafka"
)

// StartClient launches a JVM with the nodes' logging configuration, and writes its output to logPath. args follow the
// class path on the command line. The JVM is killed when the calling process exits.
//
// The returned function sends SIGKILL and waits for the JVM to exit. It is idempotent, and must be called before the
// cluster is closed.
func (c *Cluster) StartClient(logPath string, classpath []string, args ...string) (kill func(), err error) {
	return c.startClient([]string{c.Spec.Java}, logPath, classpath, args)
}

// StartClientBeside is like [Cluster.StartClient], but runs the JVM on the same side of the simulated network link (see
// Spec.Network) as the given node.
func (c *Cluster) StartClientBeside(
	node int32, logPath string, classpath []string, args ...string,
) (kill func(), err error) {
	return c.startClient(c.Node(node).Beside(c.Spec.Java), logPath, classpath, args)
}

func (c *Cluster) startClient(java []string, logPath string, classpath, args []string) (kill func(), err error) {
	log, err := os.OpenFile(logPath, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, fmt.Errorf("log of a client: %w", err)
	}
	defer log.Close() // the child has its own descriptor
	line := slices.Concat(java, localkafka.JVMFlags(nil), c.Nodes[0].RuntimeFlags(classpath), args)
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Stdout = log
	cmd.Stderr = log
	if err := c.Spawn(cmd); err != nil {
		return nil, fmt.Errorf("start a client: %w", err)
	}
	return sync.OnceFunc(func() {
		_ = cmd.Process.Kill() // the JVM may already have exited
		_ = cmd.Wait()
	}), nil
}
