package bundle

import (
	"bytes"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/internal/pipeline/compile"
	"observer-patch/internal/pipeline/proof"
	"observer-patch/test/framework/tier"
)

// buildBundle builds a bundle and returns it with its inputs.
func buildBundle(t *testing.T) (Contents, *Bundle) {
	t.Helper()
	s := newFixture(t, t.TempDir()).spec("one")
	dir := filepath.Join(t.TempDir(), "x")
	err := writeBundle(t.Context(), s, dir)
	require.NoError(t, err)
	b, err := Open(dir)
	require.NoError(t, err)
	return s, b
}

func TestBundleIsReproducible(t *testing.T) {
	s, b := buildBundle(t)
	require.NoError(t, reproduce(t, s, b))
	s.JDK.Version = "17.0.99"
	require.NoError(t, reproduce(t, s, b), "with another JDK that writes the same classes")
}

// Compare must detect any changed, missing or added file by comparing the bundle with a rebuild. Checksums are not
// enough, because an attacker can regenerate them.
func TestCompareDetectsForgedFiles(t *testing.T) {
	tier.Full(t)
	s, b := buildBundle(t)
	require.Len(t, b.Files, 11)
	genuine := b.Files
	forged := func(name string, content []byte) error {
		b.Files = map[string][]byte{name: content}
		for other, text := range genuine {
			if other != name {
				b.Files[other] = text
			}
		}
		if content == nil {
			delete(b.Files, name)
		}
		return reproduce(t, s, b)
	}
	for name, text := range genuine {
		for what, content := range map[string][]byte{
			"longer":  append(bytes.Clone(text), '\n'),
			"shorter": text[:len(text)/2],
			"missing": nil,
		} {
			err := forged(name, content)
			assert.ErrorContains(t, err, name, what)
			assert.Equal(t, errkind.Integrity, errkind.Of(err), "%s %s", name, what)
		}
	}
	assert.ErrorContains(t, forged("kafka-clients-4.1.0.jar", []byte("x")),
		"kafka-clients-4.1.0.jar does not belong to a bundle")
	assert.ErrorContains(t,
		forged(NoticeFile, bytes.Replace(genuine[NoticeFile], []byte("Upstream"), []byte("Somebody"), 1)),
		`NOTICE: line 1: expected "Upstream.", found "Somebody."`)
	assert.NoError(t, forged(SignatureFile, []byte("x")), "a signature is checked elsewhere")
}

// When a bundle is rebuilt for verification, its documents must still describe the original build and its JDK.
func TestCopyBuildEnvironment(t *testing.T) {
	c := contents()
	c.Verdict = &proof.Verdict{Toolchain: []compile.Toolchain{{Javac: "javac 17.0.99"}}}
	var claimed Statement
	d := &claimed.Predicate.BuildDefinition
	d.Internal.JDK.Version = "17.0.1"
	c.CopyBuildEnvironment(claimed)
	assert.Equal(t, "javac 17.0.1", c.Verdict.Toolchain[0].Javac)
}

func reproduce(t *testing.T, c Contents, b *Bundle) error {
	t.Helper()
	c.CopyBuildEnvironment(b.Statement)
	want, err := render(t.Context(), c)
	require.NoError(t, err)
	return Compare(want, b.Files)
}
