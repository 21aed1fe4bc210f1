// These tests check that the Prometheus alerts in monitoring/ are consistent, documented and covered by unit tests.

package docs_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// alertRule is a Prometheus alerting rule.
type alertRule struct {
	Alert       string
	For         string
	Labels      map[string]string
	Annotations map[string]string
}

// section returns the anchor of the alert's runbook in docs/operate/monitoring.md.
func (r alertRule) section() string { return strings.ToLower(r.Alert) }

func alertRules(t *testing.T) []alertRule {
	files, err := filepath.Glob("monitoring/alerts-*.yaml")
	require.NoError(t, err)
	var rules []alertRule
	for _, file := range files {
		var parsed struct {
			Groups []struct{ Rules []alertRule }
		}
		require.NoError(t, yaml.Unmarshal([]byte(readText(t, file)), &parsed))
		require.Len(t, parsed.Groups, 1, file)
		require.NotEmpty(t, parsed.Groups[0].Rules, file)
		rules = append(rules, parsed.Groups[0].Rules...)
	}
	require.NotEmpty(t, rules)
	return rules
}

// An alert can be defined on the metrics of both the brokers and 'observerctl watch'. Alertmanager groups alerts by
// name, so both definitions must describe the same condition.
func TestAlertsWithTheSameNameAgree(t *testing.T) {
	describe := func(r alertRule) []string { return []string{r.Annotations["summary"], r.Labels["severity"], r.For} }
	for name, rules := range lo.GroupBy(alertRules(t), alertRule.section) {
		for _, r := range rules[1:] {
			assert.Equal(t, describe(rules[0]), describe(r), name)
		}
	}
}

func TestAlertsHaveRunbooksAndUnitTests(t *testing.T) {
	const installed = "/usr/share/doc/observer-patch/docs"
	require.Contains(t, readText(t, ".goreleaser.yaml"), "{src: docs, dst: "+installed+", type: tree}")
	sections := anchors(readText(t, "docs/operate/monitoring.md"))
	unitTests := readText(t, "monitoring/alerts_test.yaml")
	for _, r := range alertRules(t) {
		assert.Equal(t, "file://"+installed+"/operate/monitoring.md#"+r.section(), r.Annotations["runbook_url"])
		assert.Contains(t, sections, r.section(), "runbook sections")
		sample := fmt.Sprintf(`{alertname=%q, cluster="a", source=%q}`, r.Alert, r.Labels["source"])
		assert.True(t, strings.Contains(unitTests, sample), "no unit test expects %s", sample)
	}
}
