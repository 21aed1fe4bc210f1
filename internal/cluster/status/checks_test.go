package status_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/framework/kafkatest"
)

// Clusters are described in the text format of kafkatest.Snapshot. For example:
//
//	broker 1 a        broker 1 is in rack a; "?" is an unknown rack; "-" is no rack
//	silent            the broker is registered, but does not respond
//	controllers 1 2!  the voters of the quorum; "!" marks an offline voter
//	config KEY=VALUE  sets observer.KEY
//	listed 9          broker 9 is on the observer list
//	text-file         no observer list is stored, so the brokers' observer.ids files apply
//	ends=1:9,4:8      the log ends at offset 9 on broker 1 and at 8 on broker 4; other logs are unknown
//	diverged=4:5      the log of broker 4 differs from the leader's from offset 5 on
//	offline=4         the log directory on broker 4 has failed
//
// observerctl marks its own throttle settings with a leading zero: "0:04" is its entry for partition 0 on broker 4.

const (
	brokers  = "broker 1 a\nbroker 2 b\nbroker 3 c\nbroker 4 d observer\n"
	caughtUp = "orders-0 replicas=1,2,3,4 isr=1,2,3 ends=1:9,2:9,3:9,4:9 "
	noSpare  = "orders-0 replicas=1,2,4 isr=1,2 ends=1:9,2:9,4:9 "
)

