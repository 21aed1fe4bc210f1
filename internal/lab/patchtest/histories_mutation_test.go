//go:build mutation

package patchtest_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestRandomHistoriesNoticeWhatIsLeftOut leaves out a hook of the controller, or what the model does for one of the
// broker's hooks. The histories have to break the rule that the hook is there for.
func TestRandomHistoriesNoticeWhatIsLeftOut(t *testing.T) {
	for _, l := range []struct{ controllerHook, brokerHook, rule string }{
		{controllerHook: "leader", rule: "OBSERVER_PREFERRED"},
		{controllerHook: "leader-unclean", rule: "OBSERVER_ELECTED"},
		{controllerHook: "elr-assignment", rule: "RECORDS_LOST"},
		{controllerHook: "reassignment", rule: "STUCK_REASSIGNMENT"},
		{controllerHook: "reassignment-cancel", rule: "OBSERVER_ELECTED"},
		{brokerHook: "ADMISSION", rule: "OBSERVER_JOINED"},
		{brokerHook: "EVICTION", rule: "STUCK_OBSERVER"},
		{brokerHook: "LATCH", rule: "OBSERVER_CUT"},
	} {
		t.Run(l.controllerHook+l.brokerHook, func(t *testing.T) {
			k := newKernel(t.Context(), t, "4.1.0", l.controllerHook)
			k.compileHistories(t.Context(), t)
			report, _ := k.playHistories(t.Context(), t, "random", "1", "6000", "all", l.brokerHook)
			t.Log(report)
			require.Contains(t, report, "\n"+l.rule+" in ")
		})
	}
}
