package source_test

import (
	"archive/zip"
	"bytes"
	"compress/zlib"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/fstest"
	"time"

	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/storage/filesystem"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/upstream/maven"
	"observer-patch/internal/upstream/source"
)

// jar writes a synthetic sources jar.
func jar(t *testing.T, artifact string, entries ...string) maven.Artifact {
	t.Helper()
	path := filepath.Join(t.TempDir(), artifact+".jar")
	f, err := os.Create(path)
	require.NoError(t, err)
	z := zip.NewWriter(f)
	for _, name := range entries {
		w, err := z.Create(name)
		require.NoError(t, err)
		_, err = w.Write([]byte("// " + name + "\n"))
		require.NoError(t, err)
	}
	require.NoError(t, z.Close())
	require.NoError(t, f.Close())
	return maven.Artifact{
		Coordinates: maven.Coordinates{Group: "g", Artifact: artifact, Version: "1", Classifier: "sources"},
		Path:        path,
	}
}

func paths(t *testing.T, fsys fs.FS) []string {
	t.Helper()
	var out []string
	require.NoError(t, fs.WalkDir(fsys, ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			out = append(out, name)
		}
		return err
	}))
	return out
}

func TestMavenLayout(t *testing.T) {
	tree, err := source.Maven([]maven.Artifact{
		jar(t, "kafka_2.13", "kafka/a/B.scala", "kafka/a/C.java", "kafka/a/package.html", "META-INF/MANIFEST.MF"),
		jar(t, "kafka-metadata", "org/x/D.java", "org/apache/kafka/common/metadata/Generated.java"),
		jar(t, "kafka-server-common", "org/x/E.java"),
	})
	require.NoError(t, err)
	assert.Equal(t, []string{
		"core/src/main/java/kafka/a/C.java",
		"core/src/main/scala/kafka/a/B.scala",
		"metadata/src/main/java/org/x/D.java",
		"server-common/src/main/java/org/x/E.java",
	}, paths(t, tree.FS))
	assert.False(t, tree.HasBuild, "sources jars are a partial tree")
	text, err := fs.ReadFile(tree.FS, "core/src/main/scala/kafka/a/B.scala")
	require.NoError(t, err)
	assert.Equal(t, "// kafka/a/B.scala\n", string(text))
	require.NoError(t, fstest.TestFS(tree.FS, "server-common/src/main/java/org/x/E.java"))
}

func TestMavenCorruptJar(t *testing.T) {
	j := jar(t, "kafka_2.13", "A.java")
	require.NoError(t, os.Truncate(j.Path, 40))
	_, err := source.Maven([]maven.Artifact{j})
	assert.ErrorContains(t, err, j.Path)
	_, err = source.Maven([]maven.Artifact{jar(t, "kafka_2.13", "../../evil.java")})
	assert.ErrorContains(t, err, "'..' part")
	_, err = source.Maven([]maven.Artifact{jar(t, "zookeeper", "A.java")})
	assert.ErrorContains(t, err, "expected kafka_<scala> or kafka-<module>")
}

func TestDirHasBuild(t *testing.T) {
	dir := t.TempDir()
	tree, err := source.Dir(dir)
	require.NoError(t, err)
	assert.False(t, tree.HasBuild)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "settings.gradle"), nil, 0o644))
	tree, err = source.Dir(dir)
	require.NoError(t, err)
	assert.True(t, tree.HasBuild)
	require.NoError(t, os.Symlink("/etc/hosts", filepath.Join(dir, "link.java")))
	_, err = fs.ReadFile(tree.FS, "link.java")
	assert.Error(t, err, "a link out of the directory is not followed")
	_, err = source.Dir(filepath.Join(dir, "nowhere"))
	assert.ErrorContains(t, err, "expected upstream's source tree")
}

