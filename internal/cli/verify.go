package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"observer-patch/internal/build"
	"observer-patch/internal/bundle"
	"observer-patch/internal/exit"
	"observer-patch/internal/install"
	"observer-patch/internal/maven"
	"observer-patch/internal/patch"
	"observer-patch/internal/release"
	"observer-patch/internal/source"
	"observer-patch/internal/suggest"
)

// checked is one step of verify that went well.
type checked struct {
	Check  string `json:"check"`
	Result string `json:"result"`
}

type verifyFlags struct {
	src      sourceFlags
	compiler compilerFlags
	format   format
	patch    string
	home     string
	whole    bool
	sig      signatureFlags
}

func newVerifyCommand(env *Env) *cobra.Command {
	var v verifyFlags
	cmd := &cobra.Command{
		Use:   "verify DIST",
		Short: "Prove that jars differ from the release by the patch alone",
		Long: `Prove that the jars of a bundle are the release's jars plus this tool's own patch, and nothing else. To do so,
build and prove the bundle again, and compare every file.

A bundle with another patch fails. Read that patch first. Then name it: with --with-patch if it was added to this tool's
patch, and with --only-patch if it replaces this tool's patch.

With --kafka-home, also check that a Kafka installation has these jars. With --whole, compile whole modules and
compare every class. With --signer, check the signature of SHA256SUMS.`,
		Example: `  observer-patch verify dist/4.1.0-kraft
  observer-patch verify dist/4.1.0-kraft --signer release@example.org --allowed-signers signers --kafka-home /opt/kafka
  observer-patch verify dist/4.1.0-kraft-patch --only-patch theirs.diff`,
		Args: oneArgument("a bundle's folder"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return v.run(cmd.Context(), env, args[0])
		},
	}
	f := cmd.Flags()
	v.src.flags(f)
	v.src.withFlag(f)
	v.compiler.flags(f)
	v.format.flag(cmd)
	f.StringVar(&v.patch, "only-patch", "", "the unified diff that the jars should have, instead of this tool's own patch")
	f.StringVar(&v.home, "kafka-home", "", "also check that this Kafka home has the jars of the bundle")
	f.BoolVar(&v.whole, "whole", false, "compile whole modules and compare class by class (takes minutes)")
	v.sig.flags(f)
	return cmd
}

func (v *verifyFlags) run(ctx context.Context, env *Env, dir string) (err error) {
	if err := cmp.Or(v.src.onlyWith(v.patch), v.sig.complete()); err != nil {
		return err
	}
	b, err := v.sig.open(ctx, dir)
	if err != nil {
		return err
	}
	steps := []checked{}
	done := func(check, result string) { steps = append(steps, checked{check, result}) }
	if v.sig.signer != "" {
		done("signature", "signed by "+v.sig.signer)
	}
	done("files", "as listed in "+bundle.SumsFile)
	target, patch, err := v.prove(ctx, env, b, done)
	if v.format != "table" {
		_, perr := v.format.encode(env.Out, steps)
		return errors.Join(err, perr)
	}
	var out strings.Builder
	fmt.Fprintf(&out, "%s\n", dir)
	for _, s := range steps {
		writeStep(&out, "✓", s.Check, s.Result)
	}
	if err == nil {
		only := "and nothing else"
		if target.Release.Status == release.Untested {
			only = "if its sources and libraries are genuine: versions.lock does not have this release"
		}
		fmt.Fprintf(&out, "\nVerified: these are the jars of Kafka %s with %s, %s.\n", target.Release, patch, only)
		if v.home == "" {
			fmt.Fprintf(&out, "\nNext: observer-patch install %s --kafka-home /opt/kafka\n", suggest.Word(dir))
		}
	}
	_, perr := io.WriteString(env.Out, out.String())
	return errors.Join(err, perr)
}

