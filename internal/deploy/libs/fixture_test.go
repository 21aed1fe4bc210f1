package libs_test

import (
	"archive/tar"
	"cmp"
	"maps"
	"path"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/libs"
	"observer-patch/internal/deploy/tartree"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/test/framework/hosttest"
)

// A base is the image or tarball whose jars are replaced. hosttest.Library(coordinates, class, methods...) returns a
// jar with one class. A method "name" is declared by that class, and "pkg/Class.name" is a reference to a method of
// another class.

// jars maps the file names of jars to their contents.
type jars = map[string]hosttest.Contents

// entry is a file of a base, with its local copy.
type entry struct {
	tar.Header
	file string
}

func jarFile(t *testing.T, name string, contents hosttest.Contents) entry {
	file := filepath.Join(t.TempDir(), path.Base(name))
	require.NoError(t, hosttest.WriteJar(file, contents, time.Unix(1600000000, 0)))
	return entry{Header: tar.Header{Typeflag: tar.TypeReg, Name: name}, file: file}
}

func symlink(name, target string) entry {
	return entry{Header: tar.Header{Typeflag: tar.TypeSymlink, Name: name, Linkname: target}}
}

func merged(parts ...hosttest.Contents) hosttest.Contents {
	all := hosttest.Contents{}
	for _, part := range parts {
		maps.Copy(all, part)
	}
	return all
}

// newBase returns a base with an unpatched Kafka home in the directory k, and the given additional entries.
func newBase(t *testing.T, entries ...entry) libs.Base {
	for name, contents := range hosttest.StockJars() {
		entries = append(entries, jarFile(t, "k/libs/"+name, contents))
	}

	base := libs.Base{Tree: tartree.Tree{}, Files: map[string]string{}, Dirs: []string{"k/libs"}, Temp: t.TempDir()}
	for _, e := range entries {
		base.Tree[e.Name] = &e.Header
		if e.file != "" {
			base.Files[e.Name] = e.file
		}
	}
	return base
}

type planSpec struct {
	libs.Options
	base libs.Base
}

// specWithLibraries returns a spec whose base contains codec-1.jar, and app-1.jar, which depends on it.
func specWithLibraries(t *testing.T, replacements jars, extra ...entry) planSpec {
	extra = append(extra,
		jarFile(t, "k/libs/codec-1.jar", hosttest.Library("old:codec:1", "codec/Codec", "used", "unused")),
		jarFile(t, "k/libs/app-1.jar", hosttest.Library("old:app:1", "app/App", "codec/Codec.used")))

	spec := planSpec{base: newBase(t, extra...)}
	for name, contents := range replacements {
		spec.Libraries = append(spec.Libraries, libs.Library{File: jarFile(t, name, contents).file})
	}
	return spec
}

// plan plans the library replacements in spec, and checks the resulting native code for arm64 and amd64.
func plan(t *testing.T, spec planSpec) (*libs.Plan, error) {
	dir := t.TempDir()
	require.NoError(t, hosttest.MakeBundle(dir, "1", "full", true))
	patched, err := bundle.Open(dir)
	require.NoError(t, err)

	p, err := libs.NewPlan(t.Context(), spec.base, patched, spec.Options)
	if err != nil {
		return nil, err
	}

	_, err = p.Inventory()
	return p, cmp.Or(err, p.CheckARM64(), p.CheckAMD64())
}
