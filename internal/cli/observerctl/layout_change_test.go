package observerctl_test

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/test/fakekafka"
)

// The layout is the desired number of full replicas and observers of each topic, which observerctl stores in the
// cluster. A successor is a broker that receives the replicas of a drained broker.
//
// [withIncident] simulates brokers 1 to 5 in racks a to e, of which 4 and 5 are observers. Its arguments include the
// partition count and the replicas of the topic orders. [withConsole] simulates one broker for each rack name in its
// argument, numbered from 1. c.run(code, line, texts...) runs observerctl, and requires that exit code and those texts
// in the output. crash(line, n) kills a command before its nth change to the cluster.

// A lost, unregistered observer is removed in one reassignment, and its replacement is added in the next.
func TestAnInterruptedDrainStillReplacesALostObserver(t *testing.T) {
	for _, version := range []string{"3.9", "4.1"} {
		for n, crashed := int32(1), true; crashed; n++ {
			withIncident(t, fakekafka.Spec{Version: version}, 1, oneObserver, func(c *incident) {
				c.CreateAssigned("mixed", []int32{1, 2, 3, 4}, []int32{1, 2})
				c.Kill(4)
				c.Unregister(4)
				crashed = c.crash("drain 4 --to 5 --yes", n)
				if crashed {
					c.run(exit.Done, "drain 4 --to 5 --yes")
				}
				c.requireAssignments("orders", []int32{1, 2, 3, 5})
				c.requireAssignments("mixed", []int32{1, 2, 3, 5}, []int32{1, 2})
			})
		}
	}
}

// An interrupted drain can be finished after a promotion or a switchover has changed which brokers are observers.
func TestADrainResumesUnderOtherRoles(t *testing.T) {
	withSuccessors(t, func(c console) {
		require.True(t, c.crash("drain 3 --to 7", 2))
		c.run(exit.Done, "promote 4 --yes")
		c.run(exit.Done, "drain 3 --to 7")
		c.requireAssignments("orders", []int32{1, 2, 7, 4}, []int32{2, 7, 4})
	})
	withConsole(t, "east east east west west east west", func(c console) {
		c.SetDefault("observer.racks", "west")
		c.CreateTopic("orders", 1, []int32{1, 2, 3, 4, 5})
		require.True(t, c.crash("drain 3", 2))
		c.run(exit.Done, "switchover --all --to west")
		c.run(exit.Done, "drain 3")
		c.requireAssignments("orders", []int32{1, 2, 6, 4, 5})
	})
}

func TestStatusKeepsTheSuccessorsOfDrains(t *testing.T) {
	t.Run("the drain of one of two brokers is cancelled", func(t *testing.T) {
		withSuccessors(t, func(c console) {
			require.True(t, c.crash("drain 3 4 --to 7,8", 2))
			c.run(exit.Done, "drain 3 --cancel")
			c.follow(c.advised(exit.Failed, "status"), advice.Repair)
			c.requireAssignments("orders", []int32{1, 2, 3, 8})
			assert.Equal(t, "4,8", c.Defaults()["observer.broker.ids"])
		})
	})
	t.Run("two drains are unfinished at the same time", func(t *testing.T) {
		withSuccessors(t, func(c console) {
			require.True(t, c.crash("drain 4 --to 8", 2))
			require.True(t, c.crash("drain 3 --to 7", 2))
			for range 2 {
				c.follow(c.advised(exit.Failed, "status"), advice.Repair)
			}
			c.requireAssignments("orders", []int32{1, 2, 7, 8})
		})
	})
}

func TestATopicOnADrainedObserverAndItsSuccessor(t *testing.T) {
	withConsole(t, "a b c d d", func(c console) {
		c.SetDefault("observer.broker.ids", "4")
		c.CreateTopic("orders", 1, []int32{1, 2, 3, 4})
		c.run(exit.Done, "protect --all")
		c.run(exit.Done, "drain 4 --to 5")
		c.CreateTopic("later", 1, []int32{1, 4, 5})
		c.follow(c.advised(exit.Done, "status"), advice.Repair)
		c.requireAssignments("later", []int32{1, 2, 3, 5})
	})
}

func TestTheDefaultFollowsASwitchover(t *testing.T) {
	withConsole(t, "east east east west west", func(c console) {
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		c.run(exit.Done, "protect --all --rack west --replicas 3 --count 2")
		for _, site := range []string{"west", "east"} {
			c.run(exit.Done, "switchover --all --to "+site)
			c.CreateTopic(site, 1, []int32{1, 4})
			c.run(exit.Done, "protect --all --yes")
			c.requireAssignments(site, []int32{1, 2, 3, 4, 5})
			c.runReadOnly(exit.Done, "protect --all")
		}
	})
}

func TestTheLayoutFollowsADrainToOtherRacks(t *testing.T) {
	withConsole(t, "east east east west west north north north", func(c console) {
		retire := func(brokers ...int32) {
			c.Stop(brokers...)
			for _, id := range brokers {
				c.Unregister(id)
			}
		}
		retire(6, 7, 8)
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		c.run(exit.Done, "protect --all --rack west --count 2")
		c.Start(6, 7, 8)
		c.run(exit.Done, "drain 1 2 3 --to 6,7,8")
		retire(1, 2, 3)
		c.run(exit.Done, "switchover --all --to west")
		assert.Empty(t, c.drift(exit.Done).Topics)
	})
}

func TestProtectDoesNotGuessRoles(t *testing.T) {
	withIncident(t, fakekafka.Spec{Version: "3.9"}, 1, twoObservers, func(c *incident) {
		c.SetDefault("observer.broker.ids", "")
		c.SetDefault("observer.racks", "d,e")
		c.Stop(4)
		c.runReadOnly(exit.Refused, "protect --all", "the role of offline broker 4 is unknown")
	})
}

func TestProtectRemovesTheSurplusReplicaThatIsOffline(t *testing.T) {
	for offline, online := range map[int32]int32{4: 5, 5: 4} {
		withIncident(t, fakekafka.Spec{}, 1, twoObservers, func(c *incident) {
			c.Kill(offline)
			c.run(exit.Done, "protect --all --count 1 --yes")
			c.requireReplicas("orders", 1, 2, 3, online)
		})
	}
}

// meanwhile is an empty io.Reader that calls the function while a command waits at its prompt.
type meanwhile func()

func (f meanwhile) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

func TestProtectDoesNotOverwriteANewerLayout(t *testing.T) {
	withSuccessors(t, func(c console) {
		c.CreateTopic("wide", 1, []int32{1, 2, 6, 7, 4})
		slow := c
		slow.answer = io.MultiReader(meanwhile(func() { c.run(exit.Done, "drain 3") }), strings.NewReader("yes\n"))
		slow.run(exit.Refused, "protect wide --replicas 3", "another client has changed")
	})
}
