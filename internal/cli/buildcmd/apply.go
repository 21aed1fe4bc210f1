package buildcmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"observer-patch/internal/cli/cmdutil"
	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/pipeline/gradle"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/release"
)

// NewApply returns the apply command.
func NewApply(env *cmdutil.Env) *cobra.Command {
	o := buildOptions{apply: true, src: cmdutil.SourceFlags{Policy: upstream.PreferGit}}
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
'observer-patch build' gives the same jars in a fraction of the time, without Gradle.

The exit code is 3 if an anchor does not match, and 4 if the tag was moved or the verification fails.`,
		Example: `  observer-patch apply --version 4.1.0
  observer-patch apply --version '>=3.6.2 <=4.1.0'
  observer-patch apply --version 3.9.1 --mode zk --source maven
  observer-patch apply --version 4.1.0 --no-build --out patched`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, flag := range []string{"sign", "gradle", "jdk", "any-jdk"} {
				if o.noBuild && cmd.Flags().Changed(flag) {
					return errkind.Invalid.Errorf("--%s has no effect with --no-build; remove one of them", flag)
				}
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
			return o.run(cmd.Context(), env)
		},
	}

	o.flags(cmd)
	f := cmd.Flags()
	f.StringVar(&o.gradle, "gradle", "", "Gradle executable or directory; default: the tree's wrapper, then PATH")
	f.StringVar(&o.installGradle, "install-gradle", "",
		"run this shell `command` if the build needs an installed Gradle and finds none")
	f.BoolVar(&o.noBuild, "no-build", false,
		"stop at a tree that Gradle can build; a single tree goes directly into --out")
	f.BoolVar(&o.partial, "partial", false,
		"for maintainers, with --no-build: write all broker modules, and mark hunks that do not apply as conflicts")
	return cmd
}

func (o *buildOptions) gradleOptions(paths outputPaths, screen *buildScreen) gradle.Options {
	note := func(text string) {
		screen.progress.Clear()
		fmt.Fprintln(screen.progress.Out, textutil.Sanitize(text))
	}

	options := gradle.Options{
		Path:     o.gradle,
		LogFile:  paths.GradleLog,
		Progress: screen.showTask,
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
