package smoke

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	goruntime "runtime"
	"slices"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/samber/lo"

	"observer-patch/internal/deploy/image"
	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/errkind"
	"observer-patch/internal/localkafka"
)

// Image is a container image. Its nodes run with its own scripts, Java, environment and user.
type Image struct {
	// Reference is an archive, an OCI layout, or a name. A name such as kafka:test or localhost/kafka:test refers to the
	// engine's storage. Any other name is resolved in its registry, because the engine's copy may be out of date.
	Reference string
	Registry  image.Registry
	// Platform selects an image, such as linux/arm64. The default is this machine's, or else the only one.
	Platform string
	// Engine is podman or docker. The default is the first that is installed.
	Engine string
	// SkipCommand leaves out the check of the default command.
	SkipCommand bool
}

// loadedImage is a copy of an [Image] in the engine's storage. It has a name of our own, so that no image of the user
// is replaced.
type loadedImage struct {
	Image
	workspace workspace
	// engine is the path of the engine's client.
	engine string
	// id is the tag of the copy, and the start of its containers' names.
	id     string
	config *v1.ConfigFile
	// classPath is the variable CLASSPATH=... of the default command, if that has run. The nodes get it too.
	classPath string
	// commandHasPassed is set once the default command has shown that a broker starts with the image's own variables.
	commandHasPassed bool
}

const repository = "localhost/observer-patch-smoke"

func (l *loadedImage) tag() string              { return repository + ":" + l.id }
func (l *loadedImage) nodesContainer() string   { return l.id + "-nodes" }
func (l *loadedImage) commandContainer() string { return l.id + "-command" }

// run runs a command of the engine.
func (l *loadedImage) run(ctx context.Context, args ...string) error {
	_, err := output(ctx, 10*time.Minute, append([]string{l.engine}, args...)...)
	return err
}

// runArgs returns the arguments of the engine that start a container with the given variables and options.
func (l *loadedImage) runArgs(container string, env []string, options ...string) []string {
	args := []string{
		"run", "--name", container, "--platform", "linux/" + l.config.Architecture, "--pull", "never", "--stop-timeout", "0",
	}
	return slices.Concat(args, envOptions(env), options, []string{l.tag()})
}

func envOptions(env []string) []string {
	return lo.FlatMap(env, func(variable string, _ int) []string { return []string{"--env", variable} })
}

func (i Image) open(ctx context.Context, w workspace) (*runtime, error) {
	l := &loadedImage{Image: i, workspace: w, id: "observer-patch-smoke-" + strings.ToLower(rand.Text())}
	if err := l.findEngine(ctx); err != nil {
		return nil, err
	}
	img, digests, err := l.resolve(ctx)
	if err != nil {
		return nil, err
	}
	subject, home, err := checkImageJars(ctx, img, filepath.Join(w.artifactDir(), "jars"))
	if err != nil {
		return nil, err
	}
	subject.Digests = digests

	archive := filepath.Join(w.artifactDir(), "image.tar")
	if err := tarball.WriteToFile(archive, name.MustParseReference(repository).Context().Tag(l.id), img); err != nil {
		return nil, err
	}
	if l.config, err = img.ConfigFile(); err != nil {
		return nil, err
	}

	r := &runtime{
		subject:    subject,
		isEmulated: l.config.Architecture != goruntime.GOARCH,
		command:    l.scriptCommand(home),
		prefix:     []string{l.engine, "exec", l.nodesContainer()},
		image:      l,
	}
	if !l.keepsLogDir() {
		r.defaultLogs = path.Join(home, "logs")
	}
	// The image cannot be removed while a container uses it, so the last command reports any failure.
	const remove = `"$1" rm --force --volumes "$2"; "$1" rm --force --volumes "$3"; "$1" rmi "$4"`
	removeAll, err := deferScript(remove, l.engine, l.commandContainer(), l.nodesContainer(), l.tag())
	if err != nil {
		return nil, err
	}
	r.close = func() error {
		if err := removeAll(); err != nil {
			return fmt.Errorf("remove the image %s and its containers: %w; remove them by hand", l.tag(), err)
		}
		return nil
	}

	if err := l.run(ctx, "load", "--quiet", "--input", archive); err != nil {
		_ = removeAll() // fails unless the image was loaded after all
		return nil, err
	}
	if err := l.startContainer(ctx, r); err != nil {
		return nil, errors.Join(err, r.close())
	}
	return r, nil
}

