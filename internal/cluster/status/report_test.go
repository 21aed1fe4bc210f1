package status_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/framework/kafkatest"
)

const (
	caughtUp = "orders-0 replicas=1,2,3,4 isr=1,2,3 ends=1:9,2:9,3:9,4:9 "
	noSpare  = "orders-0 replicas=1,2,4 isr=1,2 ends=1:9,2:9,4:9 "
)

func TestVerdictCauseAndAdvice(t *testing.T) {
	type kinds = []advice.Kind
	tests := []struct {
		name    string
		cluster string
		ignored []string
		verdict status.Verdict
		// names is what the causes or the unknowns must mention. If it is empty, there are none.
		names  string
		advice kinds
	}{
		{name: "healthy", cluster: caughtUp, verdict: status.OK},
		{name: "no topic is visible", verdict: status.Unknown},
		{
			name:    "an unreadable observer",
			cluster: caughtUp + "ends=1:9",
			verdict: status.Unknown,
			names:   "observer 4",
			advice:  kinds{advice.Lag},
		},
		{
			name:    "a lagging observer",
			cluster: caughtUp + "ends=1:9,4:2",
			verdict: status.Degraded,
			names:   "7 records",
			advice:  kinds{advice.Lag},
		},
		{
			name:    "a failed log directory",
			cluster: caughtUp + "ends=1:9 offline=4",
			verdict: status.Degraded,
			names:   "orders-0",
			advice:  kinds{advice.RestartBrokers},
		},
		{
			name:    "an offline broker",
			cluster: caughtUp + "\n broker 5 e dead",
			verdict: status.Degraded,
			names:   "broker 5 (rack e)",
			advice:  kinds{advice.StartBrokers},
		},
		{name: "a silent broker", cluster: caughtUp + "\n broker 5 e silent", verdict: status.Degraded, names: "Broker 5"},
		{
			name:    "a broker with old settings",
			cluster: caughtUp + "\n broker 5 e outdated",
			verdict: status.Degraded,
			names:   "Broker 5",
		},
		{
			name:    "an offline controller",
			cluster: caughtUp + "\n controllers 101 102 103!",
			verdict: status.Degraded,
			names:   "controller 103",
			advice:  kinds{advice.StartControllers},
		},
		{
			name:    "a leftover throttle",
			cluster: caughtUp + "throttled=0:04",
			verdict: status.OK,
			advice:  kinds{advice.CancelReassignment},
		},
		{
			name:    "removing that throttle would cancel a reassignment",
			cluster: caughtUp + "throttled=0:04 removing=3",
			verdict: status.OK,
			names:   "reassignment of orders-0",
		},
		{name: "no spare replica", cluster: noSpare, verdict: status.OK, advice: kinds{advice.Protect}},
		{
			name:    "protect adds no spare to an ignored topic",
			cluster: noSpare,
			ignored: []string{"orders"},
			verdict: status.OK,
		},
		{
			name:    "nor with a damaged layout",
			cluster: noSpare + "\n config note.layout.0={",
			verdict: status.Unknown,
			names:   "layout",
		},
		{name: "a damaged report", cluster: caughtUp + "\n config note.report.0={", verdict: status.OK},
		{
			name:    "a damaged switchover",
			cluster: caughtUp + "\n config note.switchover.0={",
			verdict: status.Unknown,
			names:   "switchover",
		},
		{
			name:    "maintenance",
			cluster: caughtUp + "isr=1,2,3,4\n config promotion=always",
			verdict: status.OK,
			names:   "always",
		},
		{
			name:    "an observer has yet to leave the ISR",
			cluster: caughtUp + "isr=1,2,3,4\n auto-promotion",
			verdict: status.OK,
			names:   "Observer 4",
		},
		{
			name:    "a retired observer",
			cluster: caughtUp + "\n listed 9",
			verdict: status.OK,
			names:   "Broker 9",
			advice:  kinds{advice.Promote},
		},
		{
			name:    "a misspelled rack",
			cluster: caughtUp + "\n config racks=wets",
			verdict: status.Degraded,
			names:   "wets",
			advice:  kinds{advice.Promote},
		},
		{
			name:    "that rack may be offline",
			cluster: caughtUp + "\n config racks=west\n broker 5 ? dead",
			verdict: status.Degraded,
			names:   "role of broker 5",
			advice:  kinds{advice.StartBrokers},
		},
		{
			name:    "an invalid setting",
			cluster: caughtUp + "\n config count=many",
			verdict: status.Degraded,
			names:   "observer.count=many",
			advice:  kinds{advice.ResetInvalid},
		},
		{
			name:    "an override without a topic",
			cluster: caughtUp + "\n config topic.audit.count=0",
			verdict: status.OK,
			names:   "audit",
			advice:  kinds{advice.ResetTopics},
		},
		{
			name:    "observers from a file",
			cluster: caughtUp + "\n text-file",
			verdict: status.Unknown,
			names:   "observer.ids",
			advice:  kinds{advice.Demote},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			report := status.NewReport(kafkatest.Snapshot(t, brokers+test.cluster), status.Options{IgnoreTopics: test.ignored})

			var advised kinds
			for _, procedure := range report.Advice {
				for _, step := range procedure.Steps {
					advised = append(advised, step.Kind)
				}
			}
			findings := strings.Join(slices.Concat(report.Cause, report.Unknown), "\n")
			assert.Equal(t, test.verdict, report.Verdict, report.Headline)
			assert.Equal(t, test.advice, advised)
			assert.Contains(t, findings, test.names)
			assert.Equal(t, test.names == "", findings == "", findings)
		})
	}
}

func TestRisksLeaveTheVerdictAlone(t *testing.T) {
	tests := []struct {
		name    string
		cluster string
		names   string
	}{
		{name: "no spare replica", cluster: noSpare, names: "no spare"},
		{name: "a bound with one observer", cluster: caughtUp + "\n config max.lag.ms=5000", names: "observer.max.lag.ms"},
		{name: "another tool's throttle", cluster: caughtUp + "throttled=0:4", names: "throttle on orders"},
		{name: "a single controller", cluster: caughtUp + "\n controllers 1", names: "rack a"},
		{name: "controllers in unknown racks", cluster: caughtUp + "\n controllers 101 102 103", names: "--controller-rack"},
		{
			name:    "one rack has the ISR",
			cluster: "broker 5 a\n orders-0 replicas=1,5,4 isr=1,5 ends=1:9,4:9",
			names:   "--lease",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			report := status.NewReport(kafkatest.Snapshot(t, brokers+test.cluster), status.Options{})

			assert.Equal(t, status.OK, report.Verdict, report.Headline)
			assert.Contains(t, strings.Join(report.Risks, "\n"), test.names)
		})
	}
}
