package scenario_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/test/evidence"
	"observer-patch/test/framework/history"
	"observer-patch/test/robustness/check"
	"observer-patch/test/robustness/scenario"
)

// Each corruption is local and leaves the rest of a passing run intact.
func TestLocalDefectsDoNotPass(t *testing.T) {
	for name, c := range map[string]struct {
		run     string
		corrupt corruption
		reason  string
	}{
		"stall after the observer's restart":   {"S3", finalStall(30_000), "longest pause of writes"},
		"stall after a corrupt ids file":       {"S7", finalStall(30_000), "longest pause of writes"},
		"stall without an ISR shrink":          {"S17", finalStall(30_000), "longest pause of writes"},
		"stall at the end of a soak":           {"S16-seed1", finalStall(30_000), "longest pause of writes"},
		"sampling stops":                       {"S16-seed1", samplingStops(40_000), "every partition was sampled"},
		"the logs show no expiry":              {"S16-seed1", dropMarks(check.SessionExpired), "no false failover"},
		"a session expires in a short pause":   {"S16-seed1", expiryInShortPause, "no false failover"},
		"the watermark falls after a recovery": {"S18", corruptions[check.HighWatermark], "within a leader epoch"},
		"patched leaders keep the observer":    {"S13", samples(allInSync), "the observer has left the ISR"},
		"election without a quorum":            {"S19", epochsGrow, "nobody is elected"},
		"a partition is never written": {"S1", drop(func(e history.Event) bool {
			return e.Op != nil && e.Op.Partition == 1 || e.Read != nil && e.Read.Partition == 1
		}), "there was enough traffic"},
		"one replica is read in place of the others": {"S1", events(func(e history.Event) {
			if e.Log != nil {
				e.Log.Broker = 1
			}
		}), "all replicas are byte-identical"},
	} {
		t.Run(name, func(t *testing.T) {
			run, err := evidence.Evaluate("../../../evidence/4.1.0-kraft/" + c.run + ".events.zst")
			require.NoError(t, err)
			require.Equal(t, scenario.Pass, run.Outcome.Verdict, run.Outcome.Reason())
			o := evaluateCorrupted(t, run, c.corrupt)
			require.Contains(t, o.Reason(), c.reason)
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
		history.Event{At: at + 300, Mark: &history.Mark{
			Name: check.SessionExpired, Value: int64(at) + 200, Text: fmt.Sprintf(check.ExpiryFormat, 3, 101),
		}})
}

func samplingStops(at float64) corruption {
	return drop(func(e history.Event) bool { return e.View != nil && e.At > at })
}

var epochsGrow = events(func(e history.Event) {
	if e.View != nil {
		e.View.Partitions[0].Epoch = int32(e.At)
	}
})
