package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"observer-patch/internal/build"
	"observer-patch/internal/bundle"
	"observer-patch/internal/exit"
	"observer-patch/internal/patch"
	"observer-patch/internal/release"
)

// compilerFlags choose what compiles.
type compilerFlags struct {
	jdk    string
	anyJDK bool
	// recorded is the JDK version in the provenance of the bundle being verified.
	recorded string
}

func (c *compilerFlags) flags(f *pflag.FlagSet) {
	f.StringVar(&c.jdk, "jdk", "", "JDK directory; default: the first usable of JAVA_HOME, PATH, usual directories")
	f.BoolVar(&c.anyJDK, "any-jdk", false, "accept an unsupported JDK version; recorded in the provenance")
}

type buildFlags struct {
	sel      selection
	src      sourceFlags
	compiler compilerFlags
	format   format
	out      string
	file     string
	sign     string
	noProof  bool
	dryRun   bool
	lockTo   string
}

// built is one line of build's output.
type built struct {
	Target string       `json:"target"`
	Out    string       `json:"out,omitempty"`
	Jars   []bundle.Jar `json:"jars"`
	// Proof is the weakest likeness of the unpatched rebuild, or "skipped".
	Proof string `json:"proof"`
	JDK   string `json:"jdk"`
	// Inputs are the release's own files: sources, libraries and the Scala compiler.
	Inputs inputs `json:"inputs"`
	// Untested means that versions.yaml does not have the release.
	Untested bool `json:"untested,omitempty"`
	// With is the file of --with-patch.
	With string `json:"with,omitempty"`
	patch.Summary
}

func newBuildCommand(env *Env) *cobra.Command {
	var b buildFlags
	cmd := &cobra.Command{
		Use:   "build VERSION",
		Short: "Build patched jars, and prove that only the patch differs",
		Long: `Build the patched jars of a release, and prove that only the patch differs from it. The result is a
bundle in OUT/<target>: jars, diff, NOTICE, SBOM, provenance, proof and SHA256SUMS.

With --with-patch, the jars also have your own patch, such as a security fix. The proof assigns each changed method to
your patch or to this tool's. The bundle of fix.diff is OUT/<target>-with-fix.

With --only-patch, the build uses the diff in that file instead of this tool's own patch.

The exit code is 4 if the proof fails or the result differs from outputs.lock.`,
		Example: `  observer-patch build 4.1.0
  observer-patch build '>=3.7,<4' --scala all --sign release_key
  observer-patch build 4.1.0 --with-patch fix.diff`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			rows, err := b.run(cmd.Context(), env)
			if cmd.Context().Err() != nil && len(rows) == 0 {
				fmt.Fprintln(env.Err, "No bundle was written.")
			}
			if b.format != "table" && len(rows) > 0 {
				_, perr := b.format.encode(env.Out, rows)
				err = errors.Join(err, perr)
			}
			return err
		},
	}
	f := cmd.Flags()
	b.sel.of(cmd)
	b.src.flags(f)
	b.src.withFlag(f)
	b.compiler.flags(f)
	b.format.flag(cmd)
	f.StringVar(&b.out, "out", "dist", "folder for the bundles, <target>/ each")
	f.StringVar(&b.file, "only-patch", "", "use this unified diff instead of this tool's own patch; the bundle is OUT/<release>-<mode>-patch/")
	f.StringVar(&b.sign, "sign", "", "sign SHA256SUMS with this ssh key")
	f.BoolVar(&b.noProof, "no-proof", false, "skip the proof; the bundle and its provenance record this")
	f.BoolVar(&b.dryRun, "dry-run", false, "find the hooks and print what would be built, but compile and write nothing")
	f.StringVar(&b.lockTo, "update-outputs-lock", "", "write the digests of the results into this file (outputs.lock) instead of comparing")
	return cmd
}

func (b *buildFlags) run(ctx context.Context, env *Env) ([]built, error) {
	if err := b.src.onlyWith(b.file); err != nil {
		return nil, err
	}
	if b.sign != "" {
		if _, err := os.Stat(b.sign); err != nil {
			return nil, exit.With(exit.Usage, fmt.Errorf("--sign %s: there is no such key file", b.sign))
		}
	}
	data := env.Data
	if b.lockTo != "" {
		data = os.DirFS(filepath.Dir(b.lockTo))
	}
	outputs, err := bundle.ReadOutputs(data)
	if err != nil {
		return nil, err
	}
	u, err := newUpstream(env, &b.src, &b.sel)
	if err != nil {
		return nil, err
	}
	var rows []built
	err = u.each(ctx, func(p planned) error {
		row, err := b.build(ctx, u, p, outputs)
		if err == nil {
			rows = append(rows, row)
		}
		return err
	})
	return rows, err
}

