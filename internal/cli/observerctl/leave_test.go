package observerctl_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
)

// withOneObserver runs test on a cluster that has adopted broker 4 as the observer of the topic orders.
func withOneObserver(t *testing.T, test func(c console)) {
	withConsole(t, "a b c d", func(c console) {
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		c.Write("orders", 5)
		c.run(exit.Done, "protect --all --observer 4")
		test(c)
	})
}

func TestDrainTheLastObserver(t *testing.T) {
	tests := map[string]func(c console){
		"the policy is deleted too": func(c console) { c.run(exit.Done, "policy on") },
		"it is lost for good": func(c console) {
			c.Kill(4)
			c.Unregister(4)
		},
		"a requested replica is replaced": func(c console) {
			c.DeleteTopic("orders")
			c.CreateTopic("orders", 1, []int32{1, 4, 2})
		},
		"not while it is promoted": func(c console) {
			c.run(exit.Done, "promote 4")
			c.runReadOnly(exit.Refused, "drain 4")
			c.run(exit.Done, "demote 4")
		},
		"not while writes depend on it": func(c console) {
			c.run(exit.Done, "policy on")
			c.Kill(2, 3)
			c.runReadOnly(exit.Refused, "drain 4")
			c.Start(2, 3)
		},
		"a forgotten file must not apply again": func(c console) {
			c.WriteObserverFile([]int32{3}, 1)
			c.run(exit.Done, "drain 4")
			require.Equal(c.t, "4", c.Defaults()["observer.broker.ids"])
			c.WriteObserverFile(nil, 1)
		},
	}
	for name, prepare := range tests {
		t.Run(name, func(t *testing.T) {
			withOneObserver(t, func(c console) {
				prepare(c)
				require.NotEmpty(c.t, c.advised(exit.Done, "drain 4").Risks)
				c.requireReplicas("orders", 1, 2, 3)
				require.Empty(c.t, c.Defaults())
			})
		})
	}
}

func TestAnInterruptedDrainOfTheLastObserver(t *testing.T) {
	for _, full := range []int{3, 2} {
		for n, crashed := int32(1), true; crashed && !t.Failed(); n++ {
			withOneObserver(t, func(c console) {
				if full != 3 {
					c.run(exit.Done, fmt.Sprint("protect --all --replicas ", full))
				}
				crashed = c.crash("drain 4", n)
				c.run(exit.Done, "drain 4")
				c.requireReplicas("orders", oneObserver[:full]...)
				require.Empty(c.t, c.Defaults())
			})
		}
	}
}

func TestTheRestartCheckGuidesTheWayBackToStockJars(t *testing.T) {
	withOneObserver(t, func(c console) {
		c.run(exit.Done, "drain 4")
		c.Stop(4)
		for _, broker := range []int32{1, 2} {
			c.Stop(broker)
			c.run(exit.Failed, "status --can-restart 3")
			c.RemovePatch(broker)
			c.Start(broker)
			c.run(exit.Done, "status --can-restart 3")
			require.Equal(c.t, 1, c.status(exit.Failed).Writable)
		}
	})
}

func TestAClusterWithoutObserversRemembersItsDrainedBrokers(t *testing.T) {
	withConsole(t, "a a a a a", func(c console) {
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		c.run(exit.Done, "drain 2")
		c.run(exit.Done, "drain 3")
		c.requireReplicas("orders", 1, 4, 5)
	})
}

func TestAPromotedObserverIsNotDrainedOntoASpareBroker(t *testing.T) {
	withConsole(t, "a b c d e", func(c console) {
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		c.run(exit.Done, "protect --all --observer 5")
		c.run(exit.Done, "promote 5")
		c.runReadOnly(exit.Refused, "drain 5", "demote 5")
		c.runReadOnly(exit.Done, "drain 5 --to 4 --dry-run")
		c.runReadOnly(exit.Done, "drain 3 --dry-run")

		c.run(exit.Done, "demote 5")
		c.run(exit.Done, "drain 5")
		c.requireReplicas("orders", 1, 2, 3)
		require.Empty(t, c.Defaults())
	})
}
