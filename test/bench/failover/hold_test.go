package failover_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/test/framework"
	"observer-patch/test/framework/report"
	"observer-patch/test/framework/tier"
)

// TestHoldTime measures how long clients wait while a failover rewinds 1,000 groups.
func TestHoldTime(t *testing.T) {
	tier.Benchmark(t, *measure)
	table := report.NewTable("hold: partitions", "groups", "lease expired to a write on every partition",
		"to a read from every partition", "length of the hold", "end of the repair to the reads")
	manyGroups := size{topics: 1, groups: 1000}
	for i := range *trials {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			got := failOver(t, manyGroups)
			table.Row(partitions, manyGroups.groups, got.written, got.read, got.released-got.held, got.read-got.repaired)
		})
	}
	fmt.Printf("%sThe bound from the end of the repair to the reads: 10 s.\n", table)
}

// holdTimes are the times at which a broker began to hold partitions, stopped holding groups, and stopped holding
// partitions.
type holdTimes struct{ held, repaired, released time.Duration }

// watchHold polls broker 3 until the returned function is called.
func watchHold(f framework.Fixture, now func() time.Duration) (stop func() holdTimes) {
	const partitionsKey, groupsKey = "observer.note.hold.partitions.0", "observer.note.hold.groups.0"
	req := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeBroker, ConfigNames: []string{partitionsKey, groupsKey}},
	}}

	broker := f.Broker(3)
	ctx, cancel := context.WithCancel(f.Context())
	result := make(chan holdTimes, 1)
	go func() {
		first, last := map[string]time.Duration{}, map[string]time.Duration{}
		for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
			resp, err := req.RequestWith(ctx, broker)
			if err != nil {
				continue
			}
			for _, config := range resp.Resources[0].Configs {
				if _, seen := first[config.Name]; !seen {
					first[config.Name] = now()
				}
				last[config.Name] = now()
			}
		}
		result <- holdTimes{held: first[partitionsKey], repaired: last[groupsKey], released: last[partitionsKey]}
	}()
	return func() holdTimes {
		cancel()
		return <-result
	}
}
