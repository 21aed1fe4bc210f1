package smoke

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	goruntime "runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"observer-patch/internal/deploy/image"
	"observer-patch/internal/errkind"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
)

// Image is a container image. It runs with its own Java and as its own user, but not through its entry point.
type Image struct {
	// Reference is an archive, an OCI layout, or a name that the engine has or can pull.
	Reference string
	// Platform selects an image, such as linux/arm64. The default is this machine's, or else the only one.
	Platform string
	// Engine is podman or docker. The default is the first that is installed.
	Engine string
}

// container is one container in which all nodes run. It uses the host's network, where they listen on the loopback
// interface. Its first process waits for the end of its input, so it ends even if this program is killed.
type container struct {
	engine, name string
	// loaded is the name under which an archive was loaded into the engine, or "".
	loaded string
	client *exec.Cmd
	input  io.Closer
}

// findKafka is the script of the container's first process. It prints the directory of Kafka's jars, or an empty line.
const findKafka = `for jar in "$KAFKA_HOME"/libs/kafka_2.*.jar /opt/kafka/libs/kafka_2.*.jar /*/libs/kafka_2.*.jar \
  /*/*/libs/kafka_2.*.jar /*/*/*/libs/kafka_2.*.jar /usr/share/java/kafka/kafka_2.*.jar ''; do
  [ -e "$jar" ] && break
done
echo "${jar%/*}"
read -r _`

// runJava starts a node. The umask lets this program delete the node's files, which may belong to another user.
const runJava = `umask 0; cd "$0" && echo $$ >pid && exec "${JAVA_HOME:+$JAVA_HOME/bin/}java" "$@"`

func (i Image) open(ctx context.Context, temp, cluster string) (_ *runtime, err error) {
	c := &container{name: "observer-patch-smoke-" + strings.ToLower(rand.Text())}
	if c.engine, err = i.findEngine(); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, c.close())
		}
	}()

	reference, err := i.provide(ctx, c, filepath.Join(temp, artifactDir))
	if err != nil {
		return nil, err
	}
	const format = `{{.Architecture}} {{index .Config.Labels "` + image.ModeLabel + `"}}`
	out, err := c.run(ctx, "image", "inspect", "--format", format, reference)
	if err != nil {
		return nil, err
	}
	architecture, mode, _ := strings.Cut(strings.TrimSpace(string(out)), " ")
	if !i.accepts(architecture) { // an engine only warns if a registry has no image for the platform
		return nil, errkind.Refused.Errorf("%s is for %s, and not for %s; build the image for that platform",
			i.Reference, architecture, i.Platform)
	}
	r := &runtime{container: c, mode: versions.Mode(mode), isEmulated: architecture != goruntime.GOARCH}

	libs, err := c.start(ctx, reference, architecture, cluster)
	switch {
	case err != nil && r.isEmulated:
		return nil, errkind.Refused.Errorf("the image is for %s, and this machine is %s; run the test on a machine of that "+
			"architecture, or install an emulator such as qemu-user-static\n%w", architecture, goruntime.GOARCH, err)
	case err != nil:
		return nil, err
	case libs == "":
		return nil, errkind.Invalid.Errorf("found no Kafka in %s; expected its jars in a directory such as /opt/kafka/libs",
			i.Reference)
	}

	r.command = func(n *localkafka.Node, jvmFlags []string, class string, args ...string) []string {
		shareWithAll(n.Dir)
		return slices.Concat(
			[]string{c.engine, "exec", "--env", "KAFKA_OBSERVER_IDS_FILE=" + n.IDsPath(), c.name, "sh", "-c", runJava, n.Dir},
			jvmFlags, []string{"-cp", libs + "/*", class}, args)
	}
	return r, nil
}

// accepts reports whether an image of the given architecture is for [Image.Platform].
func (i Image) accepts(architecture string) bool {
	if i.Platform == "" {
		return true
	}
	wanted, err := image.ParsePlatforms(i.Platform)
	return err == nil && len(wanted) == 1 && wanted[0].Architecture == architecture
}

func (i Image) findEngine() (string, error) {
	candidates := []string{"podman", "docker"}
	if i.Engine != "" {
		candidates = []string{i.Engine}
	}
	for _, engine := range candidates {
		if path, err := exec.LookPath(engine); err == nil {
			return path, nil
		}
	}
	return "", errkind.Refused.Errorf("an image needs a container engine, but %s is not on PATH; install podman, or test "+
		"the bundle or the tarball", strings.Join(candidates, " or "))
}

