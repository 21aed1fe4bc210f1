package observerctl_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
)

// observerctl never removes a replication throttle that another tool has set.
func TestForeignThrottlesStay(t *testing.T) {
	for _, list := range []string{"*", "0:1,0:2,0:3,0:4", "0:0"} {
		ctltest.WithConsole(t, "a b c d", func(c ctltest.Console) {
			c.SetDefault("observer.broker.ids", "4")
			c.CreateTopic("orders", 1, []int32{1, 2, 3})
			c.Write("orders", 10)
			c.SetTopicConfig("orders", kafka.ThrottledReplicas, list)
			c.SetBrokerConfig(4, kafka.FollowerRateKey, "9000000")
			c.Pause(4)
			c.Run(exit.Failed, "protect --all", "9000000 bytes/s on broker 4", "Run the same command again")
			c.Stop(3)
			c.Write("orders", 10)
			c.Run(exit.Done, "reassign --cancel --throttle 0", "Another tool's throttle stays on orders")
			assert.Equal(t, list, c.TopicConfigs("orders")[kafka.ThrottledReplicas])
			assert.Equal(t, "9000000", c.BrokerConfigs(4)[kafka.FollowerRateKey])
		})
	}
}

func TestReassignCancelKeepsTheRateThatAnotherTopicNeeds(t *testing.T) {
	ctltest.WithConsole(t, "a b c d", func(c ctltest.Console) {
		for _, topic := range []string{"orders", "payments"} {
			c.CreateTopic(topic, 1, []int32{1, 2, 3})
			c.Write(topic, 10)
		}
		c.Pause(4)
		c.Run(exit.Failed, "protect --all --observer 4")
		c.Run(exit.Done, "reassign --cancel orders --throttle 0")
		assert.Empty(t, c.TopicConfigs("orders"))
		assert.Equal(t, "0:04", c.TopicConfigs("payments")[kafka.ThrottledReplicas])
		assert.Equal(t, "050000000", c.BrokerConfigs(4)[kafka.FollowerRateKey])
		c.Resume(4)
		c.Run(exit.Done, "reassign --cancel")
		assert.Empty(t, c.BrokerConfigs(4))
	})
}

func TestReassignCancelLeavesAddedObservers(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, []int32{1, 2}, func(c *ctltest.Incident) {
		c.Pause(3, 4)
		c.Run(exit.Failed, "protect --all")
		c.Run(exit.Done, "reassign --cancel", "1 move cancelled", "orders-0 on broker 4")
		c.RequireReplicas("orders", 1, 2, 4)
		assert.Equal(t, "0:04", c.TopicConfigs("orders")[kafka.ThrottledReplicas], "the copy continues")
		c.Follow(c.Advised(exit.Failed, "status"), advice.Repair)
		assert.Empty(t, c.TopicConfigs("orders"))
	})
}

func TestReassignRemovesObserverOnlyOnceItsSuccessorHasCaughtUp(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		line := "reassign " + c.File(`{"partitions":[{"topic":"orders","partition":0,"replicas":[1,2,3,5]}]}`)
		c.Pause(5)
		c.Run(exit.Failed, line, "not catching up")
		c.RequireReplicas("orders", 1, 2, 3, 5, 4)
		assert.Empty(t, c.Partition("orders", 0).Adding, "writes would wait for an observer that Kafka lists as being added")
		c.Resume(5)
		c.Run(exit.Done, line)
		c.RequireReplicas("orders", 1, 2, 3, 5)
	})
}

// A throttled replica is not necessarily new, so --cancel must not remove it. Here it has the only copy of the
// records.
func TestReassignCancelKeepsTheOnlyCopy(t *testing.T) {
	for _, entry := range []string{"0:2", "0:02"} {
		ctltest.WithConsole(t, "a b", func(c ctltest.Console) {
			c.SetDefault("observer.broker.ids", "2")
			c.SetDefault("min.insync.replicas", "1")
			c.CreateTopic("orders", 1, []int32{1, 2})
			c.Write("orders", 10)
			c.SetTopicConfig("orders", kafka.ThrottledReplicas, entry)
			c.Kill(1)
			c.ReplaceDisk(1)
			c.Start(1)
			c.Run(exit.Done, "reassign --cancel --yes", "0 moves cancelled")
			c.RunReadOnly(exit.Refused, "reassign --yes "+c.File(`{"replicas":[{"count":1}]}`)+" orders")
			assert.Len(t, c.Records("orders", 0, 2), 10)
		})
	}
}

func TestReassignFiles(t *testing.T) {
	ctltest.WithConsole(t, "a b c d a", func(c ctltest.Console) {
		c.SetDefault("observer.broker.ids", "4")
		c.CreateTopic("orders", 1, []int32{1, 4, 5})
		placement := func(policy string) string {
			return "reassign " + c.File(`{"replicas":[{"count":3}],"observers":[{"count":1}],
				"observerPromotionPolicy":"`+policy+`"}`) + " orders"
		}
		c.RunReadOnly(exit.Usage, placement("sometimes"), `observerPromotionPolicy "sometimes"`)
		c.Run(exit.Done, placement("under-min-isr"), "promotion policy of orders: under-min-isr")
		c.RequireReplicas("orders", 1, 2, 3, 4)
		assert.Equal(t, "under-min-isr", c.Defaults()["observer.topic.orders.promotion"])
		c.RunReadOnly(exit.Done, placement("under-min-isr"))

		observerFirst := c.File(`{"partitions":[{"topic":"orders","partition":0,"replicas":[4,2,1,3]}]}`)
		c.Run(exit.Done, "reassign "+observerFirst, "moved to the end")
		c.RequireReplicas("orders", 2, 1, 3, 4)
	})
}

func TestReassignReadsFilesAsPeopleSaveThem(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{Minimal: allBrokers}, 2, ctltest.OneObserver, func(c *ctltest.Incident) {
		assignment := func(fields string) string { return `{"partitions":[{"topic":"orders",` + fields + `}]}` }
		c.RunReadOnly(exit.Usage, "reassign "+c.File(assignment(`"replicas":[3,2,1,4]`)))
		c.RunReadOnly(exit.Usage, "reassign "+c.File(assignment(`"partition":1,"replicas":[3,2,1,4],"observers":[3]`)))

		text := assignment(`"partition":1,"replicas":[3,2,1,4],"observers":[4]`)
		text, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
		require.NoError(t, err)
		c.Run(exit.Done, "reassign "+c.File(text))
		require.Equal(t, []int32{3, 2, 1, 4}, c.Partition("orders", 1).Replicas)

		placement := c.File(`{"replicas":[{"count":3}],"observers":[{"count":1}],"observerPromotionPolicy":"under-min-isr"}`)
		c.Perform(c.Advised(exit.Refused, "reassign "+placement+" orders").Error.Suggested[0])
		c.Run(exit.Done, "reassign "+placement+" orders")
	})
}

const threePlusOne = `{"replicas":[{"count":3}],"observers":[{"count":1}]}`

func TestReplaceLostObserver(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 2, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Kill(4)
		c.Run(exit.Failed, "protect --all", "observerctl drain")
		c.Run(exit.Done, "reassign "+c.File(threePlusOne)+" orders", "may hold the last copy")
		c.Replicas = []int32{1, 2, 3, 5}
		c.RequireEachOnce(nil)
	})
}
