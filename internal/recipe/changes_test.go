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
		{name: "a tag has moved", edits: []string{"base", "image"}},
		{name: "another machine", edits: []string{"jars", "image", "tarball"}},
		{name: "a new version", edits: []string{"newer library", "image"}},
		{name: "an upgrade", edits: []string{"release", "commit", "checksum", "tarball"}},
		{name: "git is unreachable", edits: []string{"no commit"}},
		{name: "every field counts", edits: []string{"obsolete"}},
		{name: "a forged lock", edits: []string{"image"}, refused: "image.digest"},
		{name: "another output's cause", edits: []string{"base", "image", "tarball"}, refused: "tarball.digest"},
		{name: "a moved git tag", edits: []string{"backport", "commit"}, refused: "jars.commit"},
		{name: "a changed tarball", edits: []string{"backport", "checksum"}, refused: "inputs.tarball.sha512"},
		{name: "a changed artifact", edits: []string{"release", "forged library"}, refused: "image.artifacts." + library},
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
