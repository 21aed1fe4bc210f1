package buildcmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/pipeline/gradle"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/release"
)

// NewApply returns the apply command.
func NewApply(env *cmdutil.Env) *cobra.Command {
	var o buildOptions
	cmd := &cobra.Command{
		Use:   "apply VERSION",
		Short: "Clone, patch and build a release with Gradle, and verify the jars",
		Long: `Clone the tag of a release, check that each anchor matches exactly once, apply the hunks, run Gradle, verify
that only the patch differs from the release, and check the native libraries for arm64. The outputs are:

  OUT/<target>             the bundle: jars, NOTICE, SBOM, provenance, proof
  OUT/<target>-source      the patched tree and its diff
  OUT/<target>-gradle.log  Gradle's output

If git is unreachable, the sources come from Maven, with a generated Gradle build that needs no plugins. That build
also replaces upstream's if a download fails, or if no installed JDK runs its wrapper. --source git forbids both.

--no-gradle gives the same jars in a fraction of the time. It compiles only the patched files, so it prefers Maven's
sources to a clone, and writes only the bundle.

With --with-patch, the jars also have your own patch, such as a security fix. The proof assigns each changed method to
your patch or to this tool's. That bundle is OUT/<target>-with-patches.

The exit code is 3 if an anchor does not match. It is 4 if the tag was moved, the verification fails, or the jars
differ from outputs.lock.`,
		Example: `  observer-patch apply --version 4.1.0
  observer-patch apply --version '>=3.6.2 <=4.1.0'
  observer-patch apply --version 3.9.1 --mode zk --source maven
  observer-patch apply --version 4.1.0 --no-gradle --with-patch fix.diff --sign release_key
  observer-patch apply --version 4.1.0 --no-build --out patched`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.checkFlags(cmd.Flags()); err != nil {
				return err
			}
			if !cmd.Flags().Changed("source") {
				o.src.Policy = upstream.DefaultPolicy(!o.noGradle)
			}
			return o.run(cmd.Context(), env)
		},
	}

	f := cmd.Flags()
	o.sel.AddFlagsAndArgs(cmd)
	o.src.AddFlags(f)
	o.src.AddExtraPatchFlag(f)
	o.compiler.AddFlags(f)
	o.format.AddFlag(cmd)
	f.StringVar(&o.out, "out", "", `output directory (default "dist")`)
	f.StringVar(&o.src.CustomPatch, "only-patch", "",
		"apply the unified diff in this `file` instead of the observer patch")
	f.StringVar(&o.sign, "sign", "", "sign SHA256SUMS with this SSH key")
	f.BoolVar(&o.dryRun, "dry-run", false, "check the sources, anchors and JDK, but compile and write nothing")
	f.StringVar(&o.lockTo, "update-outputs-lock", "", "for maintainers: write the digests of the jars to this `file`")

	f.BoolVar(&o.noGradle, "no-gradle", false, "compile only the patched files, with javac and scalac")
	f.StringVar(&o.gradle, "gradle", "", "Gradle executable or directory; default: the tree's wrapper, then PATH")
	f.StringVar(&o.installGradle, "install-gradle", "",
		"run this shell `command` if the build needs an installed Gradle and finds none")
	f.BoolVar(&o.noBuild, "no-build", false,
		"stop at a tree that Gradle can build; a single tree goes directly into --out")
	f.BoolVar(&o.partial, "partial", false,
		"for maintainers, with --no-build: write all broker modules, and mark hunks that do not apply as conflicts")
	return cmd
}

// checkFlags refuses a flag that would be ignored.
func (o *buildOptions) checkFlags(f *pflag.FlagSet) error {
	for _, flag := range []string{"sign", "gradle", "no-gradle", "jdk", "any-jdk", "update-outputs-lock"} {
		if o.noBuild && f.Changed(flag) {
			return errkind.Invalid.Errorf("--%s has no effect with --no-build; remove one of them", flag)
		}
	}
	if o.noGradle && o.gradle != "" {
		return errkind.Invalid.Errorf("--gradle has no effect with --no-gradle; remove one of them")
	}

	hasUserPatch := len(o.src.ExtraPatches) > 0 || o.src.CustomPatch != ""
	if o.partial && (!o.noBuild || hasUserPatch) {
		return errkind.Invalid.Errorf("--partial writes a tree in which to repair this tool's patch; " +
			"expected it with --no-build, and without --with-patch and --only-patch")
	}
	if o.partial && o.sel.Profile != "" && o.sel.Profile != string(release.Full) {
		return errkind.Invalid.Errorf("--partial writes a tree for 'anchors import', which needs the full profile; " +
			"omit --profile. The minimal profile uses the same anchors")
	}
	return nil
}

func (o *buildOptions) gradleOptions(paths outputPaths, screen *buildScreen) gradle.Options {
	note := func(text string) {
		screen.progress.Clear()
		fmt.Fprintln(screen.progress.Out, textutil.Sanitize(text))
	}

	options := gradle.Options{
		Path:       o.gradle,
		SigningKey: o.sign,
		LogFile:    paths.GradleLog,
		Progress:   screen.showTask,
		OnFallback: func(reason string) {
			note("the tree's own Gradle build cannot run (" + reason + "); using the generated build")
		},
	}

	if o.installGradle != "" {
		options.Install = func(ctx context.Context) error {
			note("this build needs an installed Gradle; running " + o.installGradle)
			_, err := toolchain.Run(ctx, toolchain.Command{Path: "/bin/sh", Args: []string{"-c", o.installGradle}})
			return err
		}
	}
	return options
}
