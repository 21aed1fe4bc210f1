package cli_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/fakekafka"
)

// onEachCluster runs test on releases with different election rules.
func onEachCluster(t *testing.T, replicas []int32, test func(*incident)) {
	for _, spec := range []fakekafka.Spec{{Release: "3.6"}, {Release: "3.9", LogDirs: 2}, {Release: "4.1", ELR: true}} {
		t.Run(spec.Release, func(t *testing.T) { withIncident(t, spec, 2, replicas, test) })
	}
}

func TestUnhealthyObserverFailsBothGates(t *testing.T) {
	for name, fault := range map[string]func(*incident){
		"stalled":          func(c *incident) { c.Pause(4); c.write(1) },
		"stalled, expired": func(c *incident) { c.Pause(4); c.write(1); c.Expire("orders") },
		"failed disk":      func(c *incident) { c.FailLogDir(4, 0) },
		"diverged":         (*incident).diverge,
		"diverged, behind": func(c *incident) { c.diverge(); c.write(9) },
		"throttled": func(c *incident) {
			c.SetTopicConfig("orders", kafka.ThrottledReplicas, "*")
			c.SetBrokerConfig(4, kafka.FollowerRateKey, "1")
			c.Stop(4)
			c.write(9)
			c.Start(4)
		},
	} {
		t.Run(name, func(t *testing.T) {
			onEachCluster(t, oneObserver, func(c *incident) {
				fault(c)
				c.runReadOnly(exit.Failed, "status -v", "Observer 4")
				c.runReadOnly(exit.Failed, "status --can-restart 2", "Observer 4")
			})
		})
	}
}

func TestBusyClusterPassesBothGates(t *testing.T) {
	onEachCluster(t, twoObservers, func(c *incident) {
		c.Intercept(func(n int, _ int32, _ kmsg.Request) error {
			c.Write("orders", 1)
			if n%3 == 0 {
				c.Expire("orders")
			}
			return nil
		})
		c.run(0, "status")
		c.run(0, "status --can-restart 2")
	})
}

func TestElectBestLogOfEachPartition(t *testing.T) {
	onEachCluster(t, twoObservers, func(c *incident) {
		crossLogs(c)
		c.run(0, "elect orders-1")
		c.follow(c.run(0, "elect"), "Next")
		c.requireRecovered()
	})
}

func TestStatusRepairsForgottenPromotion(t *testing.T) {
	for _, line := range []string{"promote 4 5", "promote 4 5 --topic orders"} {
		onEachCluster(t, oneObserver, func(c *incident) {
			c.run(0, line)
			c.follow(c.run(exit.Failed, "status"), "  Do this")
			c.run(0, "status")
		})
	}
}

func TestStatusAdvisesOnlyWhatProtectDoes(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, []int32{1, 2, 4}, func(c *incident) {
		c.run(0, "protect orders --count 0")
		assert.NotContains(c.t, c.run(0, "status"), "Do this")
		c.CreateTopic("payments", 1, 1, 2, 3)
		c.follow(c.run(exit.Failed, "status --ignore-topic deleted"), "  Do this")
	})
}

func TestStatusWarnsOfUnguardedTopics(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
		c.SetTopicConfig("orders", "unclean.leader.election.enable", "true")
		c.run(0, "status", "disables the truncation guard of orders")
	})
}

func TestObserversOfTextFile(t *testing.T) {
	for name, test := range map[string]func(console){
		"promote": func(c console) { c.runReadOnly(exit.Refused, "promote 4", "observer.ids file") },
		"protect": func(c console) {
			c.runReadOnly(exit.Refused, "protect --all --observer 4", "--ignore-file")
			c.run(0, "protect --all --observer 4 --ignore-file")
		},
		"status": func(c console) {
			c.run(0, "auto on")
			c.follow(c.run(exit.Failed, "status"), "  Do this")
			c.run(0, "status")
		},
		"elect": func(c console) {
			c.Kill(1, 2, 3)
			c.follow(c.run(0, "elect --yes"), "Next")
			require.Len(c.t, c.Records("orders", 0, 1), 5)
			require.Empty(c.t, c.Defaults())
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			synctest.Test(t, func(t *testing.T) {
				c := console{Cluster: fakekafka.New(fakekafka.Spec{Racks: make([]string, 5), ObserverFile: []int32{4, 5}}), t: t}
				c.CreateTopic("orders", 1, twoObservers...)
				c.Write("orders", 5)
				test(c)
			})
		})
	}
}

