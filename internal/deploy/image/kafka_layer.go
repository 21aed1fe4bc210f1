package image

import (
	"archive/tar"
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/samber/lo"

	"observer-patch/internal/deploy/archive"
	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/deploy/tartree"
	"observer-patch/internal/textutil"
)

// These are the paths and the user in an image that is built from a JRE base and a Kafka tarball.
const (
	kafkaHome   = "opt/kafka"
	dataDir     = "var/lib/kafka"
	startScript = kafkaHome + "/start-kafka.sh"
	kafkaUID    = 1000
)

//go:embed start-kafka.sh
var startScriptText []byte

// scriptPrograms lists the programs that Kafka's start scripts need.
var scriptPrograms = []string{"java", "bash", "dirname", "grep", "sed"}

// KafkaLayer is upstream's distribution as a layer. It does not depend on the base, so a registry stores it only once.
type KafkaLayer struct {
	layer v1.Layer
	// sha512 is the hex digest of the tarball.
	sha512 string
}

// NewKafkaLayer converts a Kafka tarball to an image layer. It returns the same errors as [archive.Extract]. temp must
// outlive the result. The files are owned by root, so that a broker cannot change its own code.
func NewKafkaLayer(ctx context.Context, tarball, sha512, temp string) (*KafkaLayer, error) {
	unpatched, err := archive.Extract(ctx, tarball, sha512, temp)
	if err != nil {
		return nil, err
	}

	files, err := unpatched.Tree.Files(unpatched.KafkaHome)
	if err != nil {
		return nil, err
	}
	if files[serverScript] == "" {
		return nil, refusef("%s has no %s; use upstream's binary distribution", tarball, serverScript)
	}

	builder := layerBuilder{all: map[string]entry{}}
	released := unpatched.Tree[files[serverScript]].ModTime
	for name, source := range files {
		content, err := os.ReadFile(unpatched.Files[source])
		if err != nil {
			return nil, err
		}

		mode := int64(0o644)
		if isExecutable := unpatched.Tree[source].Mode&0o100 != 0; isExecutable {
			mode = 0o755
		}
		builder.add(path.Join(kafkaHome, name), tar.Header{Typeflag: tar.TypeReg, Mode: mode, ModTime: released}, content)
	}
	builder.add(startScript, tar.Header{Typeflag: tar.TypeReg, Mode: 0o755, ModTime: released}, startScriptText)

	// The data directory is world-writable, like /tmp, because some platforms run containers with an arbitrary user and
	// group.
	builder.add(dataDir, tar.Header{Typeflag: tar.TypeDir, Mode: 0o1777, Uid: kafkaUID, ModTime: released}, nil)

	layer, err := builder.write(filepath.Join(temp, "kafka.tar.gz"))
	return &KafkaLayer{layer: layer, sha512: unpatched.SHA512}, err
}

// unpackOnto adds the layer to the files of the image jre. It refuses a base that already contains Kafka, or that
// cannot run Kafka's scripts.
func (k *KafkaLayer) unpackOnto(ctx context.Context, jre v1.Image, files *tartree.Stack) error {
	file, err := jre.ConfigFile()
	if err != nil {
		return err
	}
	if err := checkJRE(files.Tree, file.Config.Env); err != nil {
		return err
	}
	return applyLayer(ctx, files, k.layer)
}

// appendTo appends the layer to the image jre, and returns a runnable image with unpatched Kafka.
func (k *KafkaLayer) appendTo(jre v1.Image, created time.Time) (v1.Image, error) {
	file, err := jre.ConfigFile()
	if err != nil {
		return nil, err
	}

	config := *file.Config.DeepCopy()
	config.User = fmt.Sprintf("%d:%[1]d", kafkaUID)
	config.WorkingDir = "/" + kafkaHome
	config.Entrypoint = nil
	config.Cmd = []string{"/" + startScript}
	// The JVM exits if it cannot write its GC log to LOG_DIR. The default directory is not writable if the root file
	// system is read-only.
	config.Env = withDefault(config.Env, "LOG_DIR", "/tmp")
	config.Env = append(config.Env, "KAFKA_HOME=/"+kafkaHome)
	config.ExposedPorts = map[string]struct{}{"9092/tcp": {}}

	history := v1.History{
		Created:   v1.Time{Time: cmp.Or(created, file.Created.Time)},
		CreatedBy: "observer-patch image --tarball",
	}
	unpatched, err := mutate.Append(jre, mutate.Addendum{Layer: k.layer, History: history})
	if err != nil {
		return nil, err
	}
	return mutate.Config(unpatched, config)
}

// withDefault adds a variable to env, unless the base image has set it.
func withDefault(env []string, name, value string) []string {
	if slices.ContainsFunc(env, func(variable string) bool { return strings.HasPrefix(variable, name+"=") }) {
		return env
	}
	return append(env, name+"="+value)
}

func checkJRE(files tartree.Tree, env []string) error {
	if len(libs.CoreJars(files)) > 0 || len(files.Glob("", kafkaHome)) > 0 {
		return refusef("the base image already contains Kafka; omit the tarball, or use a base with only a JRE")
	}
	for _, dir := range []string{kafkaHome, dataDir} {
		if files.Resolve(dir) != dir {
			return refusef("in the base image, /%s is below a symbolic link; use another base", dir)
		}
	}

	missing := lo.Filter(scriptPrograms, func(program string, _ int) bool { return lookPath(files, env, program) == "" })
	if len(missing) > 0 {
		return refusef("the base image lacks %s, which Kafka's start scripts need; use a JRE image with a shell",
			textutil.JoinAnd(missing))
	}
	return nil
}
