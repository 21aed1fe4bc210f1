package status_test

import (
	"cmp"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/framework/kafkatest"
)

func advisedSteps(r *status.Report, kind advice.Kind) []advice.Step {
	steps := lo.FlatMap(r.Advice, func(p advice.Procedure, _ int) []advice.Step { return p.Steps })
	return lo.Filter(steps, func(s advice.Step, _ int) bool { return s.Kind == kind })
}

func TestDefaultMinISR(t *testing.T) {
	const overridden, notStored = "min-isr-overridden", "min-isr-not-stored"
	tests := []struct {
		name string
		// These are the sources of the brokers' min.insync.replicas. dynamic is the setting of each single broker.
		static, stored, dynamic int32
		canEnableELR, ownValue  bool
		change                  string
		finding                 status.ID
		advised                 int32
	}{
		{name: "before the upgrade is finalized", static: 2, canEnableELR: true, finding: notStored, advised: 2},
		{name: "a broker's dynamic value", stored: 1, dynamic: 2, canEnableELR: true, finding: notStored, advised: 2},
		{name: "already stored", static: 2, stored: 2, canEnableELR: true},
		{name: "nothing can be lower than 1", static: 1, canEnableELR: true},
		{name: "a version without the ELR", static: 2},
		{name: "the controller's value was stored", static: 2, stored: 1, finding: overridden, advised: 2},
		{name: "a higher default", static: 1, stored: 2},
		{name: "lowered on purpose, also in the files", static: 1, stored: 1},
		{name: "a topic that an operator or a failover has lowered", static: 2, stored: 1, ownValue: true},
		{name: "an exempt topic", static: 2, stored: 1, change: "\nconfig topic.orders.count=0"},
		{name: "the higher value would stop writes", static: 2, stored: 1, change: "isr=1", finding: overridden},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := kafkatest.Snapshot(t, brokers+caughtUp+test.change)
			effective := kafka.Known(cmp.Or(test.dynamic, test.stored, test.static))
			s.CanEnableELR = test.canEnableELR
			s.Topics[0].MinISR, s.Topics[0].OwnMinISR = effective, test.ownValue
			for id, state := range s.States {
				state.MinISR, state.StaticMinISR, state.StoredMinISR = effective, test.static, test.stored
				s.States[id] = state
			}

			report := status.NewReport(s, status.Options{})

			found := lo.Intersect(report.Findings.IDs(), []status.ID{overridden, notStored})
			assert.ElementsMatch(t, lo.Without([]status.ID{test.finding}, ""), found)
			assert.Equal(t, test.finding == overridden, report.Verdict == status.Degraded, report.Headline)
			assert.Equal(t, test.advised, firstAdvised(report, advice.StoreMinISR).Targets.MinISR)
		})
	}
}

// firstAdvised returns the zero step if the report advises no step of that kind.
func firstAdvised(report *status.Report, kind advice.Kind) advice.Step {
	return append(advisedSteps(report, kind), advice.Step{})[0]
}
