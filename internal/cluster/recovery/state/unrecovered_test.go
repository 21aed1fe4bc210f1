package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/state"
)

// Each replica applies retention by itself, so one that returns later can have more of a tail.
func TestExportedOffsetsAreNoLongerUnrecovered(t *testing.T) {
	expiredUntil := func(until int64) []state.Unrecovered {
		return []state.Unrecovered{{Epoch: 1, From: 7, Until: kafka.Known(until), Reason: state.Expired}}
	}

	for from, want := range map[int64][]state.Unrecovered{7: {}, 20: expiredUntil(20), 40: expiredUntil(30)} {
		var tail export.Tail
		tail.Epoch = 1
		tail.From = from
		tail.Until = 47

		loss := state.TopicLoss{Unrecovered: expiredUntil(30)}
		loss.Update(0, nil, []export.Tail{tail}, "")
		require.Equal(t, want, loss.Unrecovered, "the export begins at %d", from)
	}
}
