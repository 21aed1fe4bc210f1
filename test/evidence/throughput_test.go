package evidence

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/test/bench/paired"
)

func TestThroughputVerdict(t *testing.T) {
	even, wide := paired.Ratio{Low: 0.99, High: 1.01}, paired.Ratio{Low: 0.9, High: 1.1}
	for name, test := range map[string]struct {
		control, throughput, latency paired.Ratio
		want                         TargetVerdict
	}{
		"within both targets": {even, even, even, TargetMet},
		"a noisy control":     {wide, even, even, TargetInconclusive},
		"a noisy result":      {even, even, wide, TargetInconclusive},
		"less throughput":     {wide, paired.Ratio{Low: 0.9, High: 0.97}, even, TargetMissed},
		"more latency":        {even, even, paired.Ratio{Low: 1.04, High: 1.1}, TargetMissed},
	} {
		result := ThroughputResult{Jars: "full", Throughput: test.throughput, Latency: test.latency}
		record := Throughput{Restarts: MinRestarts, Results: []ThroughputResult{
			{Jars: "stock", Throughput: test.control, Latency: test.control}, result,
		}}
		assert.Equal(t, test.want, record.Verdict(result), name)
		assert.Equal(t, test.want == TargetMissed, len(record.Problems()) > 0, name)
	}
}