func (l *loadedImage) findEngine(ctx context.Context) error {
	candidates := []string{"podman", "docker"}
	if l.Engine != "" {
		candidates = []string{l.Engine}
	}
	for _, engine := range candidates {
		path, err := exec.LookPath(engine)
		if err != nil {
			continue
		}
		if _, err := output(ctx, time.Minute, path, "info"); err != nil {
			return errkind.Refused.Errorf("the container engine does not work; start it, or choose another with "+
				"--engine: %w", err)
		}
		l.engine = path
		return nil
	}
	return errkind.Refused.Errorf("an image needs a container engine, but %s is not on PATH; install podman, or test "+
		"the bundle or the tarball", strings.Join(candidates, " or "))
}

// isInEngine reports whether ref is the name of an image that no registry can have.
func isInEngine(ref string) bool {
	_, err := os.Stat(ref)
	return err != nil && (!strings.Contains(ref, "/") || strings.HasPrefix(ref, "localhost/"))
}

// resolve returns the image that the reference and the platform select.
func (l *loadedImage) resolve(ctx context.Context) (img v1.Image, d Digests, err error) {
	source, temp := l.Reference, l.workspace.artifactDir()
	if isInEngine(source) {
		source = filepath.Join(temp, "saved.tar")
		if d.ImageID, err = l.export(ctx, source); err != nil {
			return nil, d, err
		}
	}
	opened, err := image.Open(ctx, source, l.Registry, temp)
	if err != nil {
		return nil, d, err
	}

	var platforms []string
	if l.Platform != "" || len(opened.Images) > 1 {
		platforms = []string{cmp.Or(l.Platform, "local")}
	}
	selected, err := opened.SelectPlatforms(platforms)
	if err != nil {
		return nil, d, err
	}
	if len(selected) != 1 {
		return nil, d, errkind.Invalid.Errorf("--platform %s selects several images; test one at a time", l.Platform)
	}
	img = selected[0]
	if opened.Name != "" {
		if img, err = image.Download(ctx, img, filepath.Join(temp, "download")); err != nil {
			return nil, d, err
		}
	}

	if d.ImageID != "" {
		return img, d, nil // the engine may have converted the image, so the digests of the export identify nothing
	}
	digest, digestErr := img.Digest()
	id, idErr := img.ConfigName()
	d.Digest, d.ImageID = digest.String(), id.String()
	if opened.Digest != d.Digest {
		d.IndexDigest = opened.Digest
	}
	return img, d, errors.Join(digestErr, idErr)
}

// export writes an image in the engine's storage to an archive, and returns its ID there.
func (l *loadedImage) export(ctx context.Context, archive string) (string, error) {
	out, err := output(ctx, time.Minute, l.engine, "image", "inspect", "--format", "{{.Id}}", "--", l.Reference)
	if err != nil {
		return "", errkind.Invalid.Errorf("%w; the name of an image in a registry must include the registry", err)
	}
	id := "sha256:" + strings.TrimPrefix(strings.TrimSpace(string(out)), "sha256:") // podman omits the prefix
	return id, l.run(ctx, "save", "--output", archive, id)
}

// checkImageJars checks the jars of every Kafka home in an image. It returns the path of the first home.
func checkImageJars(ctx context.Context, img v1.Image, temp string) (_ Subject, home string, _ error) {
	files, err := image.Extract(ctx, img, temp)
	if err != nil {
		return Subject{}, "", err
	}

	var subjects []Subject
	for _, dir := range files.Dirs {
		copied, _, err := files.Home(dir)
		if err != nil {
			return Subject{}, "", err
		}
		subject, err := checkJars(copied, files.Root+dir)
		if err != nil {
			return Subject{}, "", err
		}
		subjects = append(subjects, subject)
	}
	return subjects[0], path.Join(files.Root, libs.KafkaHome(files.Tree, files.Dirs[0])), nil
}

