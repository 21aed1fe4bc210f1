package buildcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli"
	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/deploy/host"
	"observer-patch/internal/deploy/image"
	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/recipe"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/versions"
)

// passedCheck is a verification step that succeeded.
type passedCheck struct {
	Check  string `json:"check"`
	Result string `json:"result"`
}

// artifactResult is the JSON output for an image or tarball.
type artifactResult struct {
	Checks   []passedCheck `json:"checks"`
	Commands []string      `json:"commands,omitempty"`
	libs.Coverage
}

type verifyOptions struct {
	src      cmdutil.SourceFlags
	compiler cmdutil.CompilerFlags
	format   cli.Format
	home     string
	whole    bool
	registry image.Registry
	sig      cmdutil.SignatureFlags
}

// NewVerify returns the verify command.
func NewVerify(env *cmdutil.Env) *cobra.Command {
	var v verifyOptions
	cmd := &cobra.Command{
		Use:   "verify BUNDLE | IMAGE | TARBALL",
		Short: "Verify that jars differ from Kafka's published jars only by the patch",
		Long: `Rebuild the patched jars of a bundle, image or tarball, and verify that they differ from Kafka's
published jars only by the observer patch. If they also contain your own patch, pass it with --with-patch.

Scripts, the JVM, the operating system and an image's signature are not checked. Exit code 4 means that
something differs.`,
		Example: `  observer-patch verify dist/4.1.0-kraft-minimal
  observer-patch verify dist/4.1.0-kraft-minimal --signer release@example.org --allowed-signers signers
  observer-patch verify registry.example/kafka:4.1.0-observer --with-patch fix.diff`,
		Args: cli.ExactlyOneArg("a bundle's directory, an image or a tarball"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return v.run(cmd.Context(), env, args[0])
		},
	}

	f := cmd.Flags()
	v.src.AddFlags(f)
	v.src.AddExtraPatchFlag(f)
	v.compiler.AddFlags(f)
	v.format.AddFlag(cmd)
	f.StringVar(&v.src.CustomPatch, "only-patch", "",
		"expect the jars to contain this unified diff instead of the observer patch")
	f.StringVar(&v.home, "kafka-home", "", "also check that the bundle's jars are installed in this Kafka home")
	f.BoolVar(&v.whole, "whole", false, "compile whole modules and compare class by class (takes minutes)")
	f.BoolVar(&v.registry.Insecure, "insecure", false, "connect to the image's registry by plain HTTP")
	v.sig.AddFlags(f)
	return cmd
}

func (v *verifyOptions) run(ctx context.Context, env *cmdutil.Env, dir string) error {
	if err := v.sig.Validate(); err != nil {
		return err
	}
	p, err := v.src.NewPipeline(env)
	if err != nil {
		return err
	}
	p.JDK = v.compiler.JDKRequirement
	if recipe.IsArtifact(dir) {
		return v.runOnArtifact(ctx, env, p, dir)
	}

	claimed, err := v.sig.Open(ctx, dir)
	if err != nil {
		return err
	}
	steps := []passedCheck{}
	done := func(check, result string) { steps = append(steps, passedCheck{Check: check, Result: result}) }
	if v.sig.Signer != "" {
		done("signature", "signed by "+v.sig.Signer)
	}
	done("files", "as listed in "+bundle.SumsFile)
	target, err := v.verify(ctx, p, claimed, done)
	if isJSON, printErr := v.format.EncodeJSON(env.Out, steps); isJSON {
		return errors.Join(err, printErr)
	}

	fmt.Fprintln(env.Out, dir)
	for _, s := range steps {
		writeStep(env.Out, "✓", s.Check, s.Result)
	}
	if err != nil {
		return err
	}
	if gradle := claimed.Statement.Predicate.BuildDefinition.Internal.Gradle; gradle.Ran() {
		writeStep(env.Out, "!", "gradle", "not repeated; the provenance says that Gradle "+gradle.Version+" agreed")
	} else {
		writeStep(env.Out, "!", "gradle", "did not run when this bundle was built")
	}
	scope := "and nothing else"
	if target.Release.Status == versions.Untested {
		scope = "provided that the downloaded inputs are genuine (versions.lock has no digests for this Kafka version)"
	}
	_, err = fmt.Fprintf(env.Out, "\nVerified: these are the jars of Kafka %s with %s, %s.\n",
		target.Release, v.patches(target.Profile), scope)
	if v.home == "" {
		fmt.Fprintf(env.Out, "\nNext: observer-patch install %s --kafka-home /opt/kafka\n", textutil.ShellQuote(dir))
	}
	return err
}

