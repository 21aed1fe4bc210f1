package democmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/errkind"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/recipe"
	"observer-patch/internal/smoke"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/versions"
)

type smokeOptions struct {
	image  smoke.Image
	jdk    string
	env    []string
	format cli.Format
}

// NewSmoke returns the smoke command.
func NewSmoke(env *cmdutil.Env) *cobra.Command {
	var o smokeOptions
	cmd := &cobra.Command{
		Use:   "smoke ARTIFACT",
		Short: "Start brokers from a bundle, a tarball, a Kafka home or an image, and test them",
		Long: `Start three brokers from ARTIFACT on this machine, and check that the controller is patched, that the observer
copies every record, that the codecs and coordinators work, and that a promotion restores writes without a loss.
Jars that are patched for both KRaft and ZooKeeper are tested in both modes.

An image, a tarball or a Kafka home runs with its own scripts and JVM options. An image needs podman or Docker, and
its default command must start and stop a broker. A bundle needs 2 GB of memory.

The command executes ARTIFACT, so do not run it where it can read a signing key.`,
		Example: `  observer-patch smoke dist/4.1.0-kraft-minimal
  observer-patch smoke /opt/kafka
  observer-patch smoke kafka.tar --platform linux/arm64
  observer-patch smoke registry.example/kafka:4.1.0-observer`,
		Args: cli.ExactlyOneArg("a bundle, a tarball, a Kafka home or an image"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkLinux(); err != nil {
				return err
			}
			return o.run(cmd.Context(), env, args[0])
		},
	}

	f := cmd.Flags()
	f.StringVar(&o.image.Platform, "platform", "", "platform of an image, such as linux/arm64; default: this machine's")
	f.StringVar(&o.image.Engine, "engine", "", "the container engine for an image: podman or docker")
	f.BoolVar(&o.image.Registry.Insecure, "insecure", false, "connect to the image's registry by plain HTTP")
	f.BoolVar(&o.image.SkipCommand, "skip-default-command", false, "do not test an image's default command")
	f.StringArrayVar(&o.env, "env", nil, "set a variable for the artifact's scripts, as `NAME=VALUE`; can be repeated")
	f.StringVar(&o.jdk, "jdk", "", "run a bundle with the JDK in this `directory`")
	o.format.AddFlag(cmd)
	return cmd
}

func (o *smokeOptions) run(ctx context.Context, env *cmdutil.Env, ref string) error {
	artifact, err := o.find(ctx, env, ref)
	if err != nil {
		return err
	}

	progress := textutil.Progress{Out: env.Err}
	progress.Show("reading " + ref)
	defer progress.Clear()
	printed := 0
	result, err := smoke.Run(ctx, artifact, o.env, func(r smoke.Result) {
		progress.Clear()
		if o.format == "table" {
			lines := describeResult(r)
			for _, line := range lines[printed:] {
				fmt.Fprintln(env.Out, textutil.Sanitize(line))
			}
			printed = len(lines)
		}
		if r.DefaultCommand == nil && len(r.Clusters) == 0 {
			progress.Show("starting brokers")
		}
	})
	progress.Clear()
	if errors.Is(err, context.Canceled) {
		return errors.New("interrupted; the cluster is stopped and deleted")
	}
	if err != nil {
		return err
	}
	_, err = o.format.EncodeJSON(env.Out, result)
	return err
}

// describeResult returns the lines of the report. A result that has grown only adds lines at the end.
func describeResult(r smoke.Result) []string {
	lines := []string{fmt.Sprintf("Kafka %s, %s profile", r.Kafka, r.Profile)}
	add := func(mark, name, text string) {
		if text != "" {
			lines = append(lines, fmt.Sprintf("%s %-12s  %s", mark, name, text))
		}
	}
	add(" ", "index", r.IndexDigest)
	add(" ", "digest", r.Digest)
	add(" ", "image ID", r.ImageID)
	add(" ", "overridden", strings.Join(r.Variables, ", "))

	if c := r.DefaultCommand; c != nil && c.NotTested != "" {
		add("-", "command", "the default command was NOT tested, because "+c.NotTested)
	} else if c != nil {
		add("✓", "command", c.String()+" starts a patched broker, which shuts down cleanly")
	}
	if r.NeedsLogDir {
		add("-", "logs", "this user cannot write to the Kafka home, so your service must set LOG_DIR")
	}
	for _, cluster := range r.Clusters {
		lines = append(lines, cluster.Name()+" mode")
		for _, check := range cluster.Passed {
			add("✓", string(check), describeCheck(check, cluster))
		}
	}
	return lines
}

func describeCheck(check smoke.Check, c smoke.Cluster) string {
	architecture := c.Architecture
	if c.Emulated {
		architecture += " (emulated)"
	}
	return map[smoke.Check]string{
		smoke.Starts:       fmt.Sprintf("on %s, as user %d, with %s", architecture, c.User, c.Java),
		smoke.Controller:   "does not make the observer a leader",
		smoke.Observes:     "copies every record, and stays out of the ISR",
		smoke.Codecs:       "gzip, snappy, lz4 and zstd work, with their native libraries",
		smoke.Coordinators: "a transaction commits, and a consumer group reads it",
		smoke.Promotion:    fmt.Sprintf("writes stop and resume; all %d acknowledged records are kept", c.Records),
	}[check]
}

// find decides what kind of artifact ref is.
func (o *smokeOptions) find(ctx context.Context, env *cmdutil.Env, ref string) (artifact smoke.Artifact, err error) {
	_, noBundle := os.Stat(filepath.Join(ref, bundle.SumsFile))
	_, missing := os.Stat(ref)
	isImage := false
	switch {
	case noBundle == nil:
		artifact, err = o.openBundle(ctx, env, ref)
	case recipe.IsTarball(ctx, ref):
		artifact = smoke.Tarball(ref)
	case missing != nil && !strings.ContainsAny(ref, ":@"):
		return nil, errkind.Invalid.Errorf("%w; if you mean an image, add a tag or a digest to its name", missing)
	case recipe.IsArtifact(ref):
		o.image.Reference = ref
		artifact, isImage = o.image, true
	default:
		artifact = smoke.Home(ref)
	}

	if !isImage && o.image != (smoke.Image{}) {
		return nil, errkind.Invalid.Errorf("--platform, --engine, --insecure and --skip-default-command apply only to "+
			"an image, and %s is none", ref)
	}
	if noBundle != nil && o.jdk != "" {
		return nil, errkind.Invalid.Errorf("--jdk applies only to a bundle; a tarball or a Kafka home uses JAVA_HOME")
	}
	return artifact, err
}

func (o *smokeOptions) openBundle(ctx context.Context, env *cmdutil.Env, dir string) (smoke.Artifact, error) {
	b, err := bundle.Open(dir)
	if err != nil {
		return nil, err
	}
	client, err := new(cmdutil.SourceFlags).NewClient(env)
	if err != nil {
		return nil, err
	}
	built := b.Statement.Predicate.BuildDefinition.External
	target, err := client.Matrix.Target(built.Release,
		versions.Variant{Mode: built.Mode, Scala: built.Scala, Profile: built.Profile})
	if err != nil {
		return nil, err
	}

	kafka, err := localkafka.BundleDistribution(ctx, client, target, dir, o.jdk)
	sums := filepath.Join(dir, bundle.SumsFile)
	return smoke.Bundle{Target: target, Sums: sums, Classpath: kafka.Patched, Java: kafka.JDK.Tool("java")}, err
}
