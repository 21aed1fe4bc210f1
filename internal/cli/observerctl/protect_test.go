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
	"observer-patch/test/framework/ctltest"
	"observer-patch/test/framework/tier"
)

// protect adds an observer to each topic, and a second run finishes an interrupted run. In its output, "3+1" means
// three full replicas and one observer.
func TestProtect(t *testing.T) {
	const protect = "protect --all --observer 4"
	for n, crashed := int32(1), true; crashed; n++ {
		ctltest.WithConsole(t, "a b c d a", func(c ctltest.Console) {
			c.CreateTopic("__consumer_offsets", 1, []int32{2, 3, 1})
			c.CreateTopic("orders", 1, []int32{1, 4, 3})
			c.CreateTopic("scratch", 1, []int32{1, 2, 3})
			c.Write("orders", 10)
			c.Run(exit.Done, "protect scratch --count 0", "intentionally unprotected")
			c.RunReadOnly(exit.Refused, "protect --all", "needs 1 more online observer")
			c.RunReadOnly(exit.Done, protect+" --dry-run", "orders-0")

			crashed = c.Crash(protect, n)
			c.Run(exit.Done, protect, "2 topics protected", "layout: 3+1 for 2 topics")
			c.RequireReplicas("__consumer_offsets", 2, 3, 1, 4)
			c.RequireReplicas("orders", 1, 3, 2, 4)
			c.RequireReplicas("scratch", 1, 2, 3)
			assert.Empty(t, c.TopicConfigs("orders"))
			assert.Empty(t, c.BrokerConfigs(4))
			c.RunReadOnly(exit.Done, protect)
			c.RunReadOnly(exit.Done, "status")

			c.Run(exit.Done, "protect scratch")
			c.RequireReplicas("scratch", 1, 2, 3, 4)
			assert.Equal(t, map[string]string{"observer.broker.ids": "4"}, c.Settings())
		})
	}
}

func TestPlanDoesNotShowAnUnknownSizeAsZero(t *testing.T) {
	ctltest.WithConsole(t, "a b c d", func(c ctltest.Console) {
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		c.Write("orders", 10)
		c.InterceptSizes(func() error { return kerr.KafkaStorageError })
		assert.NotContains(t, c.Run(exit.Done, "protect --all --observer 4 --dry-run", "orders-0"), "0 B")
	})
}

func TestStatusDoesNotOfferAnotherLayoutForAPromotion(t *testing.T) {
	ctltest.WithConsole(t, "a b c d", func(c ctltest.Console) {
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		c.Run(exit.Done, "protect --all --observer 4")
		c.Run(exit.Done, "promote 4")
		assert.NotContains(t, c.Run(exit.Failed, "status", "observerctl demote 4"), "protect --replicas")
	})
}

func TestProtectSpreadsManyPartitions(t *testing.T) {
	tier.Slow(t)
	ctltest.WithConsole(t, "a b c d d e", func(c ctltest.Console) {
		c.CreateTopic("orders", 1200, []int32{1, 2, 3})
		c.Run(exit.Done, "protect --all --rack d,e --count 2", "1,200 partitions moved")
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
	ctltest.WithConsole(t, "a b c d", func(c ctltest.Console) {
		c.SetDefault("observer.broker.ids", "4")
		c.CreateTopic("single", 1, []int32{1})
		c.Decline("protect --all", "Writes to single-0 fail until")
		c.Run(exit.Done, "protect --all --yes")
		c.RequireReplicas("single", 1, 2, 3, 4)
		c.Pause(4)
		c.Write("single", 10)
		c.RunReadOnly(exit.Failed, "protect --all", "no observer keeps up with single-0")
	})
}

func TestProtectDoesNotUndoAnotherMove(t *testing.T) {
	ctltest.WithConsole(t, "a b c d a", func(c ctltest.Console) {
		c.SetDefault("observer.broker.ids", "4")
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		move := sync.OnceValue(func() error { return c.Reassign("orders", 0, 5, 2, 3) })
		c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			if fakekafka.Mutates(req) {
				return move()
			}
			return nil
		})
		c.Run(exit.Failed, "protect --all", "orders-0 was reassigned by another client")
		c.Run(exit.Done, "protect --all")
		c.RequireReplicas("orders", 5, 2, 3, 4)
		assert.Empty(t, c.TopicConfigs("orders"))
	})
}

