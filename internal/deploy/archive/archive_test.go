package archive_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/deploy/archive"
	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/bundle"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/hosttest"
	"observer-patch/test/framework/savedtext"
	"observer-patch/test/framework/tier"
)

type entry struct {
	tar.Header
	content string
}

func file(name, content string) entry {
	return entry{tar.Header{Name: name, Mode: 0o750, Uid: 1001, Size: int64(len(content))}, content}
}

func link(kind byte, name, target string) entry {
	return entry{Header: tar.Header{Typeflag: kind, Name: name, Linkname: target}}
}

func jarFile(t *testing.T, name string, contents hosttest.Contents) entry {
	t.Helper()
	to := filepath.Join(t.TempDir(), "a.jar")
	require.NoError(t, hosttest.WriteJar(to, contents, time.Unix(1600000000, 0)))
	content, err := os.ReadFile(to)
	require.NoError(t, err)
	return file(name, string(content))
}

// stockTar returns an uncompressed archive of the Kafka home k, followed by extra.
func stockTar(t *testing.T, extra ...entry) []byte {
	t.Helper()
	entries := []entry{file("k/NOTICE", "upstream's notice\n")}
	for name, contents := range hosttest.StockJars() {
		entries = append(entries, jarFile(t, "k/libs/"+name, contents))
	}
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, e := range append(entries, extra...) {
		require.NoError(t, w.WriteHeader(&e.Header))
		_, err := io.WriteString(w, e.content)
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	return out.Bytes()
}

func compress(t *testing.T, content []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	_, err := z.Write(content)
	require.NoError(t, errors.Join(err, z.Close()))
	return out.Bytes()
}

func newSpec(t *testing.T, base []byte) archive.Spec {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, hosttest.MakeBundle(dir, "1", "full", true))
	b, err := bundle.Open(dir)
	require.NoError(t, err)
	s := archive.Spec{Bundle: b, Base: filepath.Join(dir, "base.tgz"), Out: filepath.Join(t.TempDir(), "out.tgz")}
	require.NoError(t, os.WriteFile(s.Base, base, 0o644))
	return s
}

func requireRejected(t *testing.T, base []byte, kind errkind.Kind, message string) {
	t.Helper()
	s := newSpec(t, base)
	_, err := archive.Build(t.Context(), s)
	require.ErrorContains(t, err, message)
	require.Equal(t, kind, errkind.Of(err))
	written, err := os.ReadDir(filepath.Dir(s.Out))
	require.NoError(t, err)
	require.Empty(t, written)
}

func TestBuildReplacesEveryCopy(t *testing.T) {
	repackaged := hosttest.StockJars()[hosttest.Core]
	different := hosttest.StockJars()[hosttest.Core]
	repackaged["kafka/"] = ""
	different["plugin.properties"] = "x"
	s := newSpec(t, compress(t, stockTar(t,
		jarFile(t, "k/maven.jar", repackaged), jarFile(t, "k/different.jar", different),
		jarFile(t, "k/libs/plugin/copy.jar", hosttest.StockJars()[hosttest.Core]),
		link(tar.TypeLink, "k/hard", "k/libs/"+hosttest.Core),
		link(tar.TypeSymlink, "k/bin/soft", "../libs/"+hosttest.Core))))
	r, err := archive.Build(t.Context(), s)
	require.NoError(t, err)
	require.NotContains(t, r.Replaced, "k/different.jar")
	home := t.TempDir()
	out, err := exec.Command("tar", "-xpzf", s.Out, "-C", home, "--strip-components=1", "--no-same-owner").CombinedOutput()
	require.NoError(t, err, "%s", out)
	for _, name := range []string{"libs/" + hosttest.Core, "libs/plugin/copy.jar", "maven.jar", "hard", "bin/soft"} {
		content, err := os.ReadFile(filepath.Join(home, name))
		require.NoError(t, err)
		require.True(t, bytes.Equal(s.Bundle.Files[hosttest.Core], content), name)
		info, err := os.Stat(filepath.Join(home, name))
		require.NoError(t, err)
		require.EqualValues(t, 0o750, info.Mode(), name)
	}
	notice, err := os.ReadFile(filepath.Join(home, "NOTICE"))
	require.NoError(t, err)
	require.Regexp(t, `(?s)^upstream's notice\n.*MODIFIED`, string(notice))
	for _, name := range []string{"NOTICE", "LICENSE"} {
		require.Equal(t, clitest.ReadFile(t, home, name), clitest.ReadFile(t, home, "observer-patch", name))
	}
}

