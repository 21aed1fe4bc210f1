package diagnosis_test

import (
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/recovery/diagnosis"
	"observer-patch/test/framework/kafkatest"
)

// Clusters are described in the text format of kafkatest.Snapshot.
const (
	brokers  = "broker 1 a\nbroker 2 b\nbroker 3 c\nbroker 4 d observer\n"
	caughtUp = "orders-0 replicas=1,2,3,4 isr=1,2,3 ends=1:9,2:9,3:9,4:9 "
)

func reportOf(t *testing.T, cluster string) *status.Report {
	return status.NewReport(kafkatest.Snapshot(t, cluster), status.Options{Extend: diagnosis.Extend})
}

func advisedSteps(r *status.Report) []advice.Step {
	return lo.FlatMap(r.Advice, func(p advice.Procedure, _ int) []advice.Step { return p.Steps })
}

func TestChecks(t *testing.T) {
	const recovered = "\ncontrollers 103\nconfig note.former-voters=3"
	tests := []struct {
		name     string
		cluster  string
		verdict  status.Severity
		findings []status.ID
		advice   []advice.Kind
	}{
		{
			name:     "a former leader shuts down with unacknowledged records",
			cluster:  caughtUp + "isr=1,2 diverged=3:8 unacknowledged=true",
			verdict:  status.Degraded,
			findings: []status.ID{"replica-diverged", "under-replicated"},
			advice:   []advice.Kind{advice.Salvage},
		},
		{
			name:     "a damaged switchover",
			cluster:  caughtUp + "\n config note.switchover.0=v1:{",
			verdict:  status.Unknown,
			findings: []status.ID{"note-unreadable"},
		},
		{
			name:     "the minimal profile gets no advice that needs the full one",
			cluster:  caughtUp + recovered + "\n minimal",
			verdict:  status.Degraded,
			findings: []status.ID{"quorum-reduced"},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			report := reportOf(t, brokers+test.cluster)

			assert.Equal(t, test.verdict, report.Verdict, report.Headline)
			assert.ElementsMatch(t, test.findings, report.Findings.WithoutRisks().IDs())
			kinds := lo.Map(advisedSteps(report), func(s advice.Step, _ int) advice.Kind { return s.Kind })
			assert.ElementsMatch(t, test.advice, kinds)
		})
	}
}

func TestFailoverBelowMinISR(t *testing.T) {
	const (
		lost      = "broker 1 a dead\nbroker 2 b dead\nbroker 3 c dead\n"
		onlyFour  = "\norders-0 replicas=1,2,3,4 isr=4 ends=4:9"
		otherRack = "\nbroker 5 e"
	)
	tests := []struct {
		name    string
		cluster string
		racks   []string
	}{
		{name: "only a promoted observer is left", cluster: lost + "broker 4 d observer" + onlyFour, racks: []string{"d"}},
		{name: "another rack runs", cluster: lost + "broker 4 d observer" + otherRack + onlyFour, racks: []string{"d"}},
		{name: "the observer was promoted manually", cluster: lost + "broker 4 d" + onlyFour, racks: []string{"d"}},
		{name: "the observer has no rack", cluster: lost + "broker 4 - observer" + onlyFour},
		{name: "the observer does not respond", cluster: lost + "broker 4 d observer silent" + onlyFour},
		{
			name:    "another observer can be promoted",
			cluster: lost + "broker 4 d observer\nbroker 5 d observer" + onlyFour + ",5:9 replicas=1,2,3,4,5",
		},
		{name: "a small topic lacks one broker", cluster: lost + "broker 4 d" + otherRack + onlyFour + " replicas=1,4"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			report := reportOf(t, test.cluster)

			step, _ := lo.Find(advisedSteps(report), func(s advice.Step) bool { return s.Kind == advice.Failover })
			assert.Equal(t, advice.Targets{Racks: test.racks}, step.Targets)
			if test.racks != nil {
				assert.Equal(t, advice.StartBrokers, report.Advice[0].Steps[0].Kind, "the safest advice comes first")
				assert.Equal(t, advice.LowersMinISR, step.Forecast.Effect)
			}
		})
	}
}

// A quorum recovery leaves one controller, and stores the former number of voters in note.former-voters. Status is
// degraded until the quorum can survive a failure again.
func TestRecoveredQuorum(t *testing.T) {
	const recovered = "\nconfig note.former-voters=3"
	tests := []struct {
		name    string
		cluster string
		want    status.Severity
	}{
		{
			name:    "degraded with one of formerly three controllers",
			cluster: "controllers 103" + recovered,
			want:    status.Degraded,
		},
		{
			name:    "degraded with two of formerly three controllers",
			cluster: "controllers 102 103" + recovered,
			want:    status.Degraded,
		},
		{
			name:    "OK with three of formerly five controllers",
			cluster: "controllers 1 2 3\nconfig note.former-voters=5",
			want:    status.OK,
		},
		{name: "OK once all three controllers are back", cluster: "controllers 101 102 103" + recovered, want: status.OK},
		{name: "OK with one controller if there was no recovery", cluster: "controllers 103", want: status.OK},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			report := reportOf(t, brokers+caughtUp+"\n"+test.cluster)
			require.Equal(t, test.want, report.Verdict, report.Headline)
			if test.want == status.Degraded {
				require.NotEmpty(t, report.Advice)
				assert.Equal(t, advice.HelpControllers, report.Advice[0].Steps[0].Kind)
			}
		})
	}
}
