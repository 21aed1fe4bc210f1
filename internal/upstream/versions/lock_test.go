package versions_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/upstream/versions"
)

var (
	digestA = strings.Repeat("a", 64)
	digestB = strings.Repeat("0", 64)
)

// smallLock returns a minimal versions.lock. A "use" is a named list of artifacts, in which "+NAME" includes another
// list. Each line under "artifacts" gives a SHA-256 and a size.
func smallLock() string {
	return `releases:
  3.7.1:
    commit: "1234567890123456789012345678901234567890"
    javac: 17
    scalac:
      "2.13": 2.13.12
    uses:
      classpath/2.13:
      - g:core:1
      - g:lib:2
      lab/2.13:
      - +classpath/2.13
      - g:tools:1
      source:
      - g:core:1:jar:sources
artifacts:
  g:core:1: ` + digestA + ` 10
  g:core:1:jar:sources: ` + digestB + ` 11
  g:lib:2: ` + digestA + ` 12
  g:tools:1: ` + digestB + ` 13
`
}

func TestLockArtifacts(t *testing.T) {
	l, err := versions.ReadLock([]byte(smallLock()), "versions.lock")
	require.NoError(t, err)
	require.Equal(t, "1234567890123456789012345678901234567890", l.Releases["3.7.1"].Commit)
	require.Equal(t, 17, l.Releases["3.7.1"].Javac)
	require.Equal(t, "2.13.12", l.Releases["3.7.1"].Scalac["2.13"])
	files, err := l.Artifacts("3.7.1", "lab/2.13")
	require.NoError(t, err)
	var got []string
	for _, f := range files {
		got = append(got, f.Coordinates.String())
	}
	require.Equal(t, []string{"g:core:1", "g:lib:2", "g:tools:1"}, got)
	require.Equal(t, digestB, files[2].SHA256)
	require.EqualValues(t, 13, files[2].Size)
}

func TestLockArtifactsUnknown(t *testing.T) {
	l, err := versions.ReadLock([]byte(smallLock()), "versions.lock")
	require.NoError(t, err)
	_, err = l.Artifacts("4.1.0", "source")
	require.ErrorContains(t, err, "version 4.1.0 is not in versions.lock")
	_, err = l.Artifacts("3.7.1", "scalac/2.12")
	require.ErrorContains(t, err, `no use "scalac/2.12" in versions.lock; it has classpath/2.13, lab/2.13, source`)
}

func TestLockRoundTrip(t *testing.T) {
	l, err := versions.ReadLock([]byte(smallLock()), "versions.lock")
	require.NoError(t, err)
	text := string(l.Format())
	require.True(t, strings.HasSuffix(text, smallLock()), text)
	again, err := versions.ReadLock([]byte(text), "versions.lock")
	require.NoError(t, err)
	require.Equal(t, l, again)
}

func TestReadLockErrors(t *testing.T) {
	tests := []struct {
		name string
		old  string
		new  string
		want string
	}{
		{
			name: "an unknown field",
			old:  "    javac: 17",
			new:  "    javac: 17\n    jdk: 17",
			want: "[5:5] unknown field",
		},
		{name: "no javac", old: "javac: 17", new: "javac: 0", want: "javac 0"},
		{name: "an incomplete version", old: "  3.7.1:", new: "  3.7:", want: "version 3.7: expected a version"},
		{
			name: "a commit that is not hexadecimal",
			old:  "1234567890123456",
			new:  "12345z",
			want: "40 hexadecimal digits",
		},
		{
			name: "an artifact without a digest",
			old:  "      - g:lib:2",
			new:  "      - g:lib:3",
			want: "use classpath/2.13: g:lib:3 has no digest",
		},
		{
			name: "an artifact twice in one use",
			old:  "      - g:lib:2",
			new:  "      - g:core:1",
			want: "is listed twice",
		},
		{name: "a reference to a missing use", old: "+classpath/2.13", new: "+classpath/2.12", want: "no such use"},
		{
			name: "a reference that is not the first entry",
			old:  "      - g:tools:1",
			new:  "      - +source",
			want: "expected",
		},
		{
			name: "an unknown use",
			old:  "      source:",
			new:  "      sources:",
			want: "use sources: expected source, test",
		},
		{name: "a short digest", old: digestA + " 10", new: digestA[1:] + " 10", want: "expected 64 lower-case"},
		{
			name: "an upper-case digest",
			old:  digestA + " 10",
			new:  strings.ToUpper(digestA) + " 10",
			want: "expected 64 lower-case",
		},
		{name: "no size", old: digestA + " 10", new: digestA, want: "the size in bytes"},
		{
			name: "a path as the classifier",
			old:  "g:core:1:jar:sources: ",
			new:  "g:core:1:jar:../x: ",
			want: "expected a name",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			require.Contains(t, smallLock(), test.old)
			text := strings.Replace(smallLock(), test.old, test.new, 1)
			_, err := versions.ReadLock([]byte(text), "l")
			require.ErrorContains(t, err, test.want)
			require.ErrorContains(t, err, "l:")
		})
	}
	duplicate := strings.Replace(smallLock(), "  g:tools:1: ", "  g:core:1:jar: "+digestB+" 1\n  g:tools:1: ", 1)
	_, err := versions.ReadLock([]byte(duplicate), "l")
	require.ErrorContains(t, err, "g:core:1 is listed twice")
}

func TestLockIsAppendOnly(t *testing.T) {
	l, err := versions.ReadLock([]byte(smallLock()), "versions.lock")
	require.NoError(t, err)
	core := versions.Coordinates{Group: "g", Artifact: "core", Version: "1", Extension: "jar"}
	other := versions.Coordinates{Group: "g", Artifact: "core", Version: "2", Extension: "jar"}

	require.NoError(t, l.Add(core, versions.Digest{SHA256: digestA, Size: 10}))
	err = l.Add(core, versions.Digest{SHA256: digestB, Size: 10})
	require.ErrorContains(t, err, "published files do not change")
	require.Equal(t, errkind.Integrity, errkind.Of(err))
	require.Equal(t, digestA, l.Digests[core].SHA256)
	require.NoError(t, l.Add(other, versions.Digest{SHA256: digestB, Size: 3}))

	require.NoError(t, l.Put("3.7.1", "module/2.13", []versions.Coordinates{core}))
	err = l.Put("3.7.1", "module/2.13", []versions.Coordinates{other})
	require.ErrorContains(t, err, "removed [g:core:1], added [g:core:2]")
	require.Equal(t, errkind.Integrity, errkind.Of(err))
}

func FuzzReadLock(f *testing.F) {
	f.Add([]byte(smallLock()))
	f.Add([]byte("releases: {}\nartifacts: {}\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		l, err := versions.ReadLock(text, "fuzz")
		if err != nil {
			return
		}
		again, err := versions.ReadLock(l.Format(), "again")
		require.NoError(t, err, string(l.Format()))
		require.Equal(t, string(l.Format()), string(again.Format()))
	})
}

// The long and the short form of the same coordinates are the same file.
func TestReadLockAcceptsExplicitExtension(t *testing.T) {
	text := strings.Replace(smallLock(), "g:tools:1: "+digestB, "g:tools:1:jar: "+digestB, 1)
	require.NotEqual(t, smallLock(), text)
	_, err := versions.ReadLock([]byte(text), "l")
	require.NoError(t, err)
}