func TestBuildRefusesEntries(t *testing.T) {
	tier.Slow(t)
	const leaves = "points outside the archive"
	symlink := func(name, target string) entry { return link(tar.TypeSymlink, name, target) }
	tests := []struct {
		name  string
		want  string
		extra []entry
	}{
		{name: "parent path", want: `has ".." in its path`, extra: []entry{file("k/../../x", "")}},
		{name: "absolute path", want: leaves, extra: []entry{file("/x", "")}},
		{name: "absolute link", want: leaves, extra: []entry{symlink("k/x", "/etc")}},
		{name: "parent link", want: leaves, extra: []entry{symlink("k/bin/x", "../..")}},
		{name: "link chain", want: leaves, extra: []entry{symlink("k/a", "."), symlink("k/b", "a/..")}},
		{name: "hard link", want: leaves, extra: []entry{link(tar.TypeLink, "k/x", "/etc/passwd")}},
		{
			name:  "hard link to a link",
			want:  leaves,
			extra: []entry{symlink("k/a/b", ".."), link(tar.TypeLink, "k/x", "k/a/b")},
		},
		{name: "write through a link", want: "is below", extra: []entry{symlink("k/a", "libs"), file("k/a/x.jar", "")}},
		{name: "link cycle", want: "link cycle", extra: []entry{symlink("k/libs/a", ".")}},
		{name: "duplicate", want: "occurs twice", extra: []entry{file("./k/libs/"+hosttest.Core, "")}},
		{name: "device", want: "not a regular file", extra: []entry{link(tar.TypeChar, "k/x", "")}},
		{name: "second directory", want: "outside the Kafka home", extra: []entry{file("etc/x", "")}},
		{
			name:  "shadowing class",
			want:  "2 files with",
			extra: []entry{file("k/a/kafka/Kafka.class", ""), symlink("k/libs/a", "../a")},
		},
		{
			name: "native library",
			want: "fails the arm64 check",
			extra: []entry{
				jarFile(t, "k/plugins/a.jar", hosttest.Contents{"linux/aarch64/a.so": "MZ"}),
			},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			requireRejected(t, compress(t, stockTar(t, test.extra...)), errkind.Refused, test.want)
		})
	}
}

func TestBuildRejectsCorruptBase(t *testing.T) {
	plain := stockTar(t)
	whole := compress(t, plain)
	for name, base := range map[string][]byte{
		"empty":             nil,
		"not compressed":    plain,
		"half":              whole[:len(whole)/2],
		"last byte missing": whole[:len(whole)-1],
		"no end marker":     compress(t, plain[:len(plain)-1024]),
		"concatenated":      slices.Concat(whole, whole),
	} {
		t.Run(name, func(t *testing.T) { requireRejected(t, base, errkind.Integrity, "truncated") })
	}
}

func TestReadSHA512(t *testing.T) {
	digest := strings.Repeat("0123abcd", 16)
	for _, text := range []string{
		digest, digest + "  kafka.tgz\n", "SHA512 (kafka.tgz) = " + digest,
		"kafka_2.13-4.1.0.tgz:" + strings.Repeat(" 0123ABCD 0123ABCD 0123ABCD 0123ABCD\r\n      ", 4),
	} {
		got, err := archive.ReadSHA512(text)
		require.NoError(t, err)
		require.Equal(t, digest, got)
	}
	for _, text := range []string{"", "missing.sha512", digest[1:], digest + "0", digest + "\n" + digest} {
		_, err := archive.ReadSHA512(text)
		require.Equal(t, errkind.Invalid, errkind.Of(err), text)
	}

	savedtext.Each(t, digest+"  kafka.tgz\n", func(t *testing.T, file string) {
		got, err := archive.ReadSHA512(file)
		require.NoError(t, err)
		require.Equal(t, digest, got)
	})

	_, err := archive.ReadSHA512("missing.sha512")
	require.ErrorIs(t, err, os.ErrNotExist, "a mistyped path must be reported as a missing file")
}
