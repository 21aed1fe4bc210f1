package observerpatch_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestArchitecturePageMatchesDepguard(t *testing.T) {
	config, err := os.ReadFile(".golangci.yaml")
	require.NoError(t, err)
	var parsed struct {
		Linters struct {
			Settings struct {
				Depguard struct {
					Rules map[string]struct{ Allow []string }
				}
			}
		}
	}
	require.NoError(t, yaml.Unmarshal(config, &parsed))
	rules := parsed.Linters.Settings.Depguard.Rules
	page, err := os.ReadFile("docs/internals/architecture.md")
	require.NoError(t, err)
	layers, err := os.ReadDir("internal")
	require.NoError(t, err)

	const prefix = "observer-patch/internal/"
	for _, entry := range layers {
		layer, base := entry.Name(), rules["base"].Allow
		if layer == "cli" || slices.Contains(base, prefix+layer) {
			continue
		}
		row := regexp.MustCompile("(?m)^[|] `" + layer + "` [|].*[|](.*)[|]$").FindSubmatch(page)
		require.NotNil(t, row, "the page does not list layer %s", layer)
		documented := append([]string{prefix + layer}, base...)
		for name := range strings.FieldsSeq(string(row[1])) {
			documented = append(documented, prefix+strings.Trim(name, "`"))
		}
		assert.ElementsMatch(t, documented, rules[layer].Allow, layer)
	}
}
