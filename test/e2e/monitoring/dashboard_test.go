// These tests check the Grafana dashboard: the results of its queries during the loss of a site, and its colors.

package monitoring

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/test/framework"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/tier"
)

// lostSite is a test for promtool. The cluster is healthy at minute 0, loses a site at minute 1, and has failed over at
// minute 2. The three format arguments are the queries of the panels for status, recovery and observer lag.
const lostSite = `
tests:
  - interval: 1m
    input_series:
      - {series: 'observer_patch_verdict{cluster="prod", verdict="ok"}', values: 1 0 0}
      - {series: 'observer_patch_verdict{cluster="prod", verdict="failing"}', values: 0 1 0}
      - {series: 'observer_patch_verdict{cluster="prod", verdict="degraded"}', values: 0 0 1}
      - {series: 'observer_patch_partitions{cluster="prod", state="leaderless"}', values: 0 9 0}
      - {series: 'observer_patch_recovery_open{cluster="prod"}', values: 0 0 1}
      - {series: 'observer_patch_observer_lag_seconds{cluster="prod"}', values: 7 stale}
    promql_expr_test:
      - {expr: %[1]q, eval_time: 0m, exp_samples: [{value: 0}]}
      - {expr: %[1]q, eval_time: 1m, exp_samples: [{value: 4}]}
      - {expr: %[1]q, eval_time: 2m, exp_samples: [{value: 2}]}
      - {expr: %[1]q, eval_time: 9m, exp_samples: []}
      - {expr: %[2]q, eval_time: 2m, exp_samples: [{value: 1}]}
      - {expr: %[3]q, eval_time: 0m, exp_samples: [{value: 7, labels: '{kind="lag"}'}]}
      - {expr: %[3]q, eval_time: 1h, exp_samples: [{value: 7, labels: '{kind="last known"}'}]}
`

func TestDashboardThroughTheLossOfASite(t *testing.T) {
	tier.Shard(t, "integrations")
	tier.Program(t, "promtool")
	query := map[string]string{}
	for _, panel := range readPanels(t) {
		for _, target := range panel.Targets {
			query[panel.Title] = strings.ReplaceAll(target.Expr, "$cluster", "prod")
		}
	}

	test := fmt.Sprintf(lostSite, query["Status"], query["Recovery"], query["Observer lag (RPO)"])
	framework.Exec(t, "promtool", "test", "rules", clitest.TempFile(t, "test.yaml", test))
}

// Colors must be set explicitly, because Grafana shows the first series in green even if it represents a failure.
func TestDashboardStacksStatesAndOnlyTheHealthyOneIsGreen(t *testing.T) {
	healthy := map[string][]string{
		"Partitions by availability":     {"/^(writable)$/"},
		"Partitions by protection":       {"/^(protected)$/"},
		"Observer replicas by condition": {"/^(caught_up)$/"},
	}

	green := map[string][]string{}
	for _, p := range readPanels(t) {
		defaults := p.FieldConfig.Defaults
		if defaults.Custom.Stacking.Mode != "normal" {
			continue
		}

		require.Equal(t, color{Mode: "fixed", FixedColor: "orange"}, defaults.Color, p.Title)
		for _, override := range p.FieldConfig.Overrides {
			if override.Properties[0].Value.FixedColor == "green" {
				green[p.Title] = append(green[p.Title], override.Matcher.Options)
			}
		}
	}
	require.Equal(t, healthy, green)
}

type color struct{ Mode, FixedColor string }

type fieldConfig struct {
	Defaults struct {
		Color  color
		Custom struct{ Stacking struct{ Mode string } }
	}
	Overrides []struct {
		Matcher    struct{ Options string }
		Properties []struct{ Value color }
	}
}

type panel struct {
	Type        string
	Title       string
	Targets     []struct{ Expr string }
	FieldConfig fieldConfig
}

func readPanels(t *testing.T) []panel {
	var dashboard struct{ Panels []panel }
	require.NoError(t, json.Unmarshal([]byte(readRepositoryFile(t, "monitoring/dashboard.json")), &dashboard))
	require.NotEmpty(t, dashboard.Panels)
	return dashboard.Panels
}
