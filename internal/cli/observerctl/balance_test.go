package observerctl_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
)

// [withConsole] simulates one broker for each rack name in its argument, numbered from 1. c.run(code, line, texts...)
// runs observerctl, and requires that exit code and those texts in the output.

// twoSites is a cluster whose partitions all list their replicas in the same order. Its topics are called "0", "1" and
// so on, and partitions holds the partition count of each topic.
type twoSites struct {
	console
	partitions []int
}

var eastBrokers, westBrokers = []int32{1, 2}, []int32{3, 4, 5}

func withTwoSites(t *testing.T, partitions []int, test func(twoSites)) {
	t.Chdir(t.TempDir())
	withConsole(t, "east east west west west", func(c console) {
		c.SetDefault("observer.racks", "west")
		for topic, n := range partitions {
			c.CreateTopic(fmt.Sprint(topic), n, slices.Concat(eastBrokers, westBrokers))
			c.Write(fmt.Sprint(topic), 3)
		}
		test(twoSites{console: c, partitions: partitions})
	})
}

func (c twoSites) leaders() [][]int32 {
	return lo.Map(c.partitions, func(n, topic int) []int32 {
		return lo.Times(n, func(p int) int32 { return c.Partition(fmt.Sprint(topic), int32(p)).Leader })
	})
}

func (c twoSites) electPreferred() {
	req := kmsg.NewPtrElectLeadersRequest()
	for topic, n := range c.partitions {
		req.Topics = append(req.Topics,
			kmsg.ElectLeadersRequestTopic{Topic: fmt.Sprint(topic), Partitions: lo.RangeFrom(int32(0), n)})
	}
	_, err := c.Request(c.t.Context(), req)
	require.NoError(c.t, err)
}

// requireBalanced requires that the leaders are spread evenly over brokers, both per topic and overall. It also
// requires that a preferred leader election changes nothing.
func (c twoSites) requireBalanced(brokers []int32) {
	c.t.Helper()
	byTopic := c.leaders()
	for _, leaders := range append(byTopic, slices.Concat(byTopic...)) {
		require.Subset(c.t, brokers, leaders)
		counts := lo.Map(brokers, func(broker int32, _ int) int {
			return lo.CountBy(leaders, func(leader int32) bool { return leader == broker })
		})
		require.LessOrEqual(c.t, slices.Max(counts)-slices.Min(counts), 1, "leaders %v", byTopic)
	}

	c.electPreferred()
	require.Equal(c.t, byTopic, c.leaders())
}

func TestSiteChangesBalanceLeaders(t *testing.T) {
	changes := map[string]func(twoSites){
		"switchover": func(c twoSites) { c.run(exit.Done, "switchover --to west --all") },
		"one topic at a time": func(c twoSites) {
			for topic := range c.partitions {
				c.run(exit.Done, fmt.Sprint("switchover --to west ", topic))
			}
		},
		"protect after a switchover": func(c twoSites) {
			c.run(exit.Done, "switchover --to west --all")
			c.run(exit.Done, "protect --all")
		},
		"switchover to the active site": func(c twoSites) {
			c.SetDefault("observer.racks", "east")
			c.electPreferred()
			c.run(exit.Done, "switchover --to west --all")
		},
		"failover": func(c twoSites) {
			c.Kill(eastBrokers...)
			c.run(exit.Done, "failover --to west --fenced")
			c.Start(eastBrokers...)
			c.run(exit.Done, "salvage")
		},
		"failover after observers have taken over": func(c twoSites) {
			c.run(exit.Done, "policy always")
			c.Kill(eastBrokers...)
			c.run(exit.Done, "failover --to west --fenced")
			c.Start(eastBrokers...)
		},
	}
	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			withTwoSites(t, []int{8, 1, 1, 1, 4, 1, 2, 1, 1, 7}, func(c twoSites) {
				change(c)
				c.requireBalanced(westBrokers)
				c.run(exit.Done, "switchover --to east --all")
				c.requireBalanced(eastBrokers)
			})
		})
	}
}

func TestFailoverNeverElectsAShorterLogForBalance(t *testing.T) {
	withTwoSites(t, []int{6}, func(c twoSites) {
		c.Kill(3)
		c.Write("0", 1)
		c.Kill(eastBrokers...)
		c.Start(3)

		c.run(exit.Done, "failover --to west --fenced")
		require.ElementsMatch(c.t, []int32{4, 4, 4, 5, 5, 5}, c.leaders()[0])
		c.electPreferred() // broker 3 has caught up
		c.requireBalanced(westBrokers)
	})
}
