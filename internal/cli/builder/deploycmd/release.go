package deploycmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/Masterminds/semver/v3"
	"github.com/samber/lo"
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
	push     []string
}

// NewRelease returns the release command.
func NewRelease(env *cmdutil.Env) *cobra.Command {
	var o releaseOptions
	cmd := &cobra.Command{
		Use:   "release",
		Short: "Build, sign and publish what observer-patch.yaml describes",
		Long: `Build, sign and publish the jars, image and tarball that the recipe file observer-patch.yaml describes.
'observer-patch release init' writes one, and 'observer-patch help recipe' explains it.

The first run pins every input in observer-patch.lock, so later runs produce identical outputs. Pass --update
after changing the recipe.`,
		Example: `  observer-patch release --dry-run
  observer-patch release --sign release_key
  observer-patch release --sign release_key --update
  observer-patch release --update --no-push`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd.Context(), env) },
	}

	f := cmd.Flags()
	f.StringVar(&o.KeyFile, "sign", "", "sign all outputs with this ECDSA key")
	f.BoolVar(&o.Update, "update", false, "update the lock file to the current inputs and the newest base image")
	f.BoolVar(&o.NoPush, "no-push", false, "write only local files")
	f.StringArrayVar(&o.push, "push", nil, "push the image under this name instead of the recipe's; repeatable")
	f.StringVar(&o.DigestFile, "digest-file", "", digestFileUsage)
	f.BoolVar(&o.DryRun, "dry-run", false, "only check the recipe, its inputs and the right to push")
	f.BoolVar(&o.Overwrite, "overwrite", false, overwriteUsage)
	o.file.AddFlags(cmd)
	o.compiler.AddFlags(f)
	o.format.AddFlag(cmd)

	cmd.AddCommand(newReleaseInit(env), &cobra.Command{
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

	if len(o.push) > 0 {
		want := project.Recipe.Image
		if want == nil {
			return errkind.Invalid.Errorf("--push needs an image, but %s defines none; add an 'image' section", o.file.File)
		}
		if err := want.SetPush(o.push); err != nil {
			return fmt.Errorf("--push: %w", err)
		}
	}

	result, err := project.Release(ctx, o.Options)
	if err != nil {
		return err
	}
	if done, err := o.format.EncodeJSON(env.Out, result); done {
		return err
	}
	if o.DryRun {
		_, err = fmt.Fprintf(env.Out, "The recipe for Kafka %s passes its checks.\n  CVEs: %s\n\n"+
			"Nothing was compiled, written or pushed (--dry-run).\n", project.Recipe.Kafka, result.Advisories)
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

	outputs := []recipe.Output{result.Jars, result.Tarball, result.Archive, result.VEX}
	for _, tag := range result.Tags {
		tag.Location += "@" + tag.Digest
		outputs = append(outputs, tag)
	}
	for _, output := range append(outputs, result.Lock) {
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

// printChanges lists the changed inputs, and only counts the digests that follow from them.
func printChanges(w io.Writer, changes []recipe.Change) {
	if len(changes) > 0 {
		fmt.Fprint(w, "\nChanges to the lock:\n")
	}
	artifacts, others := lo.FilterReject(changes, func(c recipe.Change, _ int) bool { return c.IsArtifact() })
	for _, change := range others {
		line := fmt.Sprintf("%s: %s → %s", change.Key, cmp.Or(change.From, "(none)"), cmp.Or(change.To, "(none)"))
		fmt.Fprintf(w, "  %s\n", textutil.Sanitize(longDigest.ReplaceAllString(line, "$1…")))
	}
	if added := lo.CountBy(artifacts, func(c recipe.Change) bool { return c.To != "" }); len(artifacts) > 0 {
		fmt.Fprintf(w, "  Maven artifacts: %d added, %d removed\n", added, len(artifacts)-added)
	}
}

var longDigest = regexp.MustCompile(`([0-9a-f]{12})[0-9a-f]{28,}`)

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
