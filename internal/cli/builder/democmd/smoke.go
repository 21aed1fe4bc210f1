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
	format cli.Format
}

// NewSmoke returns the smoke command.
func NewSmoke(env *cmdutil.Env) *cobra.Command {
	var o smokeOptions
	cmd := &cobra.Command{
		Use:   "smoke ARTIFACT",
		Short: "Start brokers from a bundle, a tarball, a Kafka home or an image, and test them",
		Long: `Start three brokers from ARTIFACT on this machine, and check that the observer copies every record, that a
promotion restores writes without a loss, and that each compression codec works. The brokers listen only on the
loopback interface, and need 2 GB of memory.

An image runs with its own Java, in podman or Docker. A tarball or a Kafka home runs with its own scripts.

The command executes ARTIFACT, so do not run it where it can read a signing key.`,
		Example: `  observer-patch smoke dist/4.1.0-kraft-minimal
  observer-patch smoke /opt/kafka
  observer-patch smoke kafka.tar --platform linux/arm64`,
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
	progress.Show("starting three brokers")
	defer progress.Clear()
	result, err := smoke.Run(ctx, artifact, func(r smoke.Result) {
		progress.Clear()
		if o.format == "table" {
			check := r.Passed[len(r.Passed)-1]
			fmt.Fprintf(env.Out, "✓ %-10s %s\n", check, textutil.Sanitize(describeCheck(check, r)))
		}
	})
	if errors.Is(err, context.Canceled) {
		return errors.New("interrupted; the cluster is stopped and deleted")
	}
	if err != nil {
		return err
	}
	_, err = o.format.EncodeJSON(env.Out, result)
	return err
}

func describeCheck(check smoke.Check, r smoke.Result) string {
	return map[smoke.Check]string{
		smoke.Starts:    fmt.Sprintf("%s profile, on %s with %s", r.Profile, r.Architecture, r.Java),
		smoke.Observes:  "copies every record, and stays out of the ISR",
		smoke.Codecs:    "gzip, snappy, lz4 and zstd work, with their native libraries",
		smoke.Promotion: fmt.Sprintf("writes stop and resume; all %d acknowledged records are kept", r.Records),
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
	case strings.HasSuffix(ref, ".tgz") || strings.HasSuffix(ref, ".tar.gz"):
		artifact = smoke.Tarball(ref)
	case missing != nil && !strings.ContainsAny(ref, ":@"):
		return nil, errkind.Invalid.Errorf("%w; the name of an image needs a tag or a digest", missing)
	case recipe.IsArtifact(ref):
		o.image.Reference = ref
		artifact, isImage = o.image, true
	default:
		artifact = smoke.Home(ref)
	}

	if !isImage && o.image.Platform+o.image.Engine != "" {
		return nil, errkind.Invalid.Errorf("--platform and --engine apply only to an image, and %s is none", ref)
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
	target, err := client.Matrix.Target(built.Release, versions.Variant{Mode: built.Mode, Scala: built.Scala})
	if err != nil {
		return nil, err
	}

	kafka, err := localkafka.BundleDistribution(ctx, client, target, dir, o.jdk)
	return smoke.Bundle{Mode: target.Mode, Classpath: kafka.Patched, Java: kafka.JDK.Tool("java")}, err
}
