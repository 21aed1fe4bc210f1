package observerctl_test

import (
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/test/fakekafka"
)

// c.run(code, line, texts...) runs observerctl on a simulated cluster, and requires that exit code and those texts in
// the output.

// lists maps the keys of observer settings, without the prefix "observer.", to their values.
type lists map[string]string

// withOrders simulates a cluster with the given lists, and a topic on brokers 1 to 4. Further brokers do not exist yet.
func withOrders(t *testing.T, spec fakekafka.Spec, stored lists, test func(c console)) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		c := console{Cluster: fakekafka.New(spec), t: t, input: "yes\n"}
		for id := int32(5); int(id) <= len(spec.Racks); id++ {
			c.Stop(id)
			c.Unregister(id)
		}
		for key, value := range stored {
			c.SetDefault("observer."+key, value)
		}
		c.CreateTopic("orders", 2, []int32{1, 2, 3, 4})
		c.Write("orders", 3)
		test(c)
	})
}

// followUntilDone follows the first advice of status, until the cluster is healthy and there is no more advice.
func (c console) followUntilDone() {
	c.t.Helper()
	for range 8 {
		code := c.try(c.t.Context(), "status").Code
		outcome := c.advised(code, "status")
		if len(outcome.Advice) == 0 {
			c.run(exit.Done, "status")
			return
		}
		c.follow(outcome, outcome.Advice[0].Goal)
	}
	require.Fail(c.t, "the advice does not end", c.try(c.t.Context(), "status").Stdout)
}

func TestFailbackRestoresTheRecordedLists(t *testing.T) {
	const zones, sites = "a b c d", "east east west west"
	// In each case, brokers 1 and 2 are lost. want is the same as before, unless it is set.
	tests := []struct {
		name, racks  string
		before, want lists
		file         []int32
		failovers    []string
		meanwhile    func(console)
	}{
		{name: "3+1", racks: zones, before: lists{"broker.ids": "4"}, failovers: []string{"c,d"}},
		{name: "3+1 by rack", racks: zones, before: lists{"racks": "d"}, failovers: []string{"c,d"}},
		{name: "stretched", racks: sites, before: lists{"broker.ids": "2,4"}, failovers: []string{"west"}},
		{name: "one topic", racks: sites, before: lists{"racks": "west"}, failovers: []string{"west orders"}},
		{name: "one topic first", racks: sites, before: lists{"racks": "west"}, failovers: []string{"west orders", "west"}},
		{
			name: "a topic with its own list", racks: sites, failovers: []string{"west"},
			before: lists{"racks": "east", "topic.orders.broker.ids": "3,4"},
		},
		{
			name: "the observer.ids file applies again", racks: sites, failovers: []string{"west"},
			file: []int32{3, 4}, want: lists{},
		},
		{
			name: "a second failover", racks: zones, before: lists{"racks": "d"}, failovers: []string{"c,d"},
			meanwhile: func(c console) {
				c.Kill(3)
				c.run(exit.Done, "failover --to d --fenced")
			},
		},
		{
			name: "a topic is created", racks: zones, before: lists{"racks": "d"}, failovers: []string{"c,d"},
			meanwhile: func(c console) { c.CreateTopic("late", 1, []int32{3, 4}) },
		},
		{
			name: "a new topic is protected", racks: zones, before: lists{"racks": "d"}, failovers: []string{"c,d"},
			meanwhile: func(c console) {
				c.Start(1, 2)
				c.CreateTopic("late", 1, []int32{3, 4, 1, 2})
				c.run(exit.Done, "protect late")
			},
		},
		{
			name: "a switchover to the former racks", racks: sites, before: lists{"broker.ids": "3,4"},
			failovers: []string{"west"},
			meanwhile: func(c console) {
				c.Start(1, 2)
				c.run(exit.Done, "switchover --to east --all")
			},
		},
		{
			name: "the operator stays", racks: sites, before: lists{"racks": "west"}, failovers: []string{"west"},
			meanwhile: func(c console) {
				c.Start(1, 2)
				c.run(exit.Done, "switchover --to west --all")
				c.runReadOnly(exit.Refused, "switchover --failback")
			},
			want: lists{"racks": "east"},
		},
		{
			name: "a deliberate demotion", racks: zones + " c", before: lists{"racks": "d"}, failovers: []string{"c,d"},
			meanwhile: func(c console) {
				c.Start(5)
				c.run(exit.Done, "demote 5")
				c.CreateTopic("late", 1, []int32{1, 2, 3, 5})
			},
			want: lists{"racks": "d", "broker.ids": "5"},
		},
		{
			name: "replaced full replicas", racks: sites + " north north", before: lists{"broker.ids": "3,4"},
			failovers: []string{"west"}, meanwhile: replaceEast,
		},
		{
			name: "a return by hand, and a later change", racks: sites, before: lists{"broker.ids": "3,4"},
			failovers: []string{"west"},
			meanwhile: func(c console) {
				c.Start(1, 2)
				for _, line := range []string{"salvage", "promote --rack east", "demote 3 4", "promote 3", "demote 2"} {
					c.run(exit.Done, line)
				}
			},
			want: lists{"broker.ids": "2,4"},
		},
	}
	for _, test := range tests {
		for _, version := range []string{"3.6", "4.1"} {
			t.Run(test.name+" on "+version, func(t *testing.T) {
				spec := fakekafka.Spec{Racks: strings.Fields(test.racks), Version: version, ObserverFile: test.file}
				withOrders(t, spec, test.before, func(c console) {
					if test.file == nil {
						c.run(exit.Done, "protect --all")
					}
					c.Kill(1, 2)
					for _, target := range test.failovers {
						c.run(exit.Done, "failover --fenced --to "+target)
					}
					if test.meanwhile != nil {
						test.meanwhile(c)
					}
					c.followUntilDone()

					got, want := lists{}, test.before
					for key, value := range c.settings() {
						got[strings.TrimPrefix(key, "observer.")] = value
					}
					if test.want != nil {
						want = test.want
						maps.DeleteFunc(got, func(_, value string) bool { return value == "" })
					}
					require.Equal(c.t, want, got)
					require.Empty(c.t, c.TopicConfigs("orders"))
				})
			})
		}
	}
}