// Kafka reports no ongoing reassignment while a new observer copies the log. A second run of protect must still wait
// for that copy, and then remove the throttle.
func TestProtectResumesTheCopyOfAnObserver(t *testing.T) {
	for _, line := range []string{"protect --all", "protect --all --throttle 0"} {
		ctltest.WithIncident(t, fakekafka.Spec{}, 1, []int32{1, 2, 3}, func(c *ctltest.Incident) {
			c.Pause(4)
			c.Run(exit.Failed, line, "not catching up")
			assert.Empty(t, c.Partition("orders", 0).Adding)
			throttle := c.TopicConfigs("orders")
			assert.Equal(t, []operate.StuckCopy{{Broker: 4}}, c.Advised(exit.Failed, line).Progress.Stuck)
			assert.Equal(t, throttle, c.TopicConfigs("orders"))

			time.AfterFunc(time.Minute, func() { c.Resume(4) })
			c.Run(exit.Done, line, "1 partition moved")
			assert.Len(t, c.Records("orders", 0, 4), 5)
			assert.Empty(t, c.TopicConfigs("orders"))
		})
	}
}

func TestProtectKeepsTwoFullReplicas(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, []int32{1}, func(c *ctltest.Incident) {
		c.SetDefault("min.insync.replicas", "1")
		c.Run(exit.Done, "protect --all --count 2", "layout: 2+2")
		c.RequireReplicas("orders", 1, 2, 4, 5)
	})
}

func TestProtectAvoidsCordonedBrokers(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, []int32{1, 2, 3}, func(c *ctltest.Incident) {
		c.SetBrokerConfig(4, "cordoned.log.dirs", "*")
		c.SetBrokerConfig(5, "cordoned.log.dirs", "*")
		steps := c.Steps(c.Advised(exit.Failed, "status"), advice.Repair)
		assert.Equal(t, advice.Uncordon, steps[0].Kind)
		c.RunReadOnly(exit.Refused, "protect --all", "cordoned brokers 4 and 5")
		c.SetBrokerConfig(5, "cordoned.log.dirs", "")
		c.Follow(c.Advised(exit.Failed, "status"), advice.Repair)
		c.RequireReplicas("orders", 1, 2, 3, 5)
	})
}

func TestAdoptionKeepsTheReplicationFactor(t *testing.T) {
	const adopt = "protect --all --observer 4"
	for n, crashed := int32(1), true; crashed && !t.Failed(); n++ {
		ctltest.WithConsole(t, "a b c d e f", func(c ctltest.Console) {
			c.CreateTopic("orders", 1, []int32{1, 2, 3, 4})
			crashed = c.Crash(adopt, n)
			c.Run(exit.Done, adopt)
			c.RequireReplicas("orders", 1, 2, 3, 5, 4)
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
			spec := fakekafka.Spec{Controllers: test.controllers}
			ctltest.WithIncident(t, spec, 1, []int32{1, 2, 3}, func(c *ctltest.Incident) {
				c.SetTopicConfig("orders", "min.insync.replicas", test.minISR)
				plan := c.Run(exit.Done, "protect --all")

				finding, found := lo.Find(c.Status(exit.Done).Findings, func(f status.Finding) bool {
					return f.ID == "promotion-ineffective"
				})
				assert.Equal(c.T, test.warns, found)
				for _, warning := range finding.Details {
					assert.Contains(c.T, plan, warning)
					c.Run(exit.Done, "status -v", warning)
				}
			})
		})
	}
}
