package docs_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAlertsHaveRunbooksAndUnitTests(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		return string(text)
	}
	const installed = "/usr/share/doc/observer-patch/docs"
	require.Contains(t, read(".goreleaser.yaml"), "{src: docs, dst: "+installed+"}")
	page := read("docs/monitoring.md")
	unitTests := read("monitoring/alerts_test.yaml")
	files, err := filepath.Glob("monitoring/alerts-*.yaml")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		var parsed struct {
			Groups []struct {
				Rules []struct {
					Alert, For          string
					Labels, Annotations map[string]string
				}
			}
		}
		require.NoError(t, yaml.Unmarshal([]byte(read(file)), &parsed))
		require.Len(t, parsed.Groups, 1, file)
		require.NotEmpty(t, parsed.Groups[0].Rules, file)
		for _, r := range parsed.Groups[0].Rules {
			anchor := strings.ToLower(r.Alert)
			assert.Equal(t, "file://"+installed+"/monitoring.md#"+anchor, r.Annotations["runbook_url"])
			assert.Contains(t, anchors(page), anchor, "runbook sections")
			row := fmt.Sprintf("(#%s) | %s | %s | %s |", anchor, r.Annotations["summary"], r.Labels["severity"], r.For)
			assert.True(t, strings.Contains(page, row), "the table of alerts lacks %s", row)
			sample := fmt.Sprintf(`{alertname=%q, cluster="a", source=%q}`, r.Alert, r.Labels["source"])
			assert.True(t, strings.Contains(unitTests, sample), "no unit test expects %s", sample)
		}
	}
}