func TestUndoOfASwitchoverIncludesTheRacksThatStayFull(t *testing.T) {
	withOrders(t, fakekafka.Spec{Racks: strings.Fields("a b c d")}, lists{"racks": "d"}, func(c console) {
		c.run(exit.Done, "protect --all")
		outcome := c.advised(exit.Done, "switchover --to c,d --all")
		require.Empty(c.t, c.statusSteps(), "protect would be refused")
		c.follow(outcome, advice.Undo)
		require.ElementsMatch(c.t, []int32{1, 2, 3}, c.Partition("orders", 0).ISR)
	})
}

// A change of min.insync.replicas clears the ELR, from which the controller would elect a returning broker.
func TestOldSiteReturnsBeforeAnyChangeOfAFailover(t *testing.T) {
	spec := fakekafka.Spec{Racks: strings.Fields("a b c d"), ELR: true}
	for n, returned := int32(1), true; returned; n++ {
		withOrders(t, spec, lists{"racks": "d"}, func(c console) {
			c.Stop(1, 2, 3)
			var changes atomic.Int32
			c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
				if fakekafka.Mutates(req) && changes.Add(1) == n {
					c.Start(1, 2, 3)
				}
				return nil
			})
			c.try(c.t.Context(), "failover", "--to", "d", "--fenced")
			c.Intercept(nil)
			returned = changes.Load() >= n

			require.Len(c.t, c.Write("orders", 1), 2, "before change %d", n)
			c.followUntilDone()
			require.Equal(c.t, map[string]string{"observer.racks": "d"}, c.settings())
		})
	}
}

func TestPlanSaysWhereTheLagLimitMayNotHold(t *testing.T) {
	tests := []struct {
		name, limit string
		lost        []int32
		want        []string
	}{
		{name: "all remote copies survive", limit: "3000", lost: []int32{1, 2}},
		{name: "one is lost", limit: "3000", lost: []int32{1, 2, 4}, want: []string{"orders-0", "payments-0"}},
		{name: "there is no limit", limit: "-1", lost: []int32{1, 2, 4}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withStandby(t, func(c console) {
				c.SetDefault("observer.max.lag.ms", test.limit)
				c.Kill(test.lost...)
				for _, command := range []string{"--to west", "--elect-only"} {
					outcome := c.advised(exit.Done, "failover --fenced --dry-run "+command)
					require.Equal(c.t, test.want, outcome.Staleness.BeyondMaxLag)
					require.Len(c.t, outcome.Risks, min(1, len(test.want)))
				}
			})
		})
	}
}