// provide makes the engine have the image, and returns its name there.
func (i Image) provide(ctx context.Context, c *container, temp string) (string, error) {
	if _, err := c.run(ctx, "info"); err != nil {
		return "", errkind.Refused.Errorf("the container engine does not work; start it, or choose another with "+
			"--engine: %w", err)
	}
	if _, err := os.Stat(i.Reference); err != nil {
		local, err := c.run(ctx, "image", "inspect", "--format", "{{.Architecture}}", i.Reference)
		if err == nil && i.accepts(strings.TrimSpace(string(local))) {
			return i.Reference, nil
		}
		pull := []string{"pull", "--quiet", i.Reference}
		if i.Platform != "" {
			pull = slices.Insert(pull, 1, "--platform", i.Platform)
		}
		_, err = c.run(ctx, pull...)
		return i.Reference, err
	}

	// Load a copy under a name of our own, so that no image of the user is replaced.
	if err := os.Mkdir(temp, 0o700); err != nil {
		return "", err
	}
	opened, err := image.Open(ctx, i.Reference, image.Registry{}, temp)
	if err != nil {
		return "", err
	}
	var platforms []string
	if i.Platform != "" || len(opened.Images) > 1 {
		platforms = []string{cmp.Or(i.Platform, "local")}
	}
	selected, err := opened.SelectPlatforms(platforms)
	if err != nil {
		return "", err
	}

	file, tag := filepath.Join(temp, "image.tar"), name.MustParseReference("localhost/smoke").Context().Tag(c.name)
	if err := tarball.WriteToFile(file, tag, selected[0]); err != nil {
		return "", err
	}
	c.loaded = tag.String()
	_, err = c.run(ctx, "load", "--quiet", "--input", file)
	return c.loaded, err
}

// start starts the container, and returns the directory of Kafka's jars in it, or "".
func (c *container) start(ctx context.Context, reference, architecture, cluster string) (libs string, err error) {
	shareWithAll(cluster)
	c.client = exec.CommandContext(context.WithoutCancel(ctx), c.engine, "run", "--interactive", "--rm", "--name", c.name,
		"--platform", "linux/"+architecture, "--pull", "never", "--network", "host", "--security-opt", "label=disable",
		"--volume", cluster+":"+cluster, "--entrypoint", "sh", reference, "-c", findKafka)
	c.client.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // close ends it, and not the user's Ctrl-C
	var stderr bytes.Buffer
	c.client.Stderr = &stderr
	output, err := c.client.StdoutPipe()
	if err != nil {
		return "", err
	}
	if c.input, err = c.client.StdinPipe(); err != nil {
		return "", err
	}
	if err := c.client.Start(); err != nil {
		return "", err
	}

	stop := context.AfterFunc(ctx, func() { _ = c.client.Process.Signal(syscall.SIGTERM) }) // the engine may hang
	defer stop()
	line, err := bufio.NewReader(output).ReadString('\n')
	if err != nil {
		return "", fmt.Errorf("the container does not start: %w: %s", c.client.Wait(), bytes.TrimSpace(stderr.Bytes()))
	}
	return strings.TrimSpace(line), nil
}

// shareWithAll lets the image's user write below dir. A parent directory keeps other users of this host out.
func shareWithAll(dir string) {
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type()&fs.ModeSymlink == 0 {
			_ = os.Chmod(path, 0o777) // fails only for the files of that user
		}
		return nil
	})
}

// withPID runs a shell command in the container, in which $pid is a node's process.
func (c *container) withPID(ctx context.Context, n *localkafka.Node, script string) ([]byte, error) {
	return c.run(ctx, "exec", c.name, "sh", "-c", `read -r pid <"$0/pid" && `+script, n.Dir)
}

// run runs a command of the engine, and returns its standard output.
func (c *container) run(ctx context.Context, args ...string) ([]byte, error) {
	out, err := exec.CommandContext(ctx, c.engine, args...).Output()
	if exit, failed := errors.AsType[*exec.ExitError](err); failed {
		return nil, fmt.Errorf("%s %s: %s", filepath.Base(c.engine), args[0], bytes.TrimSpace(exit.Stderr))
	}
	return out, err
}

// close removes the container, and the image if it was loaded for it.
func (c *container) close() (err error) {
	if c.input != nil {
		_ = c.input.Close() // both fail if the container has ended already
		_ = c.client.Wait()
	}
	if c.loaded != "" {
		_, err = c.run(context.Background(), "rmi", c.loaded)
	}
	return err
}