func (v *verifyOptions) runOnArtifact(ctx context.Context, env *cmdutil.Env, p *pipeline.Pipeline, ref string) error {
	if v.sig.Signer != "" || v.home != "" || v.whole {
		return errkind.Invalid.Errorf("--signer, --kafka-home and --whole need a bundle, but %s is an image or tarball", ref)
	}

	found, err := recipe.Verify(ctx, p, ref, v.registry)
	if err != nil {
		return err
	}

	steps := []passedCheck{
		{Check: "patch", Result: v.patches(found.Profile)},
		{Check: "built again", Result: "the same jars in " + cmp.Or(textutil.JoinAnd(found.Platforms), "the tarball")},
		{Check: "proof", Result: verificationSummary(p.ExtraPatches)},
	}
	if found.Digest != "" {
		steps = append(steps, passedCheck{Check: "digest", Result: found.Digest})
	}
	for _, name := range slices.Sorted(maps.Keys(found.Additions.Files)) {
		file := textutil.Sanitize(name) + " sha256:" + found.Additions.Files[name]
		steps = append(steps, passedCheck{Check: "added file", Result: file})
	}
	for _, name := range slices.Sorted(maps.Keys(found.Additions.Env)) {
		variable := textutil.Sanitize(name + "=" + found.Additions.Env[name])
		steps = append(steps, passedCheck{Check: "added variable", Result: variable})
	}
	result := artifactResult{Checks: steps, Commands: found.Commands, Coverage: found.Coverage}
	if printed, err := v.format.EncodeJSON(env.Out, result); printed {
		return err
	}

	fmt.Fprintln(env.Out, ref)
	for _, s := range steps {
		writeStep(env.Out, "✓", s.Check, s.Result)
	}

	notCovered := func(what string, names []string) {
		if len(names) > 0 {
			writeStep(env.Out, "!", "not covered", fmt.Sprintf("%s: %q", what, names))
		}
	}
	if found.Release.Status == versions.Untested {
		notCovered("Kafka versions whose inputs were trusted on first use", []string{found.Release.String()})
	}
	notCovered("files that are not in versions.lock", found.Unverified)
	notCovered("resources in Kafka jars that differ from the published jars", found.Rebuilt)
	notCovered("environment variables that load code", found.Variables)
	notCovered("class data archives", found.Archives)
	notCovered("other copies of Kafka", found.Copies)
	notCovered("the image's command", found.Commands)

	_, err = fmt.Fprintf(env.Out, "\nVerified: the Kafka jars in %s are those of %s with %s.\n"+
		"The other jars there match versions.lock, unless a line with ! lists them.\n"+
		"Not covered: any such line, scripts, settings, the JVM and the operating system. "+
		"Each can change what a broker runs.\n",
		textutil.JoinAnd(found.Dirs), found.Release, v.patches(found.Profile))
	return err
}

// verify runs the checks that the flags ask for, and returns the target of the bundle.
func (v *verifyOptions) verify(
	ctx context.Context, p *pipeline.Pipeline, claimed *bundle.Bundle, done func(check, result string),
) (versions.Target, error) {
	b, err := p.Reproduce(ctx, claimed)
	if err != nil {
		return versions.Target{}, err
	}
	defer b.Close()

	done("patch", v.patches(b.Target.Profile))
	done("built again", "every file is the same")
	done("proof", verificationSummary(p.ExtraPatches))
	if len(p.ExtraPatches) > 0 {
		done("level", b.Verdict.DescribeLevel())
	}

	if v.whole {
		classes, err := b.VerifyWholeModules(ctx)
		if err != nil {
			return versions.Target{}, err
		}
		done("whole modules", fmt.Sprintf("%d classes agree", classes))
	}

	if v.home != "" {
		if err := host.CheckInstalled(v.home, claimed); err != nil {
			return versions.Target{}, err
		}
		done("Kafka home", v.home+" has these jars")
	}
	return b.Target, nil
}

// patches describes what the jars are expected to contain.
func (v *verifyOptions) patches(profile versions.Profile) string {
	own := fmt.Sprintf("this tool's patch (%s profile)", profile)
	switch {
	case v.src.CustomPatch != "":
		return "the patch in " + v.src.CustomPatch
	case len(v.src.ExtraPatches) > 0:
		return own + " and the patch in " + textutil.JoinAnd(v.src.ExtraPatches)
	}
	return own
}

// writeStep prints the result of one verification step.
func writeStep(w io.Writer, mark, what, result string) {
	fmt.Fprintf(w, "  %s %-22s %s\n", mark, what, result)
}
