package observerctl_test

import (
	"sync"
	"testing"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/tier"
)

// [withIncident] simulates brokers 1 to 5 in racks a to e, of which 4 and 5 are observers. Its arguments include the
// partition count and the replicas of the topic orders. [withConsole] simulates one broker for each rack name in its
// argument, numbered from 1. c.run(code, line, texts...) runs observerctl, and requires that exit code and those texts
// in the output. crash(line, n) kills a command before its nth change to the cluster.

// An observer that has become the only online replica does not count as protection for its partition.
func TestLastCopyIsNotProtected(t *testing.T) {
	onEachCluster(t, oneObserver, func(c *incident) {
		c.Kill(1, 2, 3)
		c.run(exit.Done, "failover --elect-only --fenced")
		c.run(exit.Failed, "protect --all")
		c.run(exit.Failed, "status", "Protection    0 of 2")
	})
}

// protect adds an observer to each topic, and a second run finishes an interrupted run. In its output, "3+1" means
// three full replicas and one observer.
func TestProtect(t *testing.T) {
	const protect = "protect --all --observer 4"
	for n, crashed := int32(1), true; crashed; n++ {
		withConsole(t, "a b c d a", func(c console) {
			c.CreateTopic("__consumer_offsets", 1, []int32{2, 3, 1})
			c.CreateTopic("orders", 1, []int32{1, 4, 3})
			c.CreateTopic("scratch", 1, []int32{1, 2, 3})
			c.Write("orders", 10)
			c.run(exit.Done, "protect scratch --count 0", "intentionally unprotected")
			c.runReadOnly(exit.Refused, "protect --all", "needs 1 more online observer")
			c.runReadOnly(exit.Done, protect+" --dry-run", "orders-0")

			crashed = c.crash(protect, n)
			c.run(exit.Done, protect, "2 topics protected", "layout: 3+1 for 2 topics")
			c.requireReplicas("__consumer_offsets", 2, 3, 1, 4)
			c.requireReplicas("orders", 1, 3, 2, 4)
			c.requireReplicas("scratch", 1, 2, 3)
			assert.Empty(t, c.TopicConfigs("orders"))
			assert.Empty(t, c.BrokerConfigs(4))
			c.runReadOnly(exit.Done, protect)
			c.runReadOnly(exit.Done, "status")

			c.run(exit.Done, "protect scratch")
			c.requireReplicas("scratch", 1, 2, 3, 4)
			assert.Equal(t, map[string]string{"observer.broker.ids": "4"}, c.settings())
		})
	}
}

func TestPlanDoesNotShowAnUnknownSizeAsZero(t *testing.T) {
	withConsole(t, "a b c d", func(c console) {
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		c.Write("orders", 10)
		c.interceptSizes(func() error { return kerr.KafkaStorageError })
		assert.NotContains(t, c.run(exit.Done, "protect --all --observer 4 --dry-run", "orders-0"), "0 B")
	})
}

func TestStatusDoesNotOfferAnotherLayoutForAPromotion(t *testing.T) {
	withConsole(t, "a b c d", func(c console) {
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		c.run(exit.Done, "protect --all --observer 4")
		c.run(exit.Done, "promote 4")
		assert.NotContains(t, c.run(exit.Failed, "status", "observerctl demote 4"), "protect --replicas")
	})
}

func TestProtectSpreadsManyPartitions(t *testing.T) {
	tier.Slow(t)
	withConsole(t, "a b c d d e", func(c console) {
		c.CreateTopic("orders", 1200, []int32{1, 2, 3})
		c.run(exit.Done, "protect --all --rack d,e --count 2", "1,200 partitions moved")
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
		c.CreateTopic("single", 1, []int32{1})
		c.decline("protect --all", "Writes to single-0 fail until")
		c.run(exit.Done, "protect --all --yes")
		c.requireReplicas("single", 1, 2, 3, 4)
		c.Pause(4)
		c.Write("single", 10)
		c.runReadOnly(exit.Failed, "protect --all", "no observer keeps up with single-0")
	})
}

func TestProtectDoesNotUndoAnotherMove(t *testing.T) {
	withConsole(t, "a b c d a", func(c console) {
		c.SetDefault("observer.broker.ids", "4")
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		move := sync.OnceValue(func() error { return c.Reassign("orders", 0, 5, 2, 3) })
		c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			if fakekafka.Mutates(req) {
				return move()
			}
			return nil
		})
		c.run(exit.Failed, "protect --all", "orders-0 was reassigned by another client")
		c.run(exit.Done, "protect --all")
		c.requireReplicas("orders", 5, 2, 3, 4)
		assert.Empty(t, c.TopicConfigs("orders"))
	})
}

