package deploycmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/Masterminds/semver/v3"
	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/recipe"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/advisory"
)

// releaseOptions are the flags of release.
type releaseOptions struct {
	recipe.Options
	file     cmdutil.RecipeFlags
	compiler cmdutil.CompilerFlags
	format   cli.Format
	push     string
}

// NewRelease returns the release command.
func NewRelease(env *cmdutil.Env) *cobra.Command {
	var o releaseOptions
	cmd := &cobra.Command{
		Use:   "release",
		Short: "Build, sign and publish what observer-patch.yaml describes",
		Long: `Build, sign and publish the jars, image and tarball that the recipe file observer-patch.yaml describes.
For its format, see 'observer-patch help recipe'.

The first run pins every input in observer-patch.lock, so later runs produce identical outputs. Pass --update
after changing the recipe.`,
		Example: `  observer-patch release --sign release_key
  observer-patch release --sign release_key --update
  observer-patch release --update --no-push`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd.Context(), env) },
	}

	f := cmd.Flags()
	f.StringVar(&o.KeyFile, "sign", "", "sign all outputs with this ECDSA key")
	f.BoolVar(&o.Update, "update", false, "update the lock file to the current inputs and the newest base image")
	f.BoolVar(&o.NoPush, "no-push", false, "write only local files")
	f.StringVar(&o.push, "push", "", "push the image under this name instead of the recipe's")
	f.BoolVar(&o.Overwrite, "overwrite", false, overwriteUsage)
	o.file.AddFlags(cmd)
	o.compiler.AddFlags(f)
	o.format.AddFlag(cmd)

	cmd.AddCommand(&cobra.Command{
		Use:     "schema",
		Short:   "Print the JSON Schema of observer-patch.yaml",
		Long:    "Print the JSON Schema of the recipe file. Editors can use it for completion and validation.",
		Example: "  observer-patch release schema > observer-patch.schema.json",
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := io.WriteString(env.Out, recipe.Schema)
			return err
		},
	})
	return cmd
}

func (o *releaseOptions) run(ctx context.Context, env *cmdutil.Env) error {
	project, err := o.file.Open(env)
	if err != nil {
		return err
	}
	project.Pipeline.JDK = o.compiler.JDKRequirement

	if o.push != "" {
		want := project.Recipe.Image
		if want == nil {
			return errkind.Invalid.Errorf("--push needs an image, but %s defines none; add an 'image' section", o.file.File)
		}
		if err := want.Registry().CheckDestination(o.push); err != nil {
			return fmt.Errorf("--push: %w", err)
		}
		want.Push = o.push
	}

	result, err := project.Release(ctx, o.Options)
	if err != nil {
		return err
	}
	if done, err := o.format.EncodeJSON(env.Out, result); done {
		return err
	}
	_, err = io.WriteString(env.Out, releaseText(project.Recipe, result))
	return err
}

func releaseText(want *recipe.Recipe, result *recipe.Result) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Kafka %s, patched\n", want.Kafka)
	if len(result.Lost) > 0 {
		fmt.Fprintf(&b, "  ! %s\n", result.Lost)
	}
	for _, img := range result.BuiltImages {
		printPlatform(&b, img)
	}
	if result.BuiltTarball != nil {
		b.WriteString("  tarball\n")
		printLibraries(&b, "    %-10s %s\n", result.BuiltTarball.Report)
	}
	fmt.Fprintf(&b, "  CVEs: %s\n", result.Advisories)
	if open := len(result.Advisories.Open); open > 0 {
		fmt.Fprintf(&b, "        the recipe accepts %d of %d\n", open-want.Unaccepted(result.Advisories), open)
	}
	b.WriteString("\n")

	pushed := result.Image
	pushed.Location += "@" + pushed.Digest
	for _, output := range []recipe.Output{result.Jars, result.Tarball, result.Archive, result.VEX, pushed, result.Lock} {
		if output.Action != "" {
			fmt.Fprintf(&b, "  %-10s %s\n", output.Action, output.Location)
		}
	}

	printChanges(&b, result.Changes)

	if result.Signed {
		b.WriteString("\nThe outputs are signed.\n")
	} else {
		b.WriteString("\nNothing was signed; --sign KEY adds the signatures.\n")
	}
	if result.Lock.Action == recipe.Written {
		fmt.Fprintf(&b, "Next: commit %s\n", result.Lock.Location)
	}
	return b.String()
}

func printChanges(w io.Writer, changes []recipe.Change) {
	if len(changes) > 0 {
		fmt.Fprint(w, "\nChanges to the lock:\n")
	}
	for _, change := range changes {
		line := fmt.Sprintf("%s: %s → %s", change.Key, cmp.Or(change.From, "(none)"), cmp.Or(change.To, "(none)"))
		fmt.Fprintf(w, "  %s\n", textutil.Sanitize(line))
	}
}

// assess returns the CVEs of the bundle's Kafka version. It includes CVEs that the user's own patches fix, because such
// fixes are declared only in a recipe.
func assess(env *cmdutil.Env, b *bundle.Bundle) (advisory.Assessment, error) {
	list, err := env.Advisories()
	if err != nil {
		return advisory.Assessment{}, err
	}

	version, err := semver.NewVersion(b.Statement.Predicate.BuildDefinition.External.Release)
	if err != nil {
		return advisory.Assessment{}, fmt.Errorf("invalid Kafka version in %s: %w", b.Dir, err)
	}
	return list.Assess(version, nil), nil
}