// repository creates a git repository with one tagged commit.
func repository(t *testing.T, tag string) (dir, commit string) {
	t.Helper()
	dir = t.TempDir()
	repo, err := git.PlainInit(dir, false)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "settings.gradle"), []byte("x\n"), 0o644))
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "core", "src"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "core", "src", "A.java"), []byte("a\r\n"), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "gradlew"), []byte("#!\n"), 0o755))
	require.NoError(t, os.Symlink("gradlew", filepath.Join(dir, "link")))
	tree, err := repo.Worktree()
	require.NoError(t, err)
	require.NoError(t, tree.AddGlob("."))
	hash, err := tree.Commit("c", &git.CommitOptions{
		Author: &object.Signature{Name: "t", Email: "t@invalid", When: time.Unix(1, 0)},
	})
	require.NoError(t, err)
	_, err = repo.CreateTag(tag, hash, nil)
	require.NoError(t, err)
	return dir, hash.String()
}

func TestDirDoesNotBlockOnNamedPipe(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, syscall.Mkfifo(filepath.Join(dir, "Partition.scala"), 0o644))
	tree, err := source.Dir(dir)
	require.NoError(t, err)
	_, err = fs.ReadFile(tree.FS, "Partition.scala")
	require.ErrorContains(t, err, "expected a regular file, found a named pipe")
}

func TestGitReadsTag(t *testing.T) {
	url, commit := repository(t, "9.9.9")
	spec := source.GitSpec{URL: url, Tag: "9.9.9", Cache: t.TempDir(), Commit: commit[:16]}
	tree, err := source.Git(t.Context(), spec)
	require.NoError(t, err)
	assert.Equal(t, commit, tree.Commit)
	assert.True(t, tree.HasBuild)
	assert.Equal(t, []string{"link"}, tree.Skipped, "omitted paths are reported")
	assert.Equal(t, []string{"core/src/A.java", "gradlew", "settings.gradle"}, paths(t, tree.FS))
	text, err := fs.ReadFile(tree.FS, "core/src/A.java")
	require.NoError(t, err)
	assert.Equal(t, "a\r\n", string(text), "line ends are upstream's")
	i, err := fs.Stat(tree.FS, "gradlew")
	require.NoError(t, err)
	assert.Equal(t, fs.FileMode(0o755), i.Mode())
	require.NoError(t, fstest.TestFS(tree.FS, "gradlew"))

	// The cached clone works without the remote.
	require.NoError(t, os.RemoveAll(url))
	_, err = source.Git(t.Context(), spec)
	assert.NoError(t, err)
	spec.Commit = "0123456789abcdef"
	_, err = source.Git(t.Context(), spec)
	assert.Equal(t, errkind.Integrity, errkind.Of(err), "the commit is verified on every use")
}

// Write access to the cache must not allow replacing a file, such as gradlew, under the same commit ID.
func TestGitRejectsTamperedCache(t *testing.T) {
	url, commit := repository(t, "9.9.9")
	spec := source.GitSpec{URL: url, Tag: "9.9.9", Cache: t.TempDir(), Commit: commit}
	_, err := source.Git(t.Context(), spec)
	require.NoError(t, err)

	clone, err := git.PlainOpen(clonesIn(t, spec.Cache)[0])
	require.NoError(t, err)
	objects := clone.Storer.(*filesystem.Storage).Filesystem().Root()
	packs, err := filepath.Glob(filepath.Join(objects, "objects", "pack", "*"))
	require.NoError(t, err)
	// Replace the pack files with loose objects, which are easier to forge.
	for _, p := range packs {
		require.NoError(t, os.Remove(p))
	}
	require.NoError(t, os.CopyFS(filepath.Join(objects, "objects"), os.DirFS(filepath.Join(url, ".git", "objects"))))
	gradlew := plumbing.ComputeHash(plumbing.BlobObject, []byte("#!\n")).String()
	var forged bytes.Buffer
	w := zlib.NewWriter(&forged)
	_, err = w.Write([]byte("blob 5\x00evil\n"))
	require.NoError(t, errors.Join(err, w.Close()))
	path := filepath.Join(objects, "objects", gradlew[:2], gradlew[2:])
	require.NoError(t, os.Chmod(path, 0o644))
	require.NoError(t, os.WriteFile(path, forged.Bytes(), 0o644))

	_, err = source.Git(t.Context(), spec)
	assert.ErrorContains(t, err, "was changed")
	assert.Equal(t, errkind.Integrity, errkind.Of(err))
}

