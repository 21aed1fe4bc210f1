package buildcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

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
	"observer-patch/internal/upstream/release"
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
		Short: "Prove that jars differ from the release by the patch alone",
		Long: `Prove that the jars of a bundle are the release's jars plus this tool's own patch, and nothing else. To do so,
build and prove the bundle again, and compare every file.

A bundle with another patch fails. Read that patch first. Then name it: with --with-patch if it was added to this tool's
patch, and with --only-patch if it replaces this tool's patch.

With --kafka-home, also check that a Kafka installation has these jars. With --whole, compile whole modules and
compare every class. With --signer, check the signature of SHA256SUMS.

For an image (a name with its registry, an archive or an OCI layout) or a .tgz file, it compares the jars that brokers
run with those that it builds with the recorded JDK, and all other jars with versions.lock. It names what it cannot
judge, and does not cover scripts, the JVM, the operating system or the image's signature. Exit code 4 means that
something differs. Any other failure means that it could not check, for example without that JDK.`,
		Example: `  observer-patch verify dist/4.1.0-kraft
  observer-patch verify dist/4.1.0-kraft --signer release@example.org --allowed-signers signers --kafka-home /opt/kafka
  observer-patch verify registry.example/kafka:4.1.0-observer --with-patch fix.diff
  observer-patch verify dist/4.1.0-kraft-patch --only-patch custom.diff`,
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
		"the unified diff that the jars should have, instead of this tool's own patch")
	f.StringVar(&v.home, "kafka-home", "", "also check that this Kafka home has the jars of the bundle")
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
	scope := "and nothing else"
	if target.Release.Status == release.Untested {
		scope = "if its sources and libraries are genuine: versions.lock does not have this release"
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
		{Check: "proof", Result: proofSummary(p.ExtraPatches)},
	}
	if found.Digest != "" {
		steps = append(steps, passedCheck{Check: "digest", Result: found.Digest})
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
	if found.Release.Status == release.Untested {
		notCovered("releases whose inputs were trusted on first use", []string{found.Release.String()})
	}
	notCovered("files that are not in versions.lock", found.Unverified)
	notCovered("the resources of other builds of Kafka's jars", found.Rebuilt)
	notCovered("variables that load code", found.Variables)
	notCovered("class data archives", found.Archives)
	notCovered("other copies of Kafka", found.Copies)
	notCovered("the image's command", found.Commands)

	_, err = fmt.Fprintf(env.Out, "\nVerified: the Kafka jars in %s are those of %s with %s.\n"+
		"Not covered: the lines marked with !, scripts, settings, the JVM and the operating system. "+
		"Each can change what a broker runs.\n",
		textutil.JoinAnd(found.Dirs), found.Release, v.patches(found.Profile))
	return err
}

// verify runs the checks that the flags ask for, and returns the target of the bundle.
func (v *verifyOptions) verify(
	ctx context.Context, p *pipeline.Pipeline, claimed *bundle.Bundle, done func(check, result string),
) (release.Target, error) {
	b, err := p.Reproduce(ctx, claimed)
	if err != nil {
		return release.Target{}, err
	}
	defer b.Close()

	done("patch", v.patches(b.Target.Profile))
	done("built again", "every file is the same")
	done("proof", proofSummary(p.ExtraPatches))
	if len(p.ExtraPatches) > 0 {
		done("proof level", b.Verdict.DescribeLevel())
	}

	if v.whole {
		classes, err := b.VerifyWholeModules(ctx)
		if err != nil {
			return release.Target{}, err
		}
		done("whole modules", fmt.Sprintf("%d classes agree", classes))
	}

	if v.home != "" {
		if err := host.CheckInstalled(v.home, claimed); err != nil {
			return release.Target{}, err
		}
		done("Kafka home", v.home+" has these jars")
	}
	return b.Target, nil
}

// patches describes what the jars are expected to contain.
func (v *verifyOptions) patches(profile release.Profile) string {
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
