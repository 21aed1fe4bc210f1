package scenario_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/test/evidence"
	"observer-patch/test/framework/history"
	"observer-patch/test/framework/tier"
	"observer-patch/test/robustness/check"
	"observer-patch/test/robustness/scenario"
)

// TestLocalDefectsDoNotPass loads the stored history of a passing run, and introduces one small defect, such as a
// partition that was never written. The modified run must no longer pass.
func TestLocalDefectsDoNotPass(t *testing.T) {
	tier.Slow(t)
	neverWritten := drop(func(e history.Event) bool {
		return e.Op != nil && e.Op.Partition == 1 || e.Read != nil && e.Read.Partition == 1
	})
	oneReplicaRead := events(func(e history.Event) {
		if e.Log != nil {
			e.Log.Broker = 1
		}
	})
	for _, tc := range []struct {
		name    string
		run     string
		corrupt corruption
		reason  string
	}{
		{
			name:    "stall after the observer's restart",
			run:     "S3",
			corrupt: finalStall(30_000),
			reason:  "longest pause of writes",
		},
		{
			name:    "stall after a corrupt ids file",
			run:     "S7",
			corrupt: finalStall(30_000),
			reason:  "longest pause of writes",
		},
		{
			name:    "stall without an ISR shrink",
			run:     "S17",
			corrupt: finalStall(30_000),
			reason:  "longest pause of writes",
		},
		{
			name:    "stall at the end of a soak",
			run:     "S16-seed1",
			corrupt: finalStall(30_000),
			reason:  "longest pause of writes",
		},
		{
			name:    "sampling stops",
			run:     "S16-seed1",
			corrupt: samplingStops(40_000),
			reason:  "every partition was sampled",
		},
		{
			name:    "the logs show no expiry",
			run:     "S16-seed1",
			corrupt: dropMarks(check.SessionExpired),
			reason:  "no false failover",
		},
		{
			name:    "a session expires in a short pause",
			run:     "S16-seed1",
			corrupt: expiryInShortPause,
			reason:  "no false failover",
		},
		{
			name:    "the watermark falls after a recovery",
			run:     "S18",
			corrupt: corruptions[check.HighWatermark],
			reason:  "within a leader epoch",
		},
		{
			name:    "patched leaders keep the observer",
			run:     "S13",
			corrupt: samples(allInSync),
			reason:  "the observer has left the ISR",
		},
		{
			name:    "election without a quorum",
			run:     "S19",
			corrupt: epochsGrow,
			reason:  "nobody is elected",
		},
		{
			name:    "a partition is never written",
			run:     "S1",
			corrupt: neverWritten,
			reason:  "there was enough traffic",
		},
		{
			name:    "one replica is read in place of the others",
			run:     "S1",
			corrupt: oneReplicaRead,
			reason:  "all replicas are byte-identical",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			run, err := evidence.Evaluate("../../../evidence/4.1.0-kraft-full/" + tc.run + ".events.zst")
			require.NoError(t, err)
			require.Equal(t, scenario.Pass, run.Outcome.Verdict, run.Outcome.Reason())
			o := evaluateCorrupted(t, run, tc.corrupt)
			require.Contains(t, o.Reason(), tc.reason)
		})
	}
}

// finalStall delays the last acknowledgment of one partition.
func finalStall(ms float64) corruption {
	return func(h history.History) history.History {
		last := len(h) - 1
		for h[last].Op == nil {
			last--
		}
		h[last].Op.End += ms
		return h
	}
}

// expiryInShortPause appends a pause of 300 ms, during which the broker's session expires.
func expiryInShortPause(h history.History) history.History {
	at := h[len(h)-1].At + 10_000
	pause := func(phase string, at float64) history.Event {
		return history.Event{At: at, Fault: &history.Fault{Name: "pause", Phase: phase, Began: at, Targets: []int32{3}}}
	}
	return append(h, pause(history.Inject, at), pause(history.Heal, at+300),
		history.Event{
			At: at + 300,
			Mark: &history.Mark{
				Name:  check.SessionExpired,
				Value: int64(at) + 200,
				Text:  fmt.Sprintf(check.ExpiryFormat, 3, 101),
			},
		})
}

func samplingStops(at float64) corruption {
	return drop(func(e history.Event) bool { return e.View != nil && e.At > at })
}

var epochsGrow = events(func(e history.Event) {
	if e.View != nil {
		e.View.Partitions[0].Epoch = int32(e.At)
	}
})
