package patch_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/tier"
)

// This test checks that the simulator of random cluster histories can find defects. It omits one hook (a change that
// the patch makes to Kafka) at a time, and expects a violation of the invariant that the hook enforces. The simulator
// runs the real controller, but only a model of the broker.
func TestRandomHistoriesKillMutants(t *testing.T) {
	tier.Shard(t, "mutants")
	t.Parallel()
	forEachProfile(t, brokerVersion, testHistoriesKillMutants)
}

func testHistoriesKillMutants(t *testing.T, b build) {
	play := func(t *testing.T, h *harness, omittedBrokerHook string) []string {
		return h.runHistories(t, "random", "1", "6000", "all", omittedBrokerHook).Violated
	}
	unmutated := newMetadataHarness(t, b, "")
	unmutated.compileHistories(t)
	baseline := play(t, unmutated, "")
	tests := map[versions.Profile][]struct {
		name           string
		controllerHook string
		brokerHook     string
		violates       string
	}{
		versions.Minimal: {
			{name: "an observer is preferred", controllerHook: "leader", violates: "OBSERVER_PREFERRED"},
			{name: "an unclean election picks an observer", controllerHook: "leader-unclean", violates: "OBSERVER_ELECTED"},
			{name: "the ELR keeps a former replica", controllerHook: "elr-assignment", violates: "RECORDS_LOST"},
			{name: "a reassignment waits for an observer", controllerHook: "reassignment", violates: "STUCK_REASSIGNMENT"},
			{name: "an observer stays the leader", controllerHook: "leader-preferred", violates: "STUCK_LEADER"},
			{name: "no observer is promoted", brokerHook: "PROMOTION", violates: "NOT_PROMOTED"},
			{name: "writes do not resume", brokerHook: "PROMOTION", violates: "STUCK_WRITES"},
			{name: "an observer joins a healthy ISR", brokerHook: "ADMISSION", violates: "OBSERVER_JOINED"},
			{name: "an observer stays in the ISR", brokerHook: "EVICTION", violates: "STUCK_OBSERVER"},
			{name: "an observer follows a shorter log", brokerHook: "LATCH", violates: "OBSERVER_CUT"},
			{name: "an observer keeps the leadership", controllerHook: "leader", violates: "STUCK_HANDOVER"},
			{name: "an observer is demoted at once", brokerHook: "HOLD", violates: "OBSERVER_FLAPS"},
		},
		versions.Full: {
			{name: "records are not saved", brokerHook: "SALVAGE", violates: "NOT_SAVED"},
			{name: "the last copy is truncated", brokerHook: "SALVAGE", violates: "GUARDED_RECORDS_LOST"},
			{name: "a routine leader change saves records", brokerHook: "SUCCESSION", violates: "NEEDLESS_SAVE"},
			{name: "the RPO has no bound", brokerHook: "WRITE_GATE", violates: "MAX_LAG_EXCEEDED"},
			{name: "an isolated leader commits", brokerHook: "LEASE", violates: "LEASE_EXCEEDED"},
			{name: "an observer follows a shorter log", brokerHook: "LATCH", violates: "OBSERVER_CUT"},
		},
	}
	for _, test := range tests[b.profile] {
		t.Run(test.name, func(t *testing.T) {
			require.NotContains(t, baseline, test.violates, "violated without a mutation")
			h := unmutated
			if test.controllerHook != "" {
				h = newMetadataHarness(t, b, test.controllerHook)
				h.compileHistories(t)
			}
			require.Contains(t, play(t, h, test.brokerHook), test.violates)
		})
	}
}