// startContainer starts the container in which all nodes run. It uses this machine's network, where they listen on the
// loopback interface. Its first process only waits.
func (l *loadedImage) startContainer(ctx context.Context, r *runtime) error {
	nodes := l.workspace.nodesDir()
	shareWithAll(nodes)
	args := l.runArgs(l.nodesContainer(), l.workspace.env, "--detach", "--interactive", "--network", "host",
		"--security-opt", "label=disable", "--volume", nodes+":"+nodes, "--entrypoint", "sh")
	if err := l.run(ctx, append(args, "-c", "read -r _")...); err != nil {
		return fmt.Errorf("cannot start a container that runs sh: %w", err)
	}

	_, err := r.shell(ctx, ":") // the engine does not report that the first process has the wrong architecture
	switch {
	case err == nil:
		return nil
	case r.isEmulated:
		return errkind.Refused.Errorf("the image is for %s, and this machine is %s; run the test on a machine of that "+
			"architecture, or install an emulator such as qemu-user-static\n%w", l.config.Architecture, goruntime.GOARCH, err)
	}
	return fmt.Errorf("the image's user cannot run sh in a container: %w", err)
}

// checkArchitecture compares the os.arch of the image's JVM with its label. A machine with an emulator runs either.
func (l *loadedImage) checkArchitecture(found string) error {
	parsed, err := image.ParsePlatforms("linux/" + found)
	if err == nil && parsed[0].Architecture != l.config.Architecture {
		return fmt.Errorf("the image is labeled %s, but its Java is for %s; build it from a base for %[1]s",
			l.config.Architecture, found)
	}
	return err
}

// keepsLogDir reports whether the nodes use the image's own log directory. An orchestrator such as Strimzi sets LOG_DIR
// for an image with a read-only Kafka home, so the test normally does too.
func (l *loadedImage) keepsLogDir() bool {
	return l.SkipCommand || setsLogDir(l.config.Config.Env) || setsLogDir(l.workspace.env)
}

// scriptCommand returns a [localkafka.Spec.Command] that runs the scripts of a Kafka home in the container.
func (l *loadedImage) scriptCommand(home string) func(*localkafka.Node, string, ...string) []string {
	return func(n *localkafka.Node, class string, args ...string) []string {
		shareWithAll(filepath.Dir(n.Dir))
		env := []string{marker(n.Dir), idsFile(n)}
		if !l.keepsLogDir() {
			env = append(env, logDir(n))
		}
		if l.classPath != "" {
			env = append(env, l.classPath)
		}
		if keepsAgents(n, class) && !l.commandHasPassed {
			env = append(env, l.hiddenVariables()...)
		}
		// The umask lets this program delete the node's files, which may belong to another user.
		shell := []string{l.nodesContainer(), "sh", "-c", `umask 0; exec "$@"`, "sh"}
		script := l.workspace.scriptLine(home, n, class)
		return slices.Concat([]string{l.engine, "exec"}, envOptions(env), shell, script, args)
	}
}

// hiddenVariables returns the image's variables that the user has cleared, and those with JVM options. One JVM must
// run with them, or else a broken agent could be hidden by turning it off.
func (l *loadedImage) hiddenVariables() []string {
	return lo.Filter(l.config.Config.Env, func(variable string, _ int) bool {
		name, _, _ := strings.Cut(variable, "=")
		return slices.Contains(l.workspace.env, name+"=") || hasJVMOptions(name)
	})
}

// shareWithAll lets the image's user write below dir. A parent directory keeps other users of this machine out.
func shareWithAll(dir string) {
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type()&fs.ModeSymlink == 0 {
			_ = os.Chmod(path, 0o777) // fails only for the files of that user
		}
		return nil
	})
}
