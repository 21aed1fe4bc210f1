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
	"observer-patch/test/framework/ctltest"
)

// The layout is the desired number of full replicas and observers of each topic, which observerctl stores in the
// cluster. A successor is a broker that receives the replicas of a drained broker.

// A lost, unregistered observer is removed in one reassignment, and its replacement is added in the next.
func TestAnInterruptedDrainStillReplacesALostObserver(t *testing.T) {
	for _, version := range []string{"3.9", "4.1"} {
		for n, crashed := int32(1), true; crashed; n++ {
			ctltest.WithIncident(t, fakekafka.Spec{Version: version}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
				c.CreateAssigned("mixed", []int32{1, 2, 3, 4}, []int32{1, 2})
				c.Kill(4)
				c.Unregister(4)
				crashed = c.Crash("drain 4 --to 5 --yes", n)
				if crashed {
					c.Run(exit.Done, "drain 4 --to 5 --yes")
				}
				requireAssignments(c.Console, "orders", []int32{1, 2, 3, 5})
				requireAssignments(c.Console, "mixed", []int32{1, 2, 3, 5}, []int32{1, 2})
			})
		}
	}
}

func TestStatusKeepsTheSuccessorsOfDrains(t *testing.T) {
	t.Run("the drain of one of two brokers is cancelled", func(t *testing.T) {
		withSuccessors(t, func(c ctltest.Console) {
			require.True(t, c.Crash("drain 3 4 --to 7,8", 2))
			c.Run(exit.Done, "drain 3 --cancel")
			c.Follow(c.Advised(exit.Failed, "status"), advice.Repair)
			requireAssignments(c, "orders", []int32{1, 2, 3, 8})
			assert.Equal(t, "4,8", c.Defaults()["observer.broker.ids"])
		})
	})
	t.Run("two drains are unfinished at the same time", func(t *testing.T) {
		withSuccessors(t, func(c ctltest.Console) {
			require.True(t, c.Crash("drain 4 --to 8", 2))
			require.True(t, c.Crash("drain 3 --to 7", 2))
			for range 2 {
				c.Follow(c.Advised(exit.Failed, "status"), advice.Repair)
			}
			requireAssignments(c, "orders", []int32{1, 2, 7, 8})
		})
	})
}

func TestATopicOnADrainedObserverAndItsSuccessor(t *testing.T) {
	ctltest.WithConsole(t, "a b c d d", func(c ctltest.Console) {
		c.SetDefault("observer.broker.ids", "4")
		c.CreateTopic("orders", 1, []int32{1, 2, 3, 4})
		c.Run(exit.Done, "protect --all")
		c.Run(exit.Done, "drain 4 --to 5")
		c.CreateTopic("later", 1, []int32{1, 4, 5})
		c.Follow(c.Advised(exit.Done, "status"), advice.Repair)
		requireAssignments(c, "later", []int32{1, 2, 3, 5})
	})
}

func TestProtectDoesNotGuessRoles(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{Version: "3.9"}, 1, ctltest.TwoObservers, func(c *ctltest.Incident) {
		c.SetDefault("observer.broker.ids", "")
		c.SetDefault("observer.racks", "d,e")
		c.Stop(4)
		c.RunReadOnly(exit.Refused, "protect --all", "the role of offline broker 4 is unknown")
	})
}

func TestProtectRemovesTheSurplusReplicaThatIsOffline(t *testing.T) {
	for offline, online := range map[int32]int32{4: 5, 5: 4} {
		ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.TwoObservers, func(c *ctltest.Incident) {
			c.Kill(offline)
			c.Run(exit.Done, "protect --all --count 1 --yes")
			c.RequireReplicas("orders", 1, 2, 3, online)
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
	withSuccessors(t, func(c ctltest.Console) {
		c.CreateTopic("wide", 1, []int32{1, 2, 6, 7, 4})
		slow := c
		slow.Answer = io.MultiReader(meanwhile(func() { c.Run(exit.Done, "drain 3") }), strings.NewReader("yes\n"))
		slow.Run(exit.Refused, "protect wide --replicas 3", "another client has changed")
	})
}