func TestConfigChangesResumeAfterAnyRequest(t *testing.T) {
	const ids, policy = "observer.broker.ids", "observer.topic.orders.promotion"
	for line, want := range map[string]map[string]string{
		"promote 4":              {ids: "5", policy: "none"},
		"auto on --topic orders": {ids: "4,5", policy: "under-min-isr"},
		"reset --topic orders":   {ids: "4,5"},
	} {
		for last, killed := 0, true; killed; last++ {
			withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
				c.SetDefault(policy, "none")
				killed = c.kill(line, last)
				c.run(0, line)
				require.Equal(c.t, want, c.Defaults())
			})
		}
	}
}

func TestDiscardAfterBrokerIsLostForGood(t *testing.T) {
	onEachCluster(t, oneObserver, func(c *incident) {
		c.run(0, "promote 5")
		c.diverge()
		c.Kill(3)
		c.run(exit.Refused, "elect --discard-diverged 4", "start or replace broker 3")
		c.runReadOnly(exit.Refused, "reassign "+c.file(`{"replicas":[{"count":3}]}`)+" orders")
		c.run(0, "reassign "+c.file(threePlusOne)+" orders")
		c.follow(c.run(0, "elect"), newOffsets)
		require.ElementsMatch(c.t, c.acknowledged, append(c.Records("orders", 0, 5), c.Records("orders", 1, 5)...))
	})
}

func TestDiscardWarnsOfInternalTopics(t *testing.T) {
	for _, topic := range []string{"__consumer_offsets", "__transaction_state"} {
		withIncident(t, fakekafka.Spec{}, 1, oneObserver, func(c *incident) {
			c.CreateTopic(topic, 1, oneObserver...)
			c.Write(topic, 5)
			c.diverge()
			warning := topic + " can be exported, but not replayed"
			c.runReadOnly(0, "elect --discard-diverged 4 --dry-run", warning)
			c.follow(c.run(0, "elect", warning), newOffsets)
			c.requireRecovered()
			c.run(0, "status")
		})
	}
}

func TestDiscardThrottlesRebuild(t *testing.T) {
	withIncident(t, fakekafka.Spec{}, 2, oneObserver, func(c *incident) {
		c.diverge()
		c.Pause(4)
		time.AfterFunc(5*time.Minute, func() { c.Resume(4) })
		var throttle string // when the replicas are added
		c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			if req.Key() == kmsg.AlterPartitionAssignments.Int16() {
				throttle = c.TopicConfigs("orders")[kafka.ThrottledReplicas] + " " + c.BrokerConfigs(4)[kafka.FollowerRateKey]
			}
			return nil
		})
		c.follow(c.run(0, "elect --discard-diverged 4 --throttle 7"), "Next")
		require.Equal(c.t, "0:04,1:04 07000000", throttle)
		require.Empty(c.t, c.TopicConfigs("orders"))
		require.Empty(c.t, c.BrokerConfigs(4))
		c.requireRecovered()
	})
}

func TestDiscardFailureRestoresAssignments(t *testing.T) {
	const discard = "elect --discard-diverged 4 --export-dir x"
	type removal = kmsg.AlterPartitionAssignmentsRequest
	for want, fault := range map[string]func(*incident, *removal){
		"assignment of orders-1": func(_ *incident, r *removal) { r.Topics[0].Partitions[1].Replicas = []int32{99} },
		"KAFKA_STORAGE_ERROR":    func(c *incident, _ *removal) { c.Kill(3); c.FailLogDir(4, 0) },
	} {
		withIncident(t, fakekafka.Spec{}, 2, oneObserver, func(c *incident) {
			c.diverge()
			c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
				if r, ok := req.(*removal); ok {
					c.Intercept(nil)
					fault(c, r)
				}
				return nil
			})
			c.run(exit.Failed, discard, want)
			c.requireReplicas("orders", oneObserver...)
			c.Stop(4)
			c.Start(3, 4)
			c.follow(c.run(0, discard), "Next")
			c.requireRecovered()
		})
	}
}

func TestLastCopyIsNotProtected(t *testing.T) {
	onEachCluster(t, oneObserver, func(c *incident) {
		c.Kill(1, 2, 3)
		c.run(0, "elect")
		c.run(exit.Failed, "protect --all")
		c.run(exit.Failed, "status", "Protection    0 of 2")
	})
}