// TestChecks checks the verdict, findings and advice of status. Each case's cluster is appended to brokers.
func TestChecks(t *testing.T) {
	type kinds = []advice.Kind
	type ids = []status.ID
	tests := []struct {
		name    string
		cluster string
		ignored []string
		verdict status.Severity
		// findings lists the expected findings, except those of severity Risk.
		findings ids
		// nodes, if set, lists the nodes of the first finding.
		nodes  []int32
		advice kinds
	}{
		{name: "healthy", cluster: caughtUp, verdict: status.OK},
		{name: "no topic is visible", cluster: "", verdict: status.Unknown, findings: ids{"no-partitions"}},
		{
			name:     "an unreadable observer",
			cluster:  caughtUp + "ends=1:9",
			verdict:  status.Unknown,
			findings: ids{"replica-unreadable"},
			advice:   kinds{advice.Lag},
		},
		{
			name:     "a lagging observer",
			cluster:  caughtUp + "ends=1:9,4:2",
			verdict:  status.Degraded,
			findings: ids{"observer-behind"},
			advice:   kinds{advice.Lag},
		},
		{
			name:     "a former leader shuts down with unacknowledged records",
			cluster:  caughtUp + "isr=1,2 diverged=3:8 unacknowledged=true\n minimal",
			verdict:  status.Degraded,
			findings: ids{"replica-diverged", "under-replicated"},
		},
		{
			name:     "a failed log directory",
			cluster:  caughtUp + "ends=1:9 offline=4",
			verdict:  status.Degraded,
			findings: ids{"log-directory-failed"},
			advice:   kinds{advice.RestartBrokers},
		},
		{
			name:     "an offline broker",
			cluster:  caughtUp + "\n broker 5 e dead",
			verdict:  status.Degraded,
			findings: ids{"broker-offline"},
			advice:   kinds{advice.StartBrokers},
		},
		{
			name:     "a silent broker",
			cluster:  caughtUp + "\n broker 5 e silent",
			verdict:  status.Degraded,
			findings: ids{"broker-unresponsive"},
		},
		{
			name:     "a broker with old settings",
			cluster:  caughtUp + "\n broker 5 e outdated",
			verdict:  status.Degraded,
			findings: ids{"broker-outdated"},
		},
		{
			name:     "an offline controller",
			cluster:  caughtUp + "\n controllers 101 102 103!",
			verdict:  status.Degraded,
			findings: ids{"controller-offline"},
			nodes:    []int32{103},
			advice:   kinds{advice.StartControllers},
		},
		{
			name:     "a leftover throttle",
			cluster:  caughtUp + "throttled=0:04",
			verdict:  status.OK,
			findings: ids{"own-throttle"},
		},
		{
			name:     "a throttle is not reported as leftover during a reassignment",
			cluster:  caughtUp + "throttled=0:04 removing=3",
			verdict:  status.OK,
			findings: ids{"replicas-moving", "reassignment-stuck"},
			advice:   kinds{advice.Demote},
		},
		{name: "no spare replica", cluster: noSpare, verdict: status.OK, advice: kinds{advice.Protect}},
		{
			name:    "protect adds no spare to an ignored topic",
			cluster: noSpare,
			ignored: []string{"orders"},
			verdict: status.OK,
		},
		{
			name:     "a damaged layout",
			cluster:  noSpare + "\n config note.layout.0=v1:{",
			verdict:  status.Unknown,
			findings: ids{"note-unreadable"},
		},
		{name: "a damaged report", cluster: caughtUp + "\n config note.report.0=v1:{", verdict: status.OK},
		{
			name:     "a damaged layout",
			cluster:  caughtUp + "\n config note.layout.0=v1:{",
			verdict:  status.Unknown,
			findings: ids{"note-unreadable"},
		},
		{
			name:     "promotion=always keeps the observer in the ISR",
			cluster:  caughtUp + "isr=1,2,3,4\n config promotion=always",
			verdict:  status.OK,
			findings: ids{"observer-in-isr"},
		},
		{
			name:     "an observer has yet to leave the ISR",
			cluster:  caughtUp + "isr=1,2,3,4\n auto-promotion",
			verdict:  status.OK,
			findings: ids{"observer-in-isr"},
		},
		{
			name:     "a retired observer",
			cluster:  caughtUp + "\n listed 9",
			verdict:  status.OK,
			findings: ids{"listed-broker-absent"},
			advice:   kinds{advice.Promote},
		},
		{
			name:     "a misspelled rack in the list",
			cluster:  caughtUp + "\n orders-1 replicas=3,1,2,4 isr=3,1,2 ends=3:9,4:9\n config racks=wets",
			verdict:  status.Degraded,
			findings: ids{"listed-rack-empty"},
			advice:   kinds{advice.Promote},
		},
		{
			name:     "an observer rack is not reported as empty while a broker's rack is unknown",
			cluster:  caughtUp + "\n config racks=west\n broker 5 ? dead",
			verdict:  status.Degraded,
			findings: ids{"broker-offline", "role-unknown"},
			advice:   kinds{advice.StartBrokers},
		},
		{
			name:     "the observer has lost its rack",
			cluster:  "broker 5 -\n config racks=west\n orders-0 replicas=1,2,3,5 ends=1:9",
			verdict:  status.Degraded,
			findings: ids{"broker-without-rack", "listed-rack-empty"},
			nodes:    []int32{5},
			advice:   kinds{advice.RestartBrokers},
		},
		{
			name:    "a full replica needs no rack",
			cluster: caughtUp + "replicas=1,5,2,4 isr=1,2,5\n broker 5 -\n config racks=d",
			verdict: status.OK,
		},
		{
			name:     "the observer has a misspelled rack",
			cluster:  "broker 5 wets\n config racks=west\n orders-0 replicas=1,2,3,5 ends=1:9",
			verdict:  status.Degraded,
			findings: ids{"rack-not-listed", "unprotected", "listed-rack-empty"},
			advice:   kinds{advice.Protect, advice.Promote},
		},
		{
			name:    "racks do not matter if observers are listed by ID",
			cluster: caughtUp + "replicas=1,2,5,4 isr=1,2,5\n broker 5 -",
			verdict: status.OK,
		},
		{
			name:     "an invalid setting",
			cluster:  caughtUp + "\n config count=many",
			verdict:  status.Degraded,
			findings: ids{"setting-invalid"},
			advice:   kinds{advice.ResetInvalid},
		},
		{
			name:     "an override without a topic",
			cluster:  caughtUp + "\n config topic.audit.count=0",
			verdict:  status.OK,
			findings: ids{"override-without-topic"},
			advice:   kinds{advice.ResetTopics},
		},
		{name: "observers from a file", cluster: caughtUp + "\n text-file \n files 1:4 2:4 3:4 4:4", verdict: status.OK},
		{
			name:     "the files differ",
			cluster:  caughtUp + "\n text-file \n files 1:4 2: 3:4 4:4",
			verdict:  status.Degraded,
			findings: ids{"files-differ"},
			advice:   kinds{advice.Demote},
		},
		{
			name:     "only a controller's file can still list the observer",
			cluster:  caughtUp + "\n text-file \n files 1: 2: 3: 4:",
			verdict:  status.Degraded,
			findings: ids{"under-replicated", "follower-behind", "unprotected"},
			advice:   kinds{advice.CheckControllerFiles, advice.Lag},
		},
		{
			name:     "brokers that do not report the guard",
			cluster:  caughtUp + "\n minimal unguarded",
			verdict:  status.OK,
			findings: ids{"guard-missing"},
		},
		{
			name:    "the minimal profile",
			cluster: caughtUp + "\n text-file \n files 1:4 2:4 3:4 4:4 \n minimal",
			verdict: status.OK,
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
			assert.Equal(t, test.verdict, report.Verdict, report.Headline)
			assert.ElementsMatch(t, test.findings, report.Findings.WithoutRisks().IDs())
			assert.Equal(t, test.advice, advised)
			if test.nodes != nil {
				assert.Equal(t, test.nodes, report.Findings[0].Nodes)
			}
		})
	}
}

func TestRisksLeaveTheVerdictAlone(t *testing.T) {
	tests := []struct {
		name    string
		cluster string
		risk    status.ID
	}{
		{name: "no spare replica", cluster: noSpare, risk: "no-spare-replica"},
		{
			name:    "a lag limit with only one observer",
			cluster: caughtUp + "\n config max.lag.ms=5000",
			risk:    "max-lag-one-copy",
		},
		{name: "another tool's throttle", cluster: caughtUp + "throttled=0:4", risk: "leftover-throttle"},
		{name: "a single controller", cluster: caughtUp + "\n controllers 1", risk: "rack-loss"},
		{name: "controllers in unknown racks", cluster: caughtUp + "\n controllers 101 102 103", risk: "quorum-placement"},
		{
			name:    "one rack has the ISR",
			cluster: "broker 5 a\n orders-0 replicas=1,5,4 isr=1,5 ends=1:9,4:9",
			risk:    "no-lease",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			report := status.NewReport(kafkatest.Snapshot(t, brokers+test.cluster), status.Options{})

			assert.Equal(t, status.OK, report.Verdict, report.Headline)
			assert.Contains(t, report.Findings.IDs(), test.risk)
		})
	}
}
