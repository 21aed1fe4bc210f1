package smoke

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"observer-patch/internal/deploy/host"
	"observer-patch/internal/errkind"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
)

// Artifact is something that can run Kafka: a [Bundle], a [Home], a [Tarball] or an [Image].
type Artifact interface {
	// open prepares the artifact. It may write to artifactDir in temp. The nodes' directories are going to be in cluster.
	open(ctx context.Context, temp, cluster string) (*runtime, error)
}

const artifactDir = "artifact"

// runtime runs the processes of an artifact.
type runtime struct {
	// command implements [localkafka.Spec.Command].
	command func(n *localkafka.Node, jvmFlags []string, class string, args ...string) []string
	// mode is [versions.ZK] if the artifact does not support KRaft.
	mode       versions.Mode
	isEmulated bool
	// container is nil if the processes run on this host.
	container *container
}

// patience is how long any one step may take.
func (r *runtime) patience() time.Duration {
	if r.isEmulated {
		return 15 * time.Minute
	}
	return 2 * time.Minute
}

// kill stops a node without a shutdown.
func (r *runtime) kill(ctx context.Context, n *localkafka.Node) error {
	if r.container != nil { // the node's own process is only the engine's client
		if _, err := r.container.withPID(ctx, n, `kill -9 "$pid"`); err != nil {
			return err
		}
	}
	return n.Kill()
}

// memoryMap returns the list of the files that a node's JVM has mapped.
func (r *runtime) memoryMap(ctx context.Context, n *localkafka.Node) ([]byte, error) {
	if r.container != nil {
		return r.container.withPID(ctx, n, `echo "$(cat "/proc/$pid/maps")"`)
	}

	// A start script may not have replaced itself with the JVM.
	var maps []byte
	for pids := []string{fmt.Sprint(n.PID())}; len(pids) > 0; pids = pids[1:] {
		own, err := os.ReadFile(filepath.Join("/proc", pids[0], "maps"))
		if err != nil {
			return nil, err
		}
		children, _ := os.ReadFile(filepath.Join("/proc", pids[0], "task", pids[0], "children"))
		maps, pids = append(maps, own...), append(pids, strings.Fields(string(children))...)
	}
	return maps, nil
}

func (r *runtime) close() error {
	if r.container == nil {
		return nil
	}
	return r.container.close()
}

// onHost returns a command line that runs a program without this process's environment, which may have secrets. The
// JVM's temporary files, such as the unpacked native libraries, stay in the node's directory.
func onHost(n *localkafka.Node, variables []string, program ...string) []string {
	line := []string{"env", "-i", "KAFKA_OBSERVER_IDS_FILE=" + n.IDsPath(), "JAVA_TOOL_OPTIONS=-Djava.io.tmpdir=" + n.Dir}
	for _, name := range []string{"PATH", "JAVA_HOME", "LANG", "LC_ALL"} {
		if value, isSet := os.LookupEnv(name); isSet {
			line = append(line, name+"="+value)
		}
	}
	return slices.Concat(line, variables, program)
}

// Bundle is the output of 'apply', together with Kafka's other published jars.
type Bundle struct {
	Mode      versions.Mode
	Classpath []string
	// Java is the path of the java program.
	Java string
}

func (b Bundle) open(context.Context, string, string) (*runtime, error) {
	classpath := []string{"-cp", strings.Join(b.Classpath, string(os.PathListSeparator))}
	command := func(n *localkafka.Node, jvmFlags []string, class string, args ...string) []string {
		return onHost(n, nil, slices.Concat([]string{b.Java}, jvmFlags, classpath, []string{class}, args)...)
	}
	return &runtime{command: command, mode: b.Mode}, nil
}

// Home is the directory of a Kafka installation. It runs with its own scripts, and with the Java that they find.
type Home string

// scripts maps each main class to the script that starts it.
var scripts = map[string]string{
	localkafka.ServerClass:    "kafka-server-start.sh",
	localkafka.StorageClass:   "kafka-storage.sh",
	localkafka.ZooKeeperClass: "zookeeper-server-start.sh",
}

func (h Home) open(context.Context, string, string) (*runtime, error) {
	dir, err := filepath.Abs(string(h))
	if err != nil {
		return nil, err
	}
	if _, err := exec.LookPath(filepath.Join(dir, "bin", scripts[localkafka.ServerClass])); err != nil {
		return nil, errkind.Invalid.Errorf("expected a bundle, a tarball, a Kafka home or an image: %w", err)
	}
	patch, err := host.DeclaredPatch(dir)
	if err != nil {
		return nil, err
	}

	r := &runtime{command: func(n *localkafka.Node, jvmFlags []string, class string, args ...string) []string {
		return onHost(n, []string{
			"LOG_DIR=" + filepath.Join(n.Dir, "logs"), // the default is in the Kafka home
			"KAFKA_OPTS=" + strings.Join(jvmFlags, " "),
			// These replace defaults that select another collector, or that open a port for JMX.
			"KAFKA_JVM_PERFORMANCE_OPTS=-Djava.awt.headless=true",
			"KAFKA_JMX_OPTS=-Djava.awt.headless=true",
			"KAFKA_HEAP_OPTS=-Xms32m",
		}, append([]string{filepath.Join(dir, "bin", scripts[class])}, args...)...)
	}}
	if patch != nil {
		r.mode = versions.Mode(patch.Mode)
	}
	return r, nil
}

// Tarball is the path of a .tgz file that contains a [Home].
type Tarball string

func (t Tarball) open(ctx context.Context, temp, cluster string) (*runtime, error) {
	dir := filepath.Join(temp, artifactDir)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	file, err := os.Open(string(t))
	if err != nil {
		return nil, errkind.Invalid.Wrap(err)
	}
	defer file.Close()

	// This is how its users unpack it.
	tar := exec.CommandContext(ctx, "tar", "-xzf", "-", "--no-same-owner", "-C", dir)
	tar.Stdin = file
	if out, err := tar.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("unpack %s: %w: %s", t, err, strings.TrimSpace(string(out)))
	}
	if libs, _ := filepath.Glob(filepath.Join(dir, "*", "libs")); len(libs) == 1 {
		dir = filepath.Dir(libs[0])
	}
	return Home(dir).open(ctx, temp, cluster)
}
