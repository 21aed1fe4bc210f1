package localkafka

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Node is one process of a cluster: a broker, a controller, both, or ZooKeeper.
type Node struct {
	ID   int32
	role role
	// Dir holds the node's data, properties and log.
	Dir string
	// Port is a broker's client port or a controller's quorum port.
	Port int
	// QuorumPort is the controller port of a node that is both broker and controller, or 0.
	QuorumPort int

	// These fields may be changed while the node is stopped. [Cluster.WriteConfig] applies Host, Disks and Adjust.
	Host      string
	Classpath []string
	// Prefix precedes the node's command line, and Env is added to its environment.
	Prefix, Env []string
	// ServerFlags and ToolFlags are added to the JVM flags of the node, and to those of [Node.RunTool].
	ServerFlags, ToolFlags []string
	// Disks are log directories that are separate from the metadata log.
	Disks []string
	// Adjust changes the node's properties before they are written.
	Adjust func(properties map[string]string)
	// IsCutOff reports whether this process cannot connect to the node.
	IsCutOff func() bool

	cluster *Cluster

	mu     sync.Mutex
	cmd    *exec.Cmd
	exited chan struct{} // closed when the process exits
	paused bool
	// signaled reports whether the process was sent a signal.
	signaled bool
	// since is when the process was started or resumed.
	since time.Time
	// logFrom is the size of the log when the process started.
	logFrom int64
}

// IsBroker reports whether the node serves clients.
func (n *Node) IsBroker() bool { return n.role == roleBroker || n.role == roleCombined }

// Addr returns the host:port of the node's listener.
func (n *Node) Addr() string { return n.Host + ":" + strconv.Itoa(n.Port) }

// LogPath returns the file that collects stdout and stderr across restarts.
func (n *Node) LogPath() string { return filepath.Join(n.Dir, "node.log") }

// LogStart returns the byte offset in the log at which the current process started.
func (n *Node) LogStart() int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.logFrom
}

// ConfigPath returns the node's server.properties.
func (n *Node) ConfigPath() string { return filepath.Join(n.Dir, "node.properties") }

// IDsPath returns the path of the node's observer ids file, which initially does not exist.
func (n *Node) IDsPath() string { return filepath.Join(n.Dir, "observer.ids") }

// DataDir returns the directory of the node's metadata log and, without Disks, of its partitions.
func (n *Node) DataDir() string { return filepath.Join(n.Dir, "data") }

// LogDirs returns the node's log.dirs.
func (n *Node) LogDirs() []string {
	if len(n.Disks) == 0 {
		return []string{n.DataDir()}
	}
	return n.Disks
}

// PartitionDir returns the directory of the node's replica of a partition. It fails if no log directory has one.
func (n *Node) PartitionDir(topic string, partition int32) (string, error) {
	for _, logDir := range n.LogDirs() {
		dir := filepath.Join(logDir, fmt.Sprintf("%s-%d", topic, partition))
		if _, err := os.Stat(dir); err == nil {
			return dir, nil
		}
	}
	return "", fmt.Errorf("broker %d has no directory for %s-%d", n.ID, topic, partition)
}

// Start launches the process without waiting for readiness. It fails if the node is already running.
func (n *Node) Start() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.running() {
		return fmt.Errorf("node %d is running already", n.ID)
	}
	log, err := os.OpenFile(n.LogPath(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return fmt.Errorf("log of node %d: %w", n.ID, err)
	}
	defer log.Close() // the child has its own descriptor
	info, err := log.Stat()
	if err != nil {
		return fmt.Errorf("log of node %d: %w", n.ID, err)
	}
	line := n.Beside(n.serverCommand()...)
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Dir = n.Dir
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.Env = append(os.Environ(), "KAFKA_OBSERVER_IDS_FILE="+n.IDsPath())
	cmd.Env = append(cmd.Env, n.Env...)
	if err := n.cluster.Spawn(cmd); err != nil {
		return fmt.Errorf("start node %d: %w", n.ID, err)
	}
	n.cmd = cmd
	n.exited = make(chan struct{})
	n.paused, n.signaled = false, false
	n.since = time.Now()
	n.logFrom = info.Size()
	go func(exited chan struct{}) {
		defer close(exited)
		_ = cmd.Wait() // the status is in cmd.ProcessState
		n.mu.Lock()
		signaled := n.signaled
		n.mu.Unlock()
		if onExit := n.cluster.Spec.OnExit; onExit != nil && !signaled {
			onExit(n, cmd.ProcessState)
		}
	}(n.exited)
	return nil
}

