package experiment

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAReplicatorIsBetterOnlyIfTheRangesDoNotOverlap(t *testing.T) {
	for _, tc := range []struct {
		observer, mirror []float64
		want             string
	}{
		{observer: []float64{1, 2, 3}, mirror: []float64{4, 5, 6}, want: viaObserver},
		{observer: []float64{4, 5, 6}, mirror: []float64{1, 2, 3}, want: viaMirror},
		{observer: []float64{0, 0, 99}, mirror: []float64{5, 5, 5}},
		{observer: []float64{7}, mirror: []float64{7}},
		{observer: []float64{7}},
	} {
		trials := map[string][]float64{viaObserver: tc.observer, viaMirror: tc.mirror}
		row := summaryRow{trials: func(via string) []float64 { return trials[via] }}
		assert.Equal(t, tc.want, row.better(), trials)
	}
}