// prove builds the bundle again and compares. It returns for which target the bundle is, and which patch it has.
func (v *verifyFlags) prove(ctx context.Context, env *Env, b *bundle.Checked, done func(check, result string)) (t release.Target, what string, err error) {
	u, err := newUpstream(env, &v.src, nil)
	if err != nil {
		return t, "", err
	}
	// The flags decide what is proven. The bundle's own provenance says only for which release it is, and has to match in
	// the end.
	external := b.Statement.Predicate.BuildDefinition.External
	if t, err = u.matrix.Target(external.Release, external.Mode, external.Scala); err != nil {
		return t, "", err
	}
	tree, err := u.releaseTree(ctx, t.Release)
	if err != nil {
		return t, "", err
	}
	s, err := v.spec(ctx, u, b, t, tree)
	if err != nil {
		return t, "", err
	}
	what = "this tool's patch"
	if v.patch != "" {
		what = "the patch in " + v.patch
	}
	if v.src.with != "" {
		what += " and the patch in " + v.src.with
	}
	done("patch", what)
	tmp, err := os.MkdirTemp("", "observer-patch-verify-")
	if err != nil {
		return t, "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(tmp)) }()
	if err := bundle.Verify(ctx, s, b, tmp); err != nil {
		if exit.Code(err) == exit.Proof && s.Tool != env.Version {
			err = fmt.Errorf("%w\nobserver-patch %s made this bundle, and this is %s. Verify it with the version that made it", err, s.Tool, env.Version)
		}
		return t, "", err
	}
	done("built again", "every file is the same")
	done("proof", onlyDiffer(v.src.with))
	if v.whole {
		n, err := bundle.Whole(ctx, s, s.Upstream, tmp)
		if err != nil {
			return t, "", err
		}
		done("whole modules", fmt.Sprintf("%d classes agree", n))
	}
	if v.home != "" {
		if err := install.CheckInstalled(v.home, b); err != nil {
			return t, "", err
		}
		done("Kafka home", v.home+" has these jars")
	}
	return s.Target, what, nil
}

// spec returns what the bundle has to be made from.
func (v *verifyFlags) spec(ctx context.Context, u *upstream, b *bundle.Checked, t release.Target, tree *source.Tree) (s bundle.Spec, err error) {
	d := b.Statement.Predicate.BuildDefinition
	s = bundle.Spec{Inputs: build.Inputs{Target: t, Upstream: tree.FS}, Foreign: d.External.Patch != "", Diff: b.Files[bundle.DiffFile], Tool: b.Statement.Tool()}
	if v.patch == "" {
		s.Tree, s.Theirs, err = v.ownPatch(u, b, s, tree)
	} else {
		s.Tree, err = namedPatch(v.patch, b, s, tree)
	}
	if err != nil {
		return s, err
	}
	v.compiler.recorded = d.Internal.JDK.Version
	if err := u.prepare(ctx, &s, &v.compiler); err != nil {
		return s, err
	}
	if t.Release.Status == release.Untested || s.Theirs != nil {
		s.Sources = tree.Jars
		return s, nil
	}
	// Verify may read the sources from elsewhere, so that these jars are not fetched.
	if slices.ContainsFunc(d.ResolvedDependencies, func(r bundle.Resource) bool { return strings.Contains(r.URI, "classifier=sources") }) {
		locked, err := u.lock.Artifacts(t.Release.String(), "source")
		if err != nil {
			return s, err
		}
		for _, a := range locked {
			s.Sources = append(s.Sources, maven.Artifact{Coordinates: a.Coordinates, SHA256: a.SHA256})
		}
	}
	return s, nil
}

// ownPatch returns this tool's patch for a bundle's target, together with that of --with-patch. A bundle that was made
// with another one is exit code 4.
func (v *verifyFlags) ownPatch(u *upstream, b *bundle.Checked, s bundle.Spec, tree *source.Tree) (patch.Tree, *patch.Theirs, error) {
	with := b.Statement.Predicate.BuildDefinition.External.With
	if with != nil && v.src.with == "" {
		return patch.Tree{}, nil, exit.With(exit.Proof, fmt.Errorf("%s also has somebody's patch, %s (SHA-256 %s). Read that patch, and then name it with --with-patch", b.Dir, with.Name, with.Digest["sha256"]))
	}
	if with == nil && v.src.with != "" {
		return patch.Tree{}, nil, exit.With(exit.Proof, fmt.Errorf("%s has only this tool's patch; leave out --with-patch", b.Dir))
	}
	if with != nil {
		v.src.withName = with.Name
	}
	p, err := v.src.plan(tree, u.catalog, s.Target)
	if err != nil {
		return patch.Tree{}, nil, err
	}
	if with != nil && p.Theirs.SHA256() != with.Digest["sha256"] {
		return patch.Tree{}, nil, exit.With(exit.Proof, fmt.Errorf("%s is not the patch that %s has: expected SHA-256 %s, found %s", v.src.with, b.Dir, with.Digest["sha256"], p.Theirs.SHA256()))
	}
	if s.Foreign {
		return patch.Tree{}, nil, exit.With(exit.Proof, fmt.Errorf("%s has somebody else's patch; read %s, and then prove that the jars have this patch and nothing else with --only-patch %[2]s", b.Dir, filepath.Join(b.Dir, bundle.DiffFile)))
	}
	text, err := diffText(s.Tool, p)
	if err != nil || !bytes.Equal(text, s.Diff) {
		err = exit.With(exit.Proof, fmt.Errorf("%s has another patch than this tool (%s); it says that observer-patch %s made it. Verify it with that version", b.Dir, u.env.Version, s.Tool))
	}
	return p.Tree, p.Theirs, err
}

// namedPatch returns the patch in a file, which has to be the bundle's.
func namedPatch(file string, b *bundle.Checked, s bundle.Spec, tree *source.Tree) (patch.Tree, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return patch.Tree{}, err
	}
	if !s.Foreign {
		return patch.Tree{}, exit.With(exit.Proof, fmt.Errorf("%s says that it has no patch of somebody else; leave out --only-patch", b.Dir))
	}
	if !bytes.Equal(text, s.Diff) {
		return patch.Tree{}, exit.With(exit.Proof, fmt.Errorf("%s differs from %s", file, filepath.Join(b.Dir, bundle.DiffFile)))
	}
	t, err := patch.ApplyDiff(tree.FS, text)
	if err != nil {
		return patch.Tree{}, fmt.Errorf("%s: %w", file, err)
	}
	return t, nil
}
