package operate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// copyMeter estimates the progress of a reassignment from log sizes, which each case samples once per second.
func TestCopyMeter(t *testing.T) {
	// A log returns the sizes of the leader's log and of the copy, s seconds after the start.
	type log func(s int64) (source, copied int64)
	steady := func(writeRate, copyRate int64) log {
		return func(s int64) (int64, int64) { return 1000 + writeRate*s, copyRate * s }
	}

	tests := []struct {
		name    string
		brokers []log
		seconds int64
		// The expected bytes left, bytes per second and seconds remaining. -1 means unknown.
		left, rate, remaining int64
		stuck                 []StuckCopy
	}{
		{name: "too early for a rate", brokers: []log{steady(0, 10)}, seconds: 1, left: 990, rate: -1, remaining: -1},
		{name: "an idle topic", brokers: []log{steady(0, 10)}, seconds: 10, left: 900, rate: 10, remaining: 90},
		{name: "writes delay the end", brokers: []log{steady(5, 10)}, seconds: 10, left: 950, rate: 10, remaining: 190},
		{
			name:    "the slowest broker decides",
			brokers: []log{steady(0, 10), steady(0, 1)}, seconds: 10,
			left: 1890, rate: 11, remaining: 990,
		},
		{
			name:      "a pause of one quota window is not reported as stuck",
			brokers:   []log{steady(0, 0)},
			seconds:   11,
			left:      1000,
			remaining: -1,
		},
		{
			name:    "writes exceed the throttle",
			brokers: []log{steady(30, 10)}, seconds: 20,
			left: 1400, rate: 10, remaining: -1,
			stuck: []StuckCopy{{CopyRate: 10, WriteRate: 30, Throttled: true}},
		},
		{
			name:    "a slow broker falls behind while the total shrinks",
			brokers: []log{steady(0, 10), steady(2, 1)}, seconds: 20,
			left: 1820, rate: 11, remaining: -1,
			stuck: []StuckCopy{{Broker: 1, CopyRate: 1, WriteRate: 2}},
		},
		{
			name:    "retention on the leader is not progress",
			brokers: []log{func(s int64) (int64, int64) { return 1000 + 30*(s%10), 10 * s }}, seconds: 20,
			left: 800, rate: 10, remaining: -1,
			stuck: []StuckCopy{{CopyRate: 10, WriteRate: 27, Throttled: true}},
		},
		{
			name:    "a copy stops after a good start",
			brokers: []log{func(s int64) (int64, int64) { return 1000, 10 * min(s, 50) }}, seconds: 80,
			left: 500, remaining: -1,
			stuck: []StuckCopy{{}},
		},
		{
			name:    "a finished broker is not stuck",
			brokers: []log{steady(0, 10), func(int64) (int64, int64) { return 1000, 1000 }}, seconds: 40,
			left: 600, rate: 10, remaining: 60,
		},
	}
	known := func(n int64) *int64 {
		if n < 0 {
			return nil
		}
		return &n
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			meter := copyMeter{limit: 10}
			var got Progress
			for s := range test.seconds + 1 {
				sizes := map[replicaID]copySize{}
				for i, log := range test.brokers {
					source, copied := log(s)
					id := replicaID{broker: int32(i)}
					sizes[id] = copySize{source: source, copied: copied, left: source - copied, started: true}
				}
				got = Progress{}
				meter.update(&got, time.Unix(s, 0), sizes)
			}

			assert.Equal(t, Progress{
				BytesLeft:      &test.left,
				BytesPerSecond: known(test.rate),
				SecondsLeft:    known(test.remaining),
				Stuck:          test.stuck,
			}, got)
		})
	}
}
