package status_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/framework/kafkatest"
)

func TestFailoverBelowMinISR(t *testing.T) {
	const (
		lost      = "broker 1 a dead\nbroker 2 b dead\nbroker 3 c dead\n"
		onlyFour  = "\norders-0 replicas=1,2,3,4 isr=4 ends=4:9"
		otherRack = "\nbroker 5 e"
	)
	tests := []struct {
		name    string
		cluster string
		racks   []string
	}{
		{name: "only a promoted observer is left", cluster: lost + "broker 4 d observer" + onlyFour, racks: []string{"d"}},
		{name: "another rack runs", cluster: lost + "broker 4 d observer" + otherRack + onlyFour, racks: []string{"d"}},
		{name: "the observer was promoted manually", cluster: lost + "broker 4 d" + onlyFour, racks: []string{"d"}},
		{name: "the observer has no rack", cluster: lost + "broker 4 - observer" + onlyFour},
		{name: "the observer does not respond", cluster: lost + "broker 4 d observer silent" + onlyFour},
		{
			name:    "another observer can be promoted",
			cluster: lost + "broker 4 d observer\nbroker 5 d observer" + onlyFour + ",5:9 replicas=1,2,3,4,5",
		},
		{name: "a small topic lacks one broker", cluster: lost + "broker 4 d" + otherRack + onlyFour + " replicas=1,4"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			report := status.NewReport(kafkatest.Snapshot(t, test.cluster), status.Options{})

			step := firstAdvised(report, advice.Failover)
			assert.Equal(t, advice.Targets{Racks: test.racks}, step.Targets)
			if test.racks != nil {
				assert.Equal(t, advice.StartBrokers, report.Advice[0].Steps[0].Kind, "the safest advice comes first")
				assert.Equal(t, advice.LowersMinISR, step.Forecast.Effect)
			}
		})
	}
}
