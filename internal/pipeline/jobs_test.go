package pipeline

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestJobsFitTheCoresAndTheMemory(t *testing.T) {
	for _, test := range []struct{ cores, gib, want int }{
		{1, 64, 1}, {2, 8, 1}, {2, 16, 2}, {16, 16, 3}, {16, 128, 9}, {16, 2, 1}, {16, 0, 1},
	} {
		assert.Equal(t, test.want, jobsFor(test.cores, uint64(test.gib)<<30), "%+v", test)
	}
}
