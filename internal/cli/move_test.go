package cli_test

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/fakekafka"
)

func TestProtect(t *testing.T) {
	const protect = "protect --all --observer 4"
	for n, crashed := int32(1), true; crashed; n++ {
		withConsole(t, "a b c d a", func(c console) {
			c.CreateTopic("__consumer_offsets", 1, 2, 3, 1)
			c.CreateTopic("orders", 1, 1, 4, 3)
			c.CreateTopic("scratch", 1, 1, 2, 3)
			c.Write("orders", 10)
			c.run(0, "protect scratch --count 0", "intentionally unprotected")
			c.runReadOnly(exit.Refused, "protect --all", "needs 1 more online observer")
			c.runReadOnly(0, protect+" --dry-run", "orders-0")

			crashed = c.crash(protect, n)
			c.run(0, protect, "2 topics protected", "default.replication.factor=4")
			c.requireReplicas("__consumer_offsets", 2, 3, 1, 4)
			c.requireReplicas("orders", 1, 3, 2, 4)
			c.requireReplicas("scratch", 1, 2, 3)
			assert.Empty(t, c.TopicConfigs("orders"))
			assert.Empty(t, c.BrokerConfigs(4))
			c.runReadOnly(0, protect)
			c.runReadOnly(0, "status")

			c.run(0, "protect scratch")
			c.requireReplicas("scratch", 1, 2, 3, 4)
			assert.Equal(t, map[string]string{"observer.broker.ids": "4"}, c.Defaults())
		})
	}
}

func TestProtectSpreadsManyPartitions(t *testing.T) {
	withConsole(t, "a b c d d e", func(c console) {
		c.CreateTopic("orders", 1200, 1, 2, 3)
		c.run(0, "protect --all --rack d,e --count 2", "1,200 partitions moved")
		load := map[int32]int{}
		for p := range int32(1200) {
			for _, b := range c.Partition("orders", p).Replicas[3:] {
				load[b]++
			}
		}
		assert.Equal(t, map[int32]int{4: 600, 5: 600, 6: 1200}, load)
	})
}

func TestProtectWarnsAndVerifies(t *testing.T) {
	withConsole(t, "a b c d", func(c console) {
		c.SetDefault("observer.broker.ids", "4")
		c.CreateTopic("single", 1, 1)
		c.runReadOnly(exit.Refused, "protect --all", "Writes to single-0 fail until")
		c.run(0, "protect --all --yes")
		c.requireReplicas("single", 1, 2, 3, 4)
		c.Pause(4)
		c.Write("single", 10)
		c.runReadOnly(exit.Failed, "protect --all", "no observer keeps up with single-0")
	})
}

func TestForeignThrottlesStay(t *testing.T) {
	for _, list := range []string{"*", "0:1,0:2,0:3,0:4", "0:0"} {
		withConsole(t, "a b c d", func(c console) {
			c.SetDefault("observer.broker.ids", "4")
			c.CreateTopic("orders", 1, 1, 2, 3)
			c.Write("orders", 10)
			c.SetTopicConfig("orders", kafka.ThrottledReplicas, list)
			c.SetBrokerConfig(4, kafka.FollowerRateKey, "9000000")
			c.Pause(4)
			c.run(exit.Failed, "protect --all", "9000000 bytes/s on broker 4", "Run the same command again")
			c.Stop(3)
			c.Write("orders", 10)
			c.run(0, "reassign --cancel", "1 move cancelled", "Another tool's throttle stays on orders")
			c.requireReplicas("orders", 1, 2, 3)
			assert.Equal(t, list, c.TopicConfigs("orders")[kafka.ThrottledReplicas])
			assert.Equal(t, "9000000", c.BrokerConfigs(4)[kafka.FollowerRateKey])
		})
	}
}

func TestCancelKeepsTheRateThatAnotherTopicNeeds(t *testing.T) {
	withConsole(t, "a b c d", func(c console) {
		for _, topic := range []string{"orders", "payments"} {
			c.CreateTopic(topic, 1, 1, 2, 3)
			c.Write(topic, 10)
		}
		c.Pause(4)
		c.run(exit.Failed, "protect --all --observer 4")
		c.run(0, "reassign --cancel orders")
		assert.Empty(t, c.TopicConfigs("orders"))
		assert.Equal(t, "0:04", c.TopicConfigs("payments")[kafka.ThrottledReplicas])
		assert.Equal(t, "050000000", c.BrokerConfigs(4)[kafka.FollowerRateKey])
		c.run(0, "reassign --cancel")
		assert.Empty(t, c.BrokerConfigs(4))
	})
}

