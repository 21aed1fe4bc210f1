package recipe

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/errkind"
	"observer-patch/test/framework/savedtext"
)

const withEverySyntax = `%YAML 1.2
---
kafka: &version 4.1.0
patches:
  # - file: fix.patch
image:
  base: &base a.tgz
  platforms: &arm [linux/arm64]
  libs: *arm
  labels:
    version: *version
    text: |
      Grüße
tarball: {base: *base}
`

func TestARecipeIsReadAsItIsSaved(t *testing.T) {
	arm := []string{"linux/arm64"}
	labels := map[string]string{"version": "4.1.0", "text": "Grüße"}
	savedtext.Each(t, withEverySyntax, func(t *testing.T, file string) {
		content, err := os.ReadFile(file)
		require.NoError(t, err)
		var r Recipe
		_, err = decode(file, content, &r)

		require.NoError(t, err)
		assert.Equal(t, &Image{Base: "a.tgz", Platforms: arm, Libs: arm, Labels: labels}, r.Image)
		assert.Equal(t, "a.tgz", r.Tarball.Base)
		assert.Empty(t, r.Patches)
	})
}

func TestAliasesCannotMakeARecipeHuge(t *testing.T) {
	text := "patches: [&a {fixes: [" + strings.Repeat("x,", 2000) + "x]}" + strings.Repeat(", *a", 2000) + "]"
	d, err := decode(DefaultFile, []byte(text), &Recipe{})

	assert.Equal(t, errkind.Invalid, errkind.Of(err))
	assert.Less(t, len(d.lines), 2*maxValues)
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(withEverySyntax))
	f.Add([]byte("kafka: 4.1.0\nlibraries: {a: 1}\ngradle: false\npatches: [{file: a, fixes: [b]}]\n"))
	f.Fuzz(func(t *testing.T, content []byte) {
		for _, into := range []any{&Recipe{}, &Lock{}} {
			if _, err := decode(DefaultFile, content, into); err != nil {
				var mistake *Error
				require.ErrorAs(t, err, &mistake)
				require.Positive(t, mistake.Line)
			}
		}
	})
}
