package pipeline

import (
	"context"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/sumdb/dirhash"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/internal/pipeline/gradle"
	"observer-patch/internal/safefs/outdir"
	"observer-patch/internal/textutil"
	"observer-patch/internal/upstream/cache"
)

// WriteBundle runs the remaining stages and writes the bundle to dir; see [bundle.Write].
func (b *Build) WriteBundle(ctx context.Context, dir, signingKey string) error {
	if err := b.Run(ctx, Bundle); err != nil {
		return err
	}
	return bundle.Write(ctx, dir, b.Files, signingKey)
}

// treeSumFile holds the digest of a source tree at the time it was written. Users edit these trees, so a tree is
// overwritten only if it still matches the digest.
const treeSumFile = ".observer-patch.sum"

// WriteTree writes a patched tree that Gradle can build to dir/source, and its diff to dir/observer-patch.diff.
// dir must pass [CheckTreeDir]. On error, dir is left unchanged.
func (b *Build) WriteTree(ctx context.Context, dir string) (err error) {
	if err := b.Run(ctx, Apply); err != nil {
		return err
	}

	if !b.Source.HasBuild && b.Classpath == nil {
		if err := b.resolveLibraries(ctx); err != nil {
			return err
		}
	}

	in := b.Inputs
	if in.Tree, err = in.Tree.WithoutHeaderCheck(b.Source.FS); err != nil {
		return err
	}

	diff, err := b.sourceDiff(in.Tree)
	if err != nil {
		return err
	}
	if b.direct != nil && !b.Source.HasBuild {
		in.Tree = treeOf(b.direct) // also build the modules that the user's patches affect indirectly
	}

	in.Tree = b.withResources(in.Tree)
	if len(b.Source.Skipped) > 0 {
		b.Log.Warn("skipped paths that are not regular files", "paths", b.Source.Skipped)
	}

	return outdir.Write(ctx, dir, requireUnmodifiedTree(dir), func(tmp string) error {
		if err := os.WriteFile(filepath.Join(tmp, bundle.DiffFile), diff, 0o644); err != nil {
			return err
		}
		if err := gradle.WriteProject(ctx, b.Source, in, filepath.Join(tmp, "source")); err != nil {
			return err
		}

		sum, err := hashTree(tmp)
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(tmp, treeSumFile), []byte(sum), 0o644)
	})
}

// SourceDiff returns the diff for users who build Kafka themselves. Unlike the diff in the bundle, it also adds
// resource files that identify the patch in the resulting jars. The Apply stage must have run.
func (b *Build) SourceDiff() ([]byte, error) { return b.sourceDiff(b.Tree) }

func (b *Build) sourceDiff(tree patch.Tree) ([]byte, error) {
	body, err := b.withResources(tree).Diff()
	return append([]byte(b.Tree.Header(b.Target, b.Tool)), body...), err
}

// withResources adds [bundle.Contents.TreeResources], unless the tree has conflicts. Jars that lack some hunks must not
// declare that they have the patch.
func (b *Build) withResources(tree patch.Tree) patch.Tree {
	if b.Conflicts() != nil {
		return tree
	}
	return tree.With(b.TreeResources())
}

// CheckTreeDir refuses a directory unless it is missing, empty, or an unmodified result of [Build.WriteTree].
func CheckTreeDir(dir string) error { return outdir.Check(dir, requireUnmodifiedTree(dir)) }

func requireUnmodifiedTree(dir string) func() error {
	return func() error {
		problem := "the directory is not empty"
		if want, err := os.ReadFile(filepath.Join(dir, treeSumFile)); err == nil {
			if got, err := hashTree(dir); err == nil && got == string(want) {
				return nil
			}
			problem = "the tree was modified after 'apply' wrote it"
		}
		return errkind.Refused.Errorf("output %s: %s; remove it or choose another with --out", dir, problem)
	}
}

func hashTree(dir string) (string, error) {
	tree := os.DirFS(dir)
	var names, special []string
	err := fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case outdir.IsTemp(d):
			return fs.SkipDir
		case d.IsDir() || name == treeSumFile:
			return nil
		case !d.Type().IsRegular():
			special = append(special, name)
		}

		names = append(names, name)
		return nil
	})
	if err != nil {
		return "", err
	}

	return dirhash.Hash1(names, func(name string) (io.ReadCloser, error) {
		if slices.Contains(special, name) {
			target, err := fs.ReadLink(tree, name)
			return io.NopCloser(strings.NewReader(target)), err
		}
		return tree.Open(name)
	})
}

// LockOutputs records the digests of the jars in file, an outputs.lock. Builds with a user's patch are not recorded.
// It returns an [errkind.Integrity] error if the file already lists different digests for the same diff and JDK.
func (b *Build) LockOutputs(file string) error {
	if b.CustomPatch || len(b.ExtraPatches) > 0 {
		return nil
	}

	outputs, err := bundle.ReadOutputs(os.DirFS(filepath.Dir(file)))
	if err != nil {
		return err
	}

	// If the same diff now produces different jars, the tool itself has changed, which affects every target. Fail instead
	// of updating this entry alone, because the other entries would be wrong without being marked as stale.
	if _, err := outputs.Check(b.Target.String(), b.Locked()); err != nil {
		return err
	}

	outputs.Put(b.Target.String(), b.Locked())
	return outputs.Write(file)
}

// GradleCommand returns the shell command that builds the jars in the tree of [Build.WriteTree].
func (b *Build) GradleCommand() string {
	cacheDir, _ := cache.Dir() // on error, the cache is not searched for Gradle
	compiler := gradle.Compiler{Tree: b.Source, CacheDir: cacheDir}
	command := textutil.ShellQuote(compiler.Launcher())
	if b.Source.HasBuild {
		command += " -PscalaVersion=" + b.Target.Scala
	}
	return command + " jar"
}
