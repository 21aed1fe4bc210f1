package recipe

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
)

const library = "pkg:maven/org.a/b@1?classifier=sources"

func sampleLock() Lock {
	return Lock{
		Inputs: map[string]string{
			"kafka":             "4.1.0",
			"libraries.org.a:b": "2.20",
			"patches[0].file":   "a #b: c",
			"tarball.sha512":    "old",
		},
		Jars:    Product{Digest: "old", Commit: "old", JDK: "17"},
		Image:   Product{Digest: "old", Base: "old", Artifacts: map[string]string{library: "old"}},
		Tarball: Product{Digest: "old"},
	}
}

// The lock records the inputs and output digests of a release. Without --update, every change is an error. With
// --update, a change is still refused if it suggests tampering, such as an output that changed although its inputs did
// not.
func TestLockChangesAllowedByUpdate(t *testing.T) {
	edits := map[string]func(*Lock){
		"release":        func(l *Lock) { l.Inputs["kafka"] = "4.1.1" },
		"backport":       func(l *Lock) { l.Inputs["patches[0].file"] = "new" },
		"checksum":       func(l *Lock) { l.Inputs["tarball.sha512"] = "new" },
		"commit":         func(l *Lock) { l.Jars.Commit = "new" },
		"no commit":      func(l *Lock) { l.Jars.Commit = "" },
		"jars":           func(l *Lock) { l.Jars.Digest = "new" },
		"base":           func(l *Lock) { l.Image.Base = "new" },
		"image":          func(l *Lock) { l.Image.Digest = "new" },
		"tarball":        func(l *Lock) { l.Tarball.Digest = "new" },
		"forged library": func(l *Lock) { l.Image.Artifacts[library] = "new" },
		"newer library":  func(l *Lock) { l.Image.Artifacts["pkg:maven/org.a/b@2"] = "new" },
		"obsolete":       func(l *Lock) { l.Image.Obsolete = []string{"libraries.org.a"} },
	}
	tests := []struct {
		name  string
		edits []string
		// refused is the key whose change is an error even with --update.
		refused string
	}{
		{name: "a new base image explains a new image", edits: []string{"base", "image"}},
		{name: "new jars explain a new image and tarball", edits: []string{"jars", "image", "tarball"}},
		{name: "a newer library explains a new image", edits: []string{"newer library", "image"}},
		{
			name:  "a Kafka upgrade explains a new commit and tarball",
			edits: []string{"release", "commit", "checksum", "tarball"},
		},
		{name: "the commit may be missing if git is unreachable", edits: []string{"no commit"}},
		{name: "a change to the obsolete rules is detected", edits: []string{"obsolete"}},
		{name: "a new image without a new input is refused", edits: []string{"image"}, refused: "image.digest"},
		{
			name:    "a new base image does not explain a new tarball",
			edits:   []string{"base", "image", "tarball"},
			refused: "tarball.digest",
		},
		{
			name:    "a new commit for the same Kafka version is refused",
			edits:   []string{"backport", "commit"},
			refused: "jars.commit",
		},
		{
			name:    "a new checksum for the same base tarball is refused",
			edits:   []string{"backport", "checksum"},
			refused: "inputs.tarball.sha512",
		},
		{
			name:    "a new digest for the same library is refused",
			edits:   []string{"release", "forged library"},
			refused: "image.artifacts." + library,
		},
	}

	file := filepath.Join(t.TempDir(), "lock")
	_, err := sampleLock().write(file)
	require.NoError(t, err)
	locked, err := ReadLock(file)
	require.NoError(t, err)
	require.Equal(t, sampleLock().Inputs, locked.Inputs)

	for _, test := range tests {
		next := sampleLock()
		for _, name := range test.edits {
			edits[name](&next)
		}

		_, err := locked.compare(next, false)
		require.Equal(t, errkind.Integrity, errkind.Of(err), "without --update: %s", test.name)

		changes, err := locked.compare(next, true)
		if test.refused == "" {
			require.NoError(t, err, test.name)
			require.Len(t, changes, len(test.edits))
			continue
		}

		var refusal *Error
		require.ErrorAs(t, err, &refusal, test.name)
		require.Equal(t, test.refused, refusal.Key)
	}
}