// replaceEast replaces the lost brokers 1 and 2 with 5 and 6.
func replaceEast(c console) {
	c.run(exit.Done, "salvage --write-off")
	c.Start(5, 6)
	c.run(exit.Done, "drain 1 2 --to 5,6")
	c.Unregister(1)
	c.Unregister(2)
}

// Before Kafka 4.0, the racks of lost brokers are unknown, so nothing shows which new broker is meant to observe.
func TestFailbackAfterAnObserverWasReplaced(t *testing.T) {
	for version, code := range map[string]int{"3.6": exit.Refused, "4.1": exit.Done} {
		spec := fakekafka.Spec{Racks: strings.Fields("a d b c d a"), Version: version}
		withOrders(t, spec, lists{"broker.ids": "2"}, func(c console) {
			c.Kill(1, 2)
			c.run(exit.Done, "failover --fenced --to b,c")
			replaceEast(c)
			c.run(code, "switchover --failback")
			if code == exit.Done {
				require.ElementsMatch(c.t, []int32{3, 4, 6}, c.Partition("orders", 0).ISR)
			}
		})
	}
}

func TestRevertingAFailoverWithoutElectionsNeedsTheFlag(t *testing.T) {
	withOrders(t, fakekafka.Spec{Racks: strings.Fields("a b c d")}, lists{"racks": "d"}, func(c console) {
		c.Kill(1, 2)
		c.run(exit.Done, "failover --to c,d")
		c.Write("orders", 5)
		c.Kill(3, 4)
		c.Start(1, 2)
		c.runReadOnly(exit.Refused, "failover --to a,b --fenced --yes", "--revert-failover")
	})
}

func TestStatusUndoesThePromotionOfOneOfTwoObservers(t *testing.T) {
	tests := []struct {
		name, observers string
		commands        []string
		want            []int32
	}{
		{name: "standby", observers: "3,4", commands: []string{"promote 3"}, want: []int32{1, 2}},
		{name: "stretched", observers: "2,4", commands: []string{"promote 2"}, want: []int32{1, 3}},
		{name: "switched", observers: "3,4", commands: []string{"switchover --to w --all", "promote 1"}, want: []int32{3, 4}},
	}
	for _, test := range tests {
		withOrders(t, fakekafka.Spec{Racks: strings.Fields("e e w w")}, lists{"broker.ids": test.observers}, func(c console) {
			for _, line := range append([]string{"protect --all"}, test.commands...) {
				c.run(exit.Done, line)
			}
			c.followUntilDone()
			require.ElementsMatch(c.t, test.want, c.Partition("orders", 0).ISR, test.name)
		})
	}
}

// The operator leaves the printed procedure after the election, and follows each command's own advice instead.
func TestSalvageAdvisesCopyingTheFormerLeadersRecords(t *testing.T) {
	withStandby(t, func(c console) {
		c.restartEmpty(1, 2)
		want := append(c.Records("orders", 0, 3), c.Write("orders", 2)...)
		c.run(exit.Done, "salvage export --both-sides --export-dir both")
		c.Stop(1, 2)
		c.run(exit.Done, "failover --elect-only --fenced --export-dir both")
		c.Start(1, 2)
		outcome := c.advised(exit.Done, "salvage --skip-group billing")
		for range 2 {
			c.follow(outcome, advice.Continue)
			require.Equal(c.t, want, c.Records("orders", 0, 1), outcome.Advice)
		}
	})
}

func TestFailbackAfterAFailoverHasInterruptedASwitchover(t *testing.T) {
	withOrders(t, fakekafka.Spec{Racks: strings.Fields("e e w w")}, lists{"broker.ids": "3,4"}, func(c console) {
		require.True(c.t, c.crash("switchover --to w --all", 2))
		c.Kill(1, 2)
		c.run(exit.Done, "failover --to w")
		c.followUntilDone()
		require.Equal(c.t, map[string]string{"observer.broker.ids": "3,4"}, c.settings())
	})
}
