package pipeline

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"

	"observer-patch/internal/errkind"
	"observer-patch/internal/patch"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/pipeline/proof"
	"observer-patch/internal/upstream/maven"
)

// VerifyWholeModules compiles all sources of the patched modules, without Gradle, and compares each class with the
// jars. This finds stale copies that scalac inlined into unpatched files. It takes minutes, and returns the number
// of classes compared.
func (b *Build) VerifyWholeModules(ctx context.Context) (classes int, err error) {
	if err := b.Run(ctx, Verify); err != nil {
		return 0, err
	}

	patched := b.Inputs
	patched.Classpath = slices.Clone(b.Classpath)
	patched.ExtraClasspath = slices.Clone(b.ExtraClasspath)
	for _, jar := range b.Jars {
		for _, list := range [][]maven.Artifact{patched.Classpath, patched.ExtraClasspath} {
			if i := slices.Index(list, b.Jar(jar.Module)); i >= 0 {
				list[i].Path = jar.Path
				list[i].SHA256 = jar.SHA256
			}
		}
	}

	for _, jar := range b.Jars {
		n, err := b.verifyWholeModule(ctx, patched, jar.Module, jar.Path)
		if err != nil {
			return 0, err
		}
		classes += n
	}
	return classes, nil
}

func (b *Build) verifyWholeModule(ctx context.Context, patched compile.Inputs, module, jar string) (int, error) {
	after, err := compile.WholeModule(ctx, patched, b.Upstream, module)
	if err != nil {
		return 0, err
	}

	_, problems, err := proof.Compare(jar, &after)
	if err != nil || len(problems) == 0 {
		return len(after.Classes), err
	}

	// Some classes differ from the jar. The cause may be that upstream used another javac, so compile the module again
	// without the patch, and report only the classes that the patch changes.
	unpatched := b.Inputs
	unpatched.Tree = patch.Tree{}
	before, err := compile.WholeModule(ctx, unpatched, b.Upstream, module)
	if err != nil {
		return 0, err
	}

	var lines []string
	for _, entry := range slices.Sorted(maps.Keys(problems)) {
		if !bytes.Equal(before.Classes[entry], after.Classes[entry]) {
			lines = append(lines, entry+" "+problems[entry])
		}
	}

	if len(lines) > 0 {
		return 0, errkind.Integrity.Errorf("module %s differs from the bundle when fully recompiled:\n%s",
			module, strings.Join(lines, "\n"))
	}
	return len(after.Classes), nil
}
