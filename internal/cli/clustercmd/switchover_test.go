package clustercmd_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
)

func withTwoRacks(t *testing.T, test func(c console)) {
	withConsole(t, "east east west west", func(c console) {
		c.SetDefault("observer.racks", "west")
		for _, topic := range []string{"orders", "payments"} {
			c.CreateTopic(topic, 1, 1, 2, 3, 4)
			c.Write(topic, 10)
		}
		test(c)
	})
}

func TestSwitchover(t *testing.T) {
	for topics, paymentsISR := range map[string][]int32{"orders": {1, 2}, "--all": {3, 4}} {
		for n, crashed := int32(1), true; crashed; n++ {
			withTwoRacks(t, func(c console) {
				there := "switchover --to west " + topics
				back := "switchover --to east " + topics
				c.runReadOnly(exit.Done, there+" --dry-run", "rack west -> rack east")
				crashed = c.crash(there, n)
				assert.Len(t, c.Write("orders", 1), 1, "writes continue")
				c.run(exit.Done, there)
				assert.ElementsMatch(t, []int32{3, 4}, c.Partition("orders", 0).ISR)
				assert.ElementsMatch(t, paymentsISR, c.Partition("payments", 0).ISR)
				c.runReadOnly(exit.Done, there, "leadership moves on 0 of")

				c.run(exit.Done, back, "undo: observer-patch "+there)
				assert.EqualValues(t, 1, c.Partition("orders", 0).Leader)
				assert.Equal(t, map[string]string{"observer.racks": "west"}, c.Defaults())
			})
		}
	}
}

func TestSwitchoverRefusals(t *testing.T) {
	for want, fault := range map[string]func(console){
		"broker 3 is stalled":         func(c console) { c.Pause(3); c.Write("orders", 5) },
		"broker 4 is offline":         func(c console) { c.FailLogDir(4, 0) },
		"broker 3 is diverged":        func(c console) { c.Kill(1, 2); c.LoseTail(5, 1, 2); c.Start(1, 2) },
		"it has no leader":            func(c console) { c.Kill(1, 2) },
		"only 2 of 3 controllers":     func(c console) { c.Kill(103) },
		"'observer-patch protect new": func(c console) { c.CreateTopic("new", 1, 1, 2, 3) },
	} {
		withTwoRacks(t, func(c console) {
			fault(c)
			c.runReadOnly(exit.Refused, "switchover --to west --all --yes", want)
		})
	}
}

func TestSwitchoverLeavesIgnoredTopics(t *testing.T) {
	const there = "switchover --to west --all --ignore-topic payments"
	for n, crashed := int32(1), true; crashed; n++ {
		withTwoRacks(t, func(c console) {
			crashed = c.crash(there, n)
			c.run(exit.Done, there)
			require.ElementsMatch(t, []int32{1, 2}, c.Partition("payments", 0).ISR)
			c.run(exit.Done, "switchover --to east --all --ignore-topic payments")
			assert.Equal(t, map[string]string{"observer.racks": "west"}, c.Defaults())
		})
	}
}
