package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/state"
)

func TestALossIsCountedAgain(t *testing.T) {
	tests := []struct {
		name                    string
		until, missing, present int64
		want                    int64
		mayBeMore               bool
	}{
		{name: "a replay changes nothing", until: 4, present: 3, want: 3},
		{name: "a longer copy adds its records", until: 6, missing: 5, want: 5},
		{name: "a longer copy follows a killed replay", until: 6, missing: 2, present: 3, want: 3, mayBeMore: true},
		{name: "an open transaction drops out after the replay", until: 3, present: 3, want: 3},
		{name: "a counted record was never lost", until: 2, missing: 2, want: 2},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			segments := []string{"one"}
			first := export.Tail{OffsetRange: kafka.OffsetRange{Until: 4}, Missing: 3, Uncertain: 1}
			again := export.Tail{OffsetRange: kafka.OffsetRange{Until: test.until}}
			again.Missing = test.missing
			again.Present = test.present

			var loss state.TopicLoss
			loss.Update(0, segments, []export.Tail{first}, "")
			loss.Update(0, segments, []export.Tail{again}, "")

			require.Len(t, loss.Tails, 1)
			require.Equal(t, kafka.Known(test.want), loss.Tails[0].Lost)
			require.Equal(t, test.mayBeMore, len(loss.Unrecovered) > 0)
		})
	}
}