// A throttle entry does not mean that its replica is new.
func TestCancelKeepsTheOnlyCopy(t *testing.T) {
	for _, entry := range []string{"0:2", "0:02"} {
		withConsole(t, "a b", func(c console) {
			c.SetDefault("observer.broker.ids", "2")
			c.SetDefault("min.insync.replicas", "1")
			c.CreateTopic("orders", 1, 1, 2)
			c.Write("orders", 10)
			c.SetTopicConfig("orders", kafka.ThrottledReplicas, entry)
			c.Kill(1)
			c.ReplaceDisk(1)
			c.Start(1)
			c.run(0, "reassign --cancel --yes", "0 moves cancelled")
			c.runReadOnly(exit.Refused, "reassign --yes "+c.file(`{"replicas":[{"count":1}]}`)+" orders")
			assert.Len(t, c.Records("orders", 0, 2), 10)
		})
	}
}

func TestReassignFiles(t *testing.T) {
	withConsole(t, "a b c d a", func(c console) {
		c.SetDefault("observer.broker.ids", "4")
		c.CreateTopic("orders", 1, 1, 4, 5)
		placement := func(policy string) string {
			return "reassign " + c.file(`{"replicas":[{"count":3}],"observers":[{"count":1}],
				"observerPromotionPolicy":"`+policy+`"}`) + " orders"
		}
		c.runReadOnly(exit.Usage, placement("sometimes"), `observerPromotionPolicy "sometimes"`)
		c.run(0, placement("under-min-isr"), "promotion policy of orders: under-min-isr")
		c.requireReplicas("orders", 1, 2, 3, 4)
		assert.Equal(t, "under-min-isr", c.Defaults()["observer.topic.orders.promotion"])
		c.runReadOnly(0, placement("under-min-isr"))

		c.run(0, "reassign "+c.file(`{"partitions":[{"topic":"orders","replicas":[4,2,1,3]}]}`), "observers go last")
		c.requireReplicas("orders", 2, 1, 3, 4)
	})
}

func withTwoSites(t *testing.T, test func(c console)) {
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
			withTwoSites(t, func(c console) {
				there := "switchover --to west " + topics
				back := "switchover --to east " + topics
				c.runReadOnly(0, there+" --dry-run", "rack west -> rack east")
				crashed = c.crash(there, n)
				assert.Len(t, c.Write("orders", 1), 1, "writes continue")
				c.run(0, there)
				assert.ElementsMatch(t, []int32{3, 4}, c.Partition("orders", 0).ISR)
				assert.ElementsMatch(t, paymentsISR, c.Partition("payments", 0).ISR)
				c.runReadOnly(0, there, "leadership moves on 0 of")

				c.run(0, back, "undo: observer-patch "+there)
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
		withTwoSites(t, func(c console) {
			fault(c)
			c.runReadOnly(exit.Refused, "switchover --to west --all --yes", want)
		})
	}
}

func TestSwitchoverLeavesIgnoredTopics(t *testing.T) {
	const there = "switchover --to west --all --ignore-topic payments"
	for n, crashed := int32(1), true; crashed; n++ {
		withTwoSites(t, func(c console) {
			crashed = c.crash(there, n)
			c.run(0, there)
			require.ElementsMatch(t, []int32{1, 2}, c.Partition("payments", 0).ISR)
			c.run(0, "switchover --to east --all --ignore-topic payments")
			assert.Equal(t, map[string]string{"observer.racks": "west"}, c.Defaults())
		})
	}
}

func TestProtectDoesNotUndoAnotherMove(t *testing.T) {
	withConsole(t, "a b c d a", func(c console) {
		c.SetDefault("observer.broker.ids", "4")
		c.CreateTopic("orders", 1, 1, 2, 3)
		move := sync.OnceValue(func() error { return c.Reassign("orders", 0, 5, 2, 3) })
		c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			if fakekafka.Mutates(req) {
				return move()
			}
			return nil
		})
		c.run(exit.Failed, "protect --all", "orders-0 was reassigned by another client")
		c.run(0, "protect --all")
		c.requireReplicas("orders", 5, 2, 3, 4)
		assert.Empty(t, c.TopicConfigs("orders"))
	})
}

const threePlusOne = `{"replicas":[{"count":3}],"observers":[{"count":1}]}`

func TestReplaceLostObserver(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 2, oneObserver, func(c *incident) {
		c.Kill(4)
		c.run(exit.Failed, "protect --all", "observer-patch reassign")
		c.run(0, "reassign "+c.file(threePlusOne)+" orders", "may hold the last copy")
		c.replicas = []int32{1, 2, 3, 5}
		c.requireRecovered()
	})
}