// build makes the bundle of one target, and prints each step when it is done.
func (b *buildFlags) build(ctx context.Context, u *upstream, p planned, outputs bundle.Outputs) (built, error) {
	s, name, err := b.spec(u, p)
	if err != nil {
		return built{}, err
	}
	out := u.env.Out
	if b.format != "table" {
		out = io.Discard
	}
	fmt.Fprintf(out, "Kafka %s (%s, Scala %s)\n", p.Target.Release, modeNames[p.Target.Mode], p.Target.Scala)
	if err := u.prepare(ctx, &s, &b.compiler); err != nil {
		return built{}, err
	}
	row := built{Target: name, Summary: s.Tree.Summary(), JDK: s.JDK.Version, Proof: "skipped", Untested: p.Target.Release.Status == release.Untested, With: b.src.with,
		Inputs: countInputs(s.Sources, s.Classpath, s.Scalac)}
	writeStep(out, "✓", "sources and libraries", fmt.Sprintf("%d files, %d MB", row.Inputs.Files, row.Inputs.Bytes>>20))
	writeStep(out, "✓", "patch", addedLines(row.Summary))
	if s.Foreign {
		writeStep(out, "!", "other patch", b.file+" replaces this tool's patch: brokers have observers only if it adds them")
	}
	if b.dryRun {
		_, err := fmt.Fprint(out, "\nNothing was compiled or written (--dry-run).\n")
		return row, err
	}
	s.Kept = filepath.Join(u.maven.Cache.Root(), "unpatched")
	s.Compiled = func() {
		writeStep(out, "✓", "compiled", fmt.Sprintf("javac %s, scalac %s", s.JDK.Version, s.Scala))
	}
	if b.lockTo == "" {
		s.Outputs = outputs
	}
	row.Out = filepath.Join(b.out, name)
	made, err := bundle.Make(ctx, s, row.Out)
	if err != nil {
		return row, fmt.Errorf("%s: %w", name, hinted(p.Plan, err))
	}
	row.Jars = made.Jars
	if made.Verdict != nil {
		row.Proof = made.Verdict.Level.String()
	}
	if err := writeBuilt(out, row, p.Target.Release, len(u.targets) > 1); err != nil {
		return row, err
	}
	if b.lockTo != "" && !s.Foreign && s.Theirs == nil {
		// Written after each target: an interrupted matrix keeps what it has found.
		outputs.Put(name, made.Locked)
		err = outputs.Write(b.lockTo)
	}
	return row, err
}

// spec returns what a target's bundle is made from, without artifacts and JDK, and the name of its folder.
func (b *buildFlags) spec(u *upstream, p planned) (s bundle.Spec, name string, err error) {
	s = bundle.Spec{Inputs: build.Inputs{Target: p.Target, Tree: p.Tree, Upstream: p.tree.FS, SkipUnpatched: b.noProof},
		Theirs: p.Theirs, Sources: p.tree.Jars, Tool: u.env.Version, SignKey: b.sign}
	if b.file == "" {
		s.Diff, err = diffText(u.env.Version, p.Plan)
		return s, p.name(), err
	}
	if s.Diff, err = os.ReadFile(b.file); err != nil {
		return s, "", err
	}
	if s.Tree, err = patch.ApplyDiff(p.tree.FS, s.Diff); err != nil {
		return s, "", fmt.Errorf("%s: %w", b.file, err)
	}
	s.Foreign = true
	return s, p.Target.String() + "-patch", nil
}

// hinted adds to compiler messages where the hook's own text is kept.
func hinted(p *patch.Plan, err error) error {
	var failed *build.Failed
	if !errors.As(err, &failed) {
		return err
	}
	for i, n := range failed.News {
		for _, l := range p.Located {
			if l.Hook == n.Owner && l.Path == n.Path {
				failed.News[i].Hint = l.Pos
			}
		}
	}
	return err
}
