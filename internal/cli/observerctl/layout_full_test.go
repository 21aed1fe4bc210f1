package observerctl_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/test/framework/ctltest"
)

// An interrupted drain can be finished after a promotion or a switchover has changed which brokers are observers.
func TestADrainResumesUnderOtherRoles(t *testing.T) {
	withSuccessors(t, func(c ctltest.Console) {
		require.True(t, c.Crash("drain 3 --to 7", 2))
		c.Run(exit.Done, "promote 4 --yes")
		c.Run(exit.Done, "drain 3 --to 7")
		requireAssignments(c, "orders", []int32{1, 2, 7, 4}, []int32{2, 7, 4})
	})
	ctltest.WithConsole(t, "east east east west west east west", func(c ctltest.Console) {
		c.SetDefault("observer.racks", "west")
		c.CreateTopic("orders", 1, []int32{1, 2, 3, 4, 5})
		require.True(t, c.Crash("drain 3", 2))
		c.Run(exit.Done, "switchover --all --to west")
		c.Run(exit.Done, "drain 3")
		requireAssignments(c, "orders", []int32{1, 2, 6, 4, 5})
	})
}

func TestTheDefaultFollowsASwitchover(t *testing.T) {
	ctltest.WithConsole(t, "east east east west west", func(c ctltest.Console) {
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		c.Run(exit.Done, "protect --all --rack west --replicas 3 --count 2")
		for _, site := range []string{"west", "east"} {
			c.Run(exit.Done, "switchover --all --to "+site)
			c.CreateTopic(site, 1, []int32{1, 4})
			c.Run(exit.Done, "protect --all --yes")
			requireAssignments(c, site, []int32{1, 2, 3, 4, 5})
			c.RunReadOnly(exit.Done, "protect --all")
		}
	})
}

func TestTheLayoutFollowsADrainToOtherRacks(t *testing.T) {
	ctltest.WithConsole(t, "east east east west west north north north", func(c ctltest.Console) {
		retire := func(brokers ...int32) {
			c.Stop(brokers...)
			for _, id := range brokers {
				c.Unregister(id)
			}
		}
		retire(6, 7, 8)
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		c.Run(exit.Done, "protect --all --rack west --count 2")
		c.Start(6, 7, 8)
		c.Run(exit.Done, "drain 1 2 3 --to 6,7,8")
		retire(1, 2, 3)
		c.Run(exit.Done, "switchover --all --to west")
		assert.Empty(t, drift(c, exit.Done).Topics)
	})
}

func TestLaterTopicsGetTheStoredCount(t *testing.T) {
	ctltest.WithConsole(t, "east east west west", func(c ctltest.Console) {
		c.CreateTopic("orders", 1, []int32{1, 2})
		c.Run(exit.Done, "protect --all --rack west --count 2")
		c.CreateTopic("later", 1, []int32{1, 2, 3})
		assert.Equal(t, 1, drift(c, exit.Failed).Short)
		c.Follow(c.Advised(exit.Failed, "status"), advice.Repair)
		c.RequireReplicas("later", 1, 2, 3, 4)
		c.Run(exit.Done, "switchover --to west --all")
		assert.Empty(t, drift(c, exit.Done).Topics)
	})
}

func TestTheLayoutFollowsASwitchover(t *testing.T) {
	ctltest.WithConsole(t, "east east east west west west", func(c ctltest.Console) {
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		c.SetTopicConfig("orders", "min.insync.replicas", "1")
		c.Run(exit.Done, "protect --all --rack west --count 2")
		for _, site := range []string{"west", "east"} {
			c.Run(exit.Done, "switchover --all --to "+site)
			assert.Empty(t, drift(c, exit.Done).Topics)
			for _, m := range c.Advised(exit.Done, "protect --all").Moves {
				assert.ElementsMatch(t, m.From, m.To)
			}
		}
	})
}
