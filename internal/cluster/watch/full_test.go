package watch_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/recovery/diagnosis"
	"observer-patch/internal/recovery/state"
)

func TestMetricsOfARecovery(t *testing.T) {
	tests := []struct {
		name      string
		fault     func(*fixture)
		open      string
		unsettled string
	}{
		{name: "nothing was lost", fault: func(*fixture) {}, open: "0", unsettled: "0"},
		{
			name:      "the cluster stores a recovery",
			fault:     func(f *fixture) { f.SetDefault(state.QuorumRecoveredKey, "2000-01-01T00:00:00Z") },
			open:      "1",
			unsettled: "0",
		},
		{
			name: "an observer has saved records",
			fault: func(f *fixture) {
				f.Kill(1, 2, 3)
				f.LoseTail(2, 1, 2, 3)
				f.Start(1, 2, 3)
			},
			open:      "1",
			unsettled: "[1-9]",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withFixture(t, "4.1", func(f *fixture) {
				f.options.Status.Extend = diagnosis.Extend
				f.restart()
				test.fault(f)
				f.scan(0, off)
				require.Contains(f, f.metrics(), "\nobserver_patch_recovery_open "+test.open)
				require.Regexp(f, `observer_patch_unsettled_saved_bytes{broker="4"} `+test.unsettled, f.metrics())
			})
		})
	}
}

func TestProtectionWaitsForAnOpenRecovery(t *testing.T) {
	withProtection(t, func(f *fixture) {
		f.options.Status.Extend = diagnosis.Extend
		f.restart()
		f.SetDefault(state.QuorumRecoveredKey, "2000-01-01T00:00:00Z")
		f.requireBlocked("a recovery is open")
		f.requireReplicas("new", 3)
	})
}
