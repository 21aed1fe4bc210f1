package buildcmd

import (
	"context"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"observer-patch/internal/cli/builder/cmdutil"
	"observer-patch/internal/errkind"
	"observer-patch/internal/jvm/toolchain"
	"observer-patch/internal/pipeline"
	"observer-patch/internal/pipeline/gradle"
	"observer-patch/internal/upstream"
	"observer-patch/internal/upstream/versions"
)

// NewApply returns the apply command.
func NewApply(env *cmdutil.Env) *cobra.Command {
	var o buildOptions
	cmd := &cobra.Command{
		Use:   "apply VERSION",
		Short: "Clone, patch and compile Kafka, and verify the jars",
		Long: `Download the sources of a Kafka version, apply the observer patch, and build the jars. Then verify that
they differ from the published jars only by the patch, and that they support arm64.

The patched files are compiled directly with javac and scalac, and their classes are put into copies of the
published jars. Gradle builds the same sources, and its classes must agree. Nothing that Gradle writes is shipped.

The output is a bundle: a directory with the jars, NOTICE, SBOM and provenance. It is named after the target
(the Kafka version and mode), for example dist/4.1.0-kraft-minimal. Gradle's log is written next to it, and so
are the patched sources if they fail to compile or verify.

If you select several versions, a failure does not stop the others. The output ends with a table of the results,
and the exit code is 0 only if all were built. Classes that this machine has already compiled and verified are reused.

If git is unreachable, the sources are downloaded from Maven. If Kafka's own Gradle build does not finish, a
generated build of Maven's sources is used. If there is no Gradle at all, the bundle is written with a warning.
With --source git, --dir or --gradle, the Gradle build that you have selected must succeed.`,
		Example: `  observer-patch apply --version 4.1.0
  observer-patch apply --version '>=3.6.2 <=4.1.0'
  observer-patch apply --version 3.9.1 --mode zk --source maven
  observer-patch apply --version 4.1.0 --no-gradle --with-patch fix.diff`,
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
	o.supplier.AddFlag(f)
	f.BoolVar(&o.dryRun, "dry-run", false, "only fetch the inputs, and check the tools and that the patch applies")
	f.StringVar(&o.lockTo, "update-outputs-lock", "", "for maintainers: write the digests of the jars to this `file`")

	f.BoolVar(&o.noGradle, "no-gradle", false, "build the same jars faster, without the comparison with Gradle")
	f.StringVar(&o.gradle, "gradle", "", "Gradle executable or directory; default: Kafka's gradlew, then PATH")
	f.StringVar(&o.installGradle, "install-gradle", "",
		"shell `command` that installs Gradle if it is missing")
	f.IntVar(&o.jobs, "jobs", 0, "build this many versions at once; default: as many as the cores and the memory allow")
	f.BoolVar(&o.keepSource, "keep-source", false, "also write the patched sources")
	f.BoolVar(&o.noBuild, "no-build", false, "only write the patched sources")
	f.BoolVar(&o.partial, "partial", false,
		"with --no-build, write conflict markers where the patch does not apply")
	return cmd
}

// checkFlags rejects combinations of flags in which one flag would have no effect.
func (o *buildOptions) checkFlags(f *pflag.FlagSet) error {
	for _, flag := range []string{"sign", "gradle", "no-gradle", "jdk", "any-jdk", "supplier", "update-outputs-lock"} {
		if o.noBuild && f.Changed(flag) {
			return errkind.Invalid.Errorf("--%s has no effect with --no-build; remove one of them", flag)
		}
	}
	if f.Changed("jobs") && o.jobs < 1 {
		return errkind.Invalid.Errorf("--jobs %d: expected at least 1", o.jobs)
	}
	if o.noGradle && o.gradle != "" {
		return errkind.Invalid.Errorf("--gradle has no effect with --no-gradle; remove one of them")
	}

	hasUserPatch := len(o.src.ExtraPatches) > 0 || o.src.CustomPatch != ""
	if o.partial && (!o.noBuild || hasUserPatch) {
		return errkind.Invalid.Errorf("--partial writes a source tree for repairing the observer patch; " +
			"use it with --no-build, and without --with-patch and --only-patch")
	}
	if o.partial && o.sel.Profile != "" && o.sel.Profile != string(versions.Full) {
		return errkind.Invalid.Errorf("--partial writes a tree for 'anchors import', which needs the full profile; " +
			"omit --profile. The minimal profile uses the same anchors")
	}
	if o.partial {
		o.sel.Profile = string(versions.Full)
	}
	return nil
}

// installation keeps concurrent builds from installing Gradle at the same time.
var installation sync.Mutex

func (o *buildOptions) crossCheck(paths outputPaths, printer *buildPrinter) pipeline.CrossCheck {
	check := pipeline.CrossCheck{
		Options:  gradle.Options{Path: o.gradle, SigningKey: o.sign, LogFile: paths.GradleLog},
		Required: o.src.Policy == upstream.OnlyGit || o.src.Dir != "" || o.gradle != "",
		Progress: printer.showProgress,
		Warn:     printer.note,
	}

	if o.installGradle != "" {
		check.Install = func(ctx context.Context) error {
			installation.Lock()
			defer installation.Unlock()
			printer.note("this build needs an installed Gradle; running " + o.installGradle)
			_, err := toolchain.Run(ctx, toolchain.Command{Path: "/bin/sh", Args: []string{"-c", o.installGradle}})
			return err
		}
	}
	return check
}