// Kafka reports no ongoing reassignment while a new observer copies the log. A second run of protect must still wait
// for that copy, and then remove the throttle.
func TestProtectResumesTheCopyOfAnObserver(t *testing.T) {
	for _, line := range []string{"protect --all", "protect --all --throttle 0"} {
		withIncident(t, fakekafka.Spec{}, 1, []int32{1, 2, 3}, func(c *incident) {
			c.Pause(4)
			c.run(exit.Failed, line, "not catching up")
			assert.Empty(t, c.Partition("orders", 0).Adding)
			throttle := c.TopicConfigs("orders")
			assert.Equal(t, []operate.StuckCopy{{Broker: 4}}, c.advised(exit.Failed, line).Progress.Stuck)
			assert.Equal(t, throttle, c.TopicConfigs("orders"))

			time.AfterFunc(time.Minute, func() { c.Resume(4) })
			c.run(exit.Done, line, "1 partition moved")
			assert.Len(t, c.Records("orders", 0, 4), 5)
			assert.Empty(t, c.TopicConfigs("orders"))
		})
	}
}

func TestProtectKeepsTwoFullReplicas(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, []int32{1}, func(c *incident) {
		c.SetDefault("min.insync.replicas", "1")
		c.run(exit.Done, "protect --all --count 2", "layout: 2+2")
		c.requireReplicas("orders", 1, 2, 4, 5)
	})
}

func TestProtectAvoidsCordonedBrokers(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, []int32{1, 2, 3}, func(c *incident) {
		c.SetBrokerConfig(4, "cordoned.log.dirs", "*")
		c.SetBrokerConfig(5, "cordoned.log.dirs", "*")
		steps := c.steps(c.advised(exit.Failed, "status"), advice.Repair)
		assert.Equal(t, advice.Uncordon, steps[0].Kind)
		c.runReadOnly(exit.Refused, "protect --all", "cordoned brokers 4 and 5")
		c.SetBrokerConfig(5, "cordoned.log.dirs", "")
		c.follow(c.advised(exit.Failed, "status"), advice.Repair)
		c.requireReplicas("orders", 1, 2, 3, 5)
	})
}

func TestAdoptionKeepsTheReplicationFactor(t *testing.T) {
	const adopt = "protect --all --observer 4"
	for n, crashed := int32(1), true; crashed && !t.Failed(); n++ {
		withConsole(t, "a b c d e f", func(c console) {
			c.CreateTopic("orders", 1, []int32{1, 2, 3, 4})
			crashed = c.crash(adopt, n)
			c.run(exit.Done, adopt)
			c.requireReplicas("orders", 1, 2, 3, 5, 4)
		})
	}
}

func TestWarningsThatPromotionCannotHelp(t *testing.T) {
	tests := []struct {
		name        string
		controllers []int32
		minISR      string
		warns       bool
	}{
		{name: "dedicated controllers", minISR: "2"},
		{name: "three combined nodes", controllers: []int32{1, 2, 3}, minISR: "2", warns: true},
		{name: "a fourth voter is not enough", controllers: []int32{1, 2, 3, 4}, minISR: "2", warns: true},
		{name: "five voters survive two failures", controllers: []int32{1, 2, 3, 4, 101}, minISR: "2"},
		{name: "the first failure needs a promotion", controllers: []int32{1, 2, 3}, minISR: "3"},
		{name: "min ISR 1", minISR: "1", warns: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withIncident(t, fakekafka.Spec{Controllers: test.controllers}, 1, []int32{1, 2, 3}, func(c *incident) {
				c.SetTopicConfig("orders", "min.insync.replicas", test.minISR)
				plan := c.run(exit.Done, "protect --all")

				finding, found := lo.Find(c.status(exit.Done).Findings, func(f status.Finding) bool {
					return f.ID == "promotion-ineffective"
				})
				assert.Equal(c.t, test.warns, found)
				for _, warning := range finding.Details {
					assert.Contains(c.t, plan, warning)
					c.run(exit.Done, "status -v", warning)
				}
			})
		})
	}
}
