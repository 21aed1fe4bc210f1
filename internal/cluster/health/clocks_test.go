package health_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
)

func TestBrokerClockWarnings(t *testing.T) {
	const ms = time.Millisecond
	reported := func(ahead, roundTrip time.Duration) kafka.BrokerState {
		return kafka.BrokerState{ClockAhead: kafka.Known(ahead), RoundTrip: roundTrip}
	}
	for name, test := range map[string]struct {
		first, second kafka.BrokerState
		want          int
	}{
		"only this machine's clock is wrong": {reported(time.Hour, ms), reported(time.Hour, ms), 0},
		"a small difference":                 {reported(0, ms), reported(400*ms, ms), 0},
		"a large difference":                 {reported(0, ms), reported(-600*ms, ms), 1},
		"a slow answer looks like one":       {reported(0, ms), reported(-2000*ms, 2000*ms), 0},
		"a broker reports no time":           {reported(time.Hour, ms), kafka.BrokerState{}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := &kafka.Snapshot{
				Brokers: []kafka.Broker{{ID: 1}, {ID: 2}},
				States:  map[int32]kafka.BrokerState{1: test.first, 2: test.second},
			}
			assert.Len(t, health.BrokerClockWarnings(s), test.want)
		})
	}
}