func (n *Node) serverCommand() []string {
	heap := "-Xmx320m"
	if !n.IsBroker() {
		heap = "-Xmx192m"
	}
	args := slices.Concat([]string{heap}, JVMFlags(n.cluster.Spec.JVMFlags), n.ServerFlags)
	if n.role == roleZooKeeper {
		return n.commandLine(args, ZooKeeperClass, n.ConfigPath())
	}
	return n.commandLine(args, ServerClass, n.ConfigPath())
}

// commandLine returns the command that runs a main class with the node's jars and logging configuration. If
// [Spec.Command] is set, it builds the command instead.
func (n *Node) commandLine(jvmFlags []string, class string, args ...string) []string {
	spec := n.cluster.Spec
	if spec.Command != nil {
		return spec.Command(n, class, args...)
	}
	return slices.Concat([]string{spec.Java}, jvmFlags, n.RuntimeFlags(n.Classpath), []string{class}, args)
}

// RuntimeFlags returns the JVM flags that select a class path, and the logging configuration in the node's directory.
func (n *Node) RuntimeFlags(classpath []string) []string {
	return []string{
		"-Dlog4j.configuration=file:" + filepath.Join(n.Dir, "log4j.properties"),
		"-Dlog4j2.configurationFile=" + filepath.Join(n.Dir, "log4j2.properties"),
		"-cp", strings.Join(classpath, string(os.PathListSeparator)),
	}
}

// JVMFlags returns the flags of a node's JVM, followed by the given ones, which take precedence. They minimize CPU use,
// since many nodes share one machine.
func JVMFlags(extra []string) []string {
	return append([]string{
		"-XX:+UseSerialGC",
		"-XX:TieredStopAtLevel=1",
		"-Xshare:auto",
		"-XX:-UsePerfData",
		"-Djava.net.preferIPv4Stack=true",
	}, extra...)
}

// LightStartFlags returns JVM flags that reduce JIT compilation and garbage collection during startup.
func LightStartFlags() []string {
	return []string{"-XX:CompileThresholdScaling=5", "-XX:MetaspaceSize=128m"}
}

// Running reports whether the process exists, even if paused.
func (n *Node) Running() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.running()
}

func (n *Node) running() bool {
	if n.cmd == nil {
		return false
	}
	select {
	case <-n.exited:
		return false
	default:
		return true
	}
}

// PID returns the process ID, or 0 if the node is not running.
func (n *Node) PID() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.running() {
		return 0
	}
	return n.cmd.Process.Pid
}

// signal sends sig and returns a channel that is closed on exit, or nil if the node is not running.
func (n *Node) signal(sig syscall.Signal) (<-chan struct{}, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.running() {
		return nil, nil
	}
	n.signaled = true
	// Signal the process group, because a start script may have left the JVM as its child.
	if err := syscall.Kill(-n.cmd.Process.Pid, sig); err != nil && !errors.Is(err, syscall.ESRCH) {
		return nil, fmt.Errorf("signal %v to node %d: %w", sig, n.ID, err)
	}
	return n.exited, nil
}

// Kill sends SIGKILL and waits for the process to exit.
func (n *Node) Kill() error {
	exited, err := n.signal(syscall.SIGKILL)
	if err == nil && exited != nil {
		<-exited
	}
	return err
}

// Pause sends SIGSTOP, and waits until every thread has stopped, which takes milliseconds on a busy machine. The node
// becomes unresponsive, but its connections stay open.
func (n *Node) Pause() error {
	pid := n.PID()
	if err := n.setPaused(syscall.SIGSTOP, true); err != nil || pid == 0 {
		return err
	}
	return awaitStopped(pid)
}

// Resume sends SIGCONT.
func (n *Node) Resume() error { return n.setPaused(syscall.SIGCONT, false) }

func (n *Node) setPaused(sig syscall.Signal, paused bool) error {
	if _, err := n.signal(sig); err != nil {
		return err
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	n.paused = paused
	n.since = time.Now()
	return nil
}

// Responsive reports whether the process is alive and not paused.
func (n *Node) Responsive() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.running() && !n.paused
}

// responsiveSince returns when the process was started or resumed.
func (n *Node) responsiveSince() time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.since
}

// Stop sends SIGTERM and waits for the controlled shutdown. It fails if ctx is done first.
func (n *Node) Stop(ctx context.Context) error {
	exited, err := n.signal(syscall.SIGTERM)
	if err != nil || exited == nil {
		return err
	}
	select {
	case <-exited:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("node %d did not shut down: %w", n.ID, ctx.Err())
	}
}

// Beside returns a command line that runs with the node's Prefix, for example in its network namespace.
func (n *Node) Beside(command ...string) []string { return slices.Concat(n.Prefix, command) }

func (n *Node) isCutOff() bool { return n.IsCutOff != nil && n.IsCutOff() }