// clonesIn lists the cached clones.
func clonesIn(t *testing.T, cache string) []string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(cache, "git", "*"))
	require.NoError(t, err)
	hidden, err := filepath.Glob(filepath.Join(cache, "git", ".*"))
	require.NoError(t, err)
	return append(names, hidden...)
}

func TestCloneFromDetachedHead(t *testing.T) {
	url, commit := repository(t, "9.9.9")
	repo, err := git.PlainOpen(url)
	require.NoError(t, err)
	require.NoError(t, repo.DeleteTag("9.9.9"))
	_, err = repo.CreateTag("9.9.9", plumbing.NewHash(commit), &git.CreateTagOptions{
		Message: "m",
		Tagger:  &object.Signature{Name: "t", Email: "t@invalid"},
	})
	require.NoError(t, err)
	require.NoError(t, repo.Storer.SetReference(plumbing.NewHashReference(plumbing.HEAD, plumbing.NewHash(commit))))
	require.NoError(t, repo.Storer.RemoveReference(plumbing.Master))
	_, err = source.Git(t.Context(), source.GitSpec{URL: url, Tag: "9.9.9", Cache: t.TempDir()})
	require.NoError(t, err)
}

func TestFailedCloneLeavesCacheEmpty(t *testing.T) {
	url, _ := repository(t, "9.9.9")
	cache := t.TempDir()
	_, err := source.Git(t.Context(), source.GitSpec{URL: url, Tag: "9.9.8", Cache: cache})
	assert.ErrorContains(t, err, "clone tag 9.9.8 of "+url+": not found in the repository")
	_, err = source.Git(t.Context(), source.GitSpec{URL: filepath.Join(url, "none"), Tag: "9.9.9", Cache: cache})
	assert.ErrorContains(t, err, "clone tag 9.9.9")
	_, err = source.Git(t.Context(), source.GitSpec{URL: "https://git.invalid/kafka.git", Tag: "9.9.9", Cache: cache})
	assert.ErrorContains(t, err, "cannot resolve git.invalid")
	_, err = source.Git(t.Context(), source.GitSpec{URL: url, Tag: "9.9.9", Cache: cache, Offline: true})
	assert.ErrorContains(t, err, "--offline prevents")
	assert.Empty(t, clonesIn(t, cache))
}

// canceling cancels a context on the first progress message.
type canceling struct{ cancel context.CancelFunc }

func (c canceling) Write(p []byte) (int, error) {
	c.cancel()
	return len(p), nil
}

func TestCanceledCloneLeavesCacheEmpty(t *testing.T) {
	origin, _ := repository(t, "9.9.9")
	url := serve(t, origin)
	cache := t.TempDir()
	ctx, cancel := context.WithCancel(t.Context())
	_, err := source.Git(ctx, source.GitSpec{URL: url, Tag: "9.9.9", Cache: cache, Progress: canceling{cancel}})
	require.ErrorIs(t, ctx.Err(), context.Canceled, "the clone had begun")
	require.Error(t, err)
	assert.Empty(t, clonesIn(t, cache))
}

func TestCredentialsAreRedacted(t *testing.T) {
	for _, address := range []string{
		"https://me:secret@host.invalid/x.git", "https://secret@host.invalid/x.git",
		"http://host.invalid/x.git?access_token=secret", "ssh://me:secret@host.invalid/x.git",
	} {
		for _, offline := range []bool{true, false} {
			_, err := source.Git(t.Context(), source.GitSpec{
				URL:     address,
				Tag:     "1",
				Cache:   t.TempDir(),
				Offline: offline,
			})
			require.Error(t, err)
			assert.NotContains(t, err.Error(), "secret")
			assert.Contains(t, err.Error(), "host.invalid")
		}
		_, err := source.ListRefs(t.Context(), address)
		require.Error(t, err)
		assert.NotContains(t, err.Error(), "secret")
	}
	assert.Equal(t, "git@host.invalid:x.git", source.Redacted("git@host.invalid:x.git"))
	assert.Equal(t, "ssh://git@host.invalid/x.git", source.Redacted("ssh://git@host.invalid/x.git"))
	assert.Equal(t, "/a path/x.git", source.Redacted("/a path/x.git"))
}
