package smoke

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"observer-patch/internal/deploy/host"
	"observer-patch/internal/errkind"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/safefs"
	"observer-patch/internal/upstream/versions"
)

// Artifact is something that can run Kafka: a [Bundle], a [Home], a [Tarball] or an [Image].
type Artifact interface {
	// open checks the artifact's jars, and prepares it for running. The caller must close the runtime.
	open(ctx context.Context, w workspace) (*runtime, error)
}

// workspace is the temporary directory of a test, and the variables that the user has set for it.
type workspace struct {
	dir string
	env []string
}

// artifactDir is for an unpacked artifact, and nodesDir has a directory for each mode's cluster.
func (w workspace) artifactDir() string { return filepath.Join(w.dir, "artifact") }
func (w workspace) nodesDir() string    { return filepath.Join(w.dir, "nodes") }

// scripts maps each main class to the script that starts it.
var scripts = map[string]string{
	localkafka.ServerClass:    "bin/kafka-server-start.sh",
	localkafka.StorageClass:   "bin/kafka-storage.sh",
	localkafka.ZooKeeperClass: "bin/zookeeper-server-start.sh",
}

// checkJars checks the jars of a Kafka home, and describes their patch. origin names its libs directory in errors.
func checkJars(home, origin string) (Subject, error) {
	patch, err := host.DeclaredPatch(home)
	if err != nil {
		return Subject{}, err
	}
	if patch == nil || patch.Custom {
		return Subject{}, fmt.Errorf("the jars in %s do not have the observer patch; test the output of 'apply', "+
			"'tarball', 'image' or 'install', and not their input", origin)
	}
	subject := Subject{Kafka: patch.Release, Profile: versions.Profile(patch.Profile), mode: versions.Mode(patch.Mode)}
	return subject, host.CheckJars(home, origin)
}

// onHost returns a runtime for this machine. program returns the command line that runs a main class.
func onHost(w workspace, s Subject, program func(n *localkafka.Node, class string) []string) (*runtime, error) {
	// This process's environment may have secrets, and JVM options that are meant for other programs.
	r := &runtime{subject: s, prefix: []string{"env", "-i"}}
	for _, name := range []string{"PATH", "JAVA_HOME", "LANG", "LC_ALL"} {
		if value, isSet := os.LookupEnv(name); isSet {
			r.prefix = append(r.prefix, name+"="+value)
		}
	}
	r.command = func(n *localkafka.Node, class string, args ...string) []string {
		variables := []string{
			marker(n.Dir),
			idsFile(n),
			logDir(n), // the default is in the Kafka home
			"JAVA_TOOL_OPTIONS=-Djava.io.tmpdir=" + n.Dir, // a killed JVM does not delete its unpacked libraries
		}
		return slices.Concat(r.prefix, variables, w.env, program(n, class), args)
	}

	var err error
	r.close, err = deferScript(killProcesses, marker(w.nodesDir()))
	return r, err
}

// Bundle is the output of 'apply', together with Kafka's other published jars.
type Bundle struct {
	Target versions.Target
	// Sums is the path of the bundle's checksum file, whose digest identifies the bundle.
	Sums      string
	Classpath []string
	// Java is the path of the java program.
	Java string
}

func (b Bundle) open(_ context.Context, w workspace) (*runtime, error) {
	digest, err := fileDigest(b.Sums)
	if err != nil {
		return nil, err
	}
	subject := Subject{Kafka: b.Target.Release.String(), Profile: b.Target.Profile, mode: b.Target.Mode}
	subject.Digest = digest
	// A bundle has no scripts. It gets the default heap of kafka-run-class.sh, and a log cleaner that fits in it.
	r, err := onHost(w, subject, func(n *localkafka.Node, class string) []string {
		return slices.Concat([]string{b.Java, "-Xmx256M"}, n.RuntimeFlags(b.Classpath), []string{class})
	})
	r.properties = map[string]string{"log.cleaner.dedupe.buffer.size": "4194304"}
	return r, err
}

// Home is the directory of a Kafka installation. It runs with its own scripts, and with the Java that they find.
type Home string

func (h Home) open(_ context.Context, w workspace) (*runtime, error) {
	return openHome(w, string(h), filepath.Join(string(h), "libs"), "")
}

func openHome(w workspace, home, origin, digest string) (*runtime, error) {
	home, err := filepath.Abs(home)
	if err != nil {
		return nil, err
	}
	subject, err := checkJars(home, origin)
	if err != nil {
		return nil, err
	}
	subject.Digest = digest

	r, err := onHost(w, subject, func(n *localkafka.Node, class string) []string {
		return w.scriptLine(home, n, class)
	})
	if !setsLogDir(w.env) {
		r.defaultLogs = filepath.Join(home, "logs")
	}
	return r, err
}

// Tarball is the path of a .tgz file that contains a [Home].
type Tarball string

func (t Tarball) open(ctx context.Context, w workspace) (*runtime, error) {
	digest, err := fileDigest(string(t))
	if err != nil {
		return nil, err
	}
	file, err := filepath.Abs(string(t)) // tar takes a relative name with a colon for a remote file
	if err != nil {
		return nil, err
	}

	// This is how its users unpack it.
	home := w.artifactDir()
	tar := exec.CommandContext(ctx, "tar", "-xzf", file, "--no-same-owner", "-C", home)
	if out, err := tar.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("unpack %s: %w: %s", t, err, strings.TrimSpace(string(out)))
	}
	libs, _ := filepath.Glob(filepath.Join(home, "*", "libs"))
	libs = slices.DeleteFunc(libs, func(dir string) bool {
		_, err := os.Readlink(filepath.Dir(dir))
		return err == nil // another name of the same home
	})
	if len(libs) == 1 {
		home = filepath.Dir(libs[0])
	}
	if _, err := os.Lstat(filepath.Join(home, "libs")); err != nil {
		return nil, errkind.Invalid.Errorf("%s has no directory with bin and libs; expected a Kafka tarball or an image", t)
	}
	if err := checkLinks(w, home); err != nil {
		return nil, fmt.Errorf("%s: %w", t, err)
	}
	return openHome(w, home, string(t), digest)
}

// checkLinks returns an error if a file that a broker uses is a link that leaves the unpacked tarball.
func checkLinks(w workspace, home string) error {
	unpacked, err := filepath.EvalSymlinks(w.artifactDir())
	if err != nil {
		return err
	}
	patterns := []string{"bin", "libs", "config", "bin/*", "libs/*", "config/*"}
	if !setsLogDir(w.env) {
		patterns = append(patterns, "logs")
	}
	for _, pattern := range patterns {
		names, _ := fs.Glob(os.DirFS(home), pattern)
		for _, name := range names {
			target, err := filepath.EvalSymlinks(filepath.Join(home, name))
			if err == nil && !strings.HasPrefix(target, unpacked+"/") {
				return fmt.Errorf("%s is a link to %s, which other machines may lack; pack it with 'tar -h'", name, target)
			}
		}
	}
	return nil
}

// fileDigest returns the SHA-256 of a file, as sha256:HEX.
func fileDigest(name string) (string, error) {
	digest, _, err := safefs.Digest(name)
	if err != nil {
		return "", errkind.Invalid.Wrap(err)
	}
	return "sha256:" + digest, nil
}
