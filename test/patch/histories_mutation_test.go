package patchtest_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Omitting a controller hook, or the model of a broker hook, must violate the invariant that the hook enforces.
func TestRandomHistoriesKillMutants(t *testing.T) {
	unmutated := newMetadataHarness(t.Context(), t, "4.1.0", "")
	unmutated.compileHistories(t.Context(), t)
	baseline, _ := unmutated.runHistories(t.Context(), t, "random", "1", "6000", "all", "")
	for _, l := range []struct{ controllerHook, brokerHook, rule string }{
		{controllerHook: "leader", rule: "OBSERVER_PREFERRED"},
		{controllerHook: "leader-unclean", rule: "OBSERVER_ELECTED"},
		{controllerHook: "elr-assignment", rule: "RECORDS_LOST"},
		{controllerHook: "reassignment", rule: "STUCK_REASSIGNMENT"},
		{controllerHook: "leader-preferred", rule: "STUCK_LEADER"},
		{brokerHook: "PROMOTION", rule: "NOT_PROMOTED"},
		{brokerHook: "PROMOTION", rule: "STUCK_WRITES"},
		{brokerHook: "SALVAGE", rule: "NOT_SAVED"},
		{brokerHook: "SALVAGE", rule: "GUARDED_RECORDS_LOST"},
		{brokerHook: "ADMISSION", rule: "OBSERVER_JOINED"},
		{brokerHook: "EVICTION", rule: "STUCK_OBSERVER"},
		{brokerHook: "LATCH", rule: "OBSERVER_CUT"},
	} {
		t.Run(l.controllerHook+l.brokerHook, func(t *testing.T) {
			require.NotContains(t, baseline, "\n"+l.rule+" in ", "violated without a mutation")
			h := unmutated
			if l.controllerHook != "" {
				h = newMetadataHarness(t.Context(), t, "4.1.0", l.controllerHook)
				h.compileHistories(t.Context(), t)
			}
			report, _ := h.runHistories(t.Context(), t, "random", "1", "6000", "all", l.brokerHook)
			t.Log(report)
			require.Contains(t, report, "\n"+l.rule+" in ")
		})
	}
}
