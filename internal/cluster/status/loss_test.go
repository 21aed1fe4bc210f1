package status_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/status"
)

func TestAnExactLossStatesItsCondition(t *testing.T) {
	tests := []struct {
		name      string
		certainty state.Certainty
		want      string
	}{
		{name: "exact", certainty: state.Exactly, want: "exactly 3, unless a power loss has erased more."},
		{name: "a lower bound", certainty: state.AtLeast, want: "at least 3."},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			report := &state.Report{Incident: 1, Loss: state.Loss{Certainty: test.certainty, Records: 3}}
			assert.Equal(t, []string{"Records lost in incident 1: " + test.want}, status.DescribeLoss(report))
		})
	}
}
