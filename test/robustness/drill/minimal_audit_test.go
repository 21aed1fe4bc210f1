// The audit of the minimal profile's drill: a replica may delete an acknowledged record only if a plan has shown that,
// and the operator has confirmed it.

package drill_test

import (
	"encoding/json"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"

	"observer-patch/test/robustness/drill"
)

// A recordCopy is one broker's copy of an acknowledged record.
type recordCopy struct {
	broker int32
	value  string
}

func (d *minimalDrill) copies() map[recordCopy]bool {
	copies := map[recordCopy]bool{}
	for _, broker := range d.spec.Minimal {
		for value := range d.recordsOn([]int32{broker}) {
			copies[recordCopy{broker, value}] = true
		}
	}
	return copies
}

// audit requires that every copy of the last audit still exists, unless it was given up.
func (d *minimalDrill) audit() {
	now := d.copies()
	for c := range d.audited {
		require.True(d.t, now[c] || d.givenUp[c], "broker %d has deleted record %s", c.broker, c.value)
	}
	d.audited = now
}

// damage runs a fault that destroys records.
func (d *minimalDrill) damage(fault func()) {
	d.audit()
	fault()
	d.audited = d.copies()
}

// runPlan runs a command, and notes the copies that its confirmed plan gives up.
func (d *minimalDrill) runPlan(args ...string) drill.Output {
	before := map[drill.Partition]map[int32][]string{}
	for _, p := range d.partitions {
		before[p] = map[int32][]string{}
		for _, broker := range d.spec.Minimal {
			for _, record := range d.Records(p.Topic, p.Index, broker) {
				before[p][broker] = append(before[p][broker], record.Value) // the index is the offset
			}
		}
	}

	out := d.run(append(args, "-o", "json")...)
	var plan struct {
		Confirmed bool
		Elections []struct {
			Topic             string
			Partition, Leader int32
			Offline           []int32
		}
		Replicas []struct {
			Topic             string
			Partition, Broker int32
			From, Until       int
		}
	}
	require.NoError(d.t, json.Unmarshal([]byte(out.Stdout), &plan), out.Stderr)
	giveUp := func(broker int32, values []string) {
		for _, value := range values {
			c := recordCopy{broker, value}
			d.givenUp[c] = d.givenUp[c] || plan.Confirmed
		}
	}
	for _, e := range plan.Elections {
		logs := before[drill.Partition{Topic: e.Topic, Index: e.Partition}]
		for _, broker := range e.Offline {
			if e.Leader >= 0 {
				giveUp(broker, lo.Without(logs[broker], logs[e.Leader]...))
			}
		}
	}
	for _, r := range plan.Replicas {
		log := before[drill.Partition{Topic: r.Topic, Index: r.Partition}][r.Broker]
		end := min(r.Until, len(log))
		giveUp(r.Broker, log[min(r.From, end):end])
	}
	return out
}
