// This file generates the excerpts from patches/ that docs/maintain/patch.md quotes. It also checks that the page
// describes every layer (feature) of the patch, in order.

package docs_test

import (
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/patch/anchor"
	"observer-patch/test/framework/golden"
	"observer-patch/test/framework/report"
)

// layerMessage returns the commit message of a layer of the patch.
func layerMessage(t *testing.T, name string) string {
	layers, err := readCatalog(t).Layers()
	require.NoError(t, err)

	layer, found := lo.Find(layers, func(layer anchor.Layer) bool { return layer.Name == name })
	require.True(t, found, "the patch has no layer %q", name)
	return layer.Message
}

// hunkCode quotes a region of a file in patches/. The location has the form "core/Partition.scala:hw-wait".
func hunkCode(t *testing.T, location string) string {
	file, region, _ := strings.Cut(location, ":")
	code := findInPatch(t, file, `(?ms)^// region (`+regexp.QuoteMeta(region)+`: .*?)\s*^// endregion`)
	return patchCode(file, "// "+code)
}

// methodCode quotes a Java method with its comment. The location has the form "metadata/ObserverIsr.java:mayJoin".
func methodCode(t *testing.T, location string) string {
	file, method, _ := strings.Cut(location, ":")
	comment := `(?:^    (?:/\*\*| \*).*\n)*`
	signature := `^    \w[^=(\n]* ` + regexp.QuoteMeta(method) + `\(`
	body := `(?s:.*?)^    }`

	code := findInPatch(t, file, `(?m)(`+comment+signature+body+`)`)
	return patchCode(file, strings.ReplaceAll(strings.TrimSpace(code), "\n    ", "\n"))
}

// findInPatch returns the first group of a pattern that must match a file in patches/ exactly once.
func findInPatch(t *testing.T, file, pattern string) string {
	matches := regexp.MustCompile(pattern).FindAllStringSubmatch(readText(t, "patches/"+file), -1)
	require.Len(t, matches, 1, "matches of %s in patches/%s", pattern, file)
	return matches[0][1]
}

func patchCode(file, code string) string {
	language := strings.TrimPrefix(path.Ext(file), ".")
	return report.Code(language, "// patches/"+file+"\n"+code)
}

func TestTheWalkHasEveryLayerInOrder(t *testing.T) {
	layers, err := readCatalog(t).Layers()
	require.NoError(t, err)
	want := lo.Map(layers, func(layer anchor.Layer, _ int) string { return layer.Name })

	blocks := golden.BlockNames(readText(t, "docs/maintain/patch.md"))
	got := lo.FilterMap(blocks, func(block string, _ int) (string, bool) { return strings.CutPrefix(block, "layer/") })
	assert.Equal(t, want, got)
}
