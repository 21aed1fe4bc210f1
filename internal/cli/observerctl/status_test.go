package observerctl_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/clitest"
	"observer-patch/test/framework/ctltest"
	"observer-patch/test/framework/tier"
)

// Demoting broker 3 alone would leave the partition without a spare full replica.
func TestStatusSuggestsProtectForFirstObserver(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, []int32{1, 2, 3}, func(c *ctltest.Incident) {
		c.SetDefault("observer.broker.ids", "")
		c.CreateTopic("clicks", 1, []int32{3, 4, 5})
		c.Run(exit.Failed, "status --ignore-topic clicks", "protect --all --ignore-topic clicks --observer ID")
		c.Run(exit.Done, "protect --all --ignore-topic clicks --observer 3")
		require.Len(c.T, c.Partition("orders", 0).ISR, 3)
	})
}

func TestLastReplicaDoesNotProtectItself(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 2, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Kill(1, 2, 3)
		c.Run(exit.Done, "elect --fenced")
		out := c.Run(exit.Failed, "status")
		require.Contains(c.T, out, "Protection    0 of 2 partitions")
		require.NotContains(c.T, out, "your RPO")
	})
}

// pastLagTimeMax is longer than the simulated cluster's replica.lag.time.max.ms. Tests sleep on a fake clock.
const pastLagTimeMax = 31 * time.Second

// On an idle partition, an observer that has stopped fetching shows no lag, and can even stay in the ISR. Status must
// still detect the stall, and suggest a restart.
func TestStatusRestartsStalledObserverOfIdlePartition(t *testing.T) {
	tests := []struct {
		name    string
		setting string
		wait    time.Duration
	}{
		{name: "an observer outside the ISR reports the stall", setting: "policy on", wait: pastLagTimeMax},
		{name: "an observer in the ISR reports the stall", setting: "policy always", wait: pastLagTimeMax},
		{name: "with a lag limit, rejected writes reveal the stall immediately", setting: "policy always --max-lag 5s"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
				c.Run(exit.Done, test.setting)
				c.Pause(4)
				time.Sleep(test.wait)
				out := c.Run(exit.Failed, "status", "Observer 4 is stalled on orders-0", "restart broker 4")
				assert.NotContains(c.T, out, "--max-lag off")
				c.Stop(4)
				c.Start(4)
				c.Run(exit.Done, "status")
			})
		})
	}
}

func TestStatusDoesNotWarnAgainstItsOwnRestart(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Run(exit.Done, "policy on")
		c.Kill(2, 3)
		c.Pause(4)
		time.Sleep(pastLagTimeMax)
		c.Run(exit.Failed, "status", "WRITES ARE HANGING", "restart broker 4", "Do not restart broker 1:")
	})
}

// An unhealthy observer makes both status and status --can-restart fail.
func TestUnhealthyObserverFailsBothGates(t *testing.T) {
	for name, fault := range map[string]func(*ctltest.Incident){
		"stalled": func(c *ctltest.Incident) {
			c.Pause(4)
			c.WriteOrders(1)
		},
		"stalled, expired": func(c *ctltest.Incident) {
			c.Pause(4)
			c.WriteOrders(1)
			c.Expire("orders")
		},
		"stalled, idle": func(c *ctltest.Incident) {
			c.Pause(4)
			time.Sleep(pastLagTimeMax)
		},
		"failed disk": func(c *ctltest.Incident) { c.FailLogDir(4, 0) },
		"diverged":    (*ctltest.Incident).Diverge,
		"diverged, behind": func(c *ctltest.Incident) {
			c.Diverge()
			c.WriteOrders(9)
		},
		"throttled": func(c *ctltest.Incident) {
			c.SetTopicConfig("orders", kafka.ThrottledReplicas, "*")
			c.SetBrokerConfig(4, kafka.FollowerRateKey, "1")
			c.Stop(4)
			c.WriteOrders(9)
			c.Start(4)
		},
	} {
		t.Run(name, func(t *testing.T) {
			ctltest.OnEachCluster(t, ctltest.OneObserver, func(c *ctltest.Incident) {
				fault(c)
				c.RunReadOnly(exit.Failed, "status -v", "Observer 4")
				c.RunReadOnly(exit.Failed, "status --can-restart 2", "Observer 4")
			})
		})
	}
}

func TestBusyClusterPassesBothGates(t *testing.T) {
	ctltest.OnEachCluster(t, ctltest.TwoObservers, func(c *ctltest.Incident) {
		c.Intercept(func(n int, _ int32, _ kmsg.Request) error {
			c.Write("orders", 1)
			if n%3 == 0 {
				c.Expire("orders")
			}
			return nil
		})
		c.Run(exit.Done, "status")
		c.Run(exit.Done, "status --can-restart 2")
		c.Run(exit.Done, "status --can-restart 2,4")
		c.Run(exit.Failed, "status --can-restart 1,2")
		c.Run(exit.Failed, "status --can-restart 1 --can-restart 2")
		c.Run(exit.Usage, "status --can-restart 9,2")
		c.Run(exit.Usage, "status --controller-rack 101=a,101=b")
	})
}

func TestStatusRepairsForgottenPromotion(t *testing.T) {
	for _, line := range []string{"promote 4 5", "promote 4 5 --topic orders"} {
		ctltest.OnEachCluster(t, ctltest.OneObserver, func(c *ctltest.Incident) {
			c.Run(exit.Done, line)
			c.Follow(c.Advised(exit.Failed, "status"), advice.Repair)
			c.Run(exit.Done, "status")
		})
	}
}

func TestStatusAdvisesOnlyWhatProtectDoes(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, []int32{1, 2, 4}, func(c *ctltest.Incident) {
		c.Run(exit.Done, "protect orders --count 0")
		assert.Empty(c.T, c.Advised(exit.Done, "status").Advice)
		c.CreateTopic("payments", 1, []int32{1, 2, 3})
		c.Follow(c.Advised(exit.Failed, "status --ignore-topic deleted"), advice.Repair)
	})
}

func TestStatusWarnsOfUnguardedTopics(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.SetTopicConfig("orders", "unclean.leader.election.enable", "true")
		c.Run(exit.Done, "status -v", "disables the truncation guard of orders")
	})
}

func TestStatusLargeCluster(t *testing.T) {
	tier.Shard(t, "exhaustive")
	opts := []kfake.Opt{kfake.NumBrokers(5)}
	for i := range 1000 {
		opts = append(opts, kfake.SeedTopics(100, fmt.Sprintf("topic-%013d", i)))
	}
	c, err := kfake.NewCluster(opts...)
	require.NoError(t, err)
	defer c.Close()
	reportGeneration(c)
	address := c.ListenAddrs()[0]
	demote := clitest.Command(t, "demote", "4", "--yes", "--timeout", "1ms", "--bootstrap-server", address)
	out, err := demote.CombinedOutput()
	require.Error(t, err, "demote must time out, because kfake never shrinks an ISR")
	require.Contains(t, string(out), "observers: none -> 4")

	cmd := clitest.Command(t, "status", "--bootstrap-server", address)
	text, err := cmd.Output()
	require.Error(t, err, "broker 4 has only some of the partitions")
	assert.Contains(t, string(text), "100,000 of 100,000 partitions accept writes")
	assert.Contains(t, string(text), "Observer lag  at most 0 records")
	used := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	t.Logf("%v of processor time, %d MB", used, cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss>>10)
}

// followRepair carries out the first of the procedures that is a repair.
func followRepair(c ctltest.Console, procedures []advice.Procedure) {
	var outcome ctltest.Outcome
	outcome.Advice = procedures
	c.Follow(outcome, advice.Repair)
}

// Leaders reject writes because of the lag limit, and status suggests several alternatives. Each alternative, except
// the purely diagnostic lag command, must be enough to make writes work again.
func TestStatusAdviceEndsRefusals(t *testing.T) {
	tests := []struct {
		name  string
		key   string
		fault func(*ctltest.Incident)
		want  []advice.Kind
	}{
		{
			name:  "an offline observer",
			key:   "observer.max.lag.ms",
			fault: func(c *ctltest.Incident) { c.Stop(4) },
			want:  []advice.Kind{advice.StartBrokers, advice.DisableMaxLag},
		},
		{
			name:  "the lag limit is set for one topic",
			key:   "observer.topic.orders.max.lag.ms",
			fault: func(c *ctltest.Incident) { c.Stop(4) },
			want:  []advice.Kind{advice.StartBrokers, advice.DisableMaxLag},
		},
		{
			name:  "a stopped fetcher with a complete log",
			key:   "observer.max.lag.ms",
			fault: func(c *ctltest.Incident) { c.Pause(4) },
			want:  []advice.Kind{advice.RestartBrokers, advice.Lag, advice.DisableMaxLag},
		},
	}
	for _, test := range tests {
		for i, kind := range test.want {
			t.Run(test.name+"/"+string(kind), func(t *testing.T) {
				ctltest.WithIncident(t, fakekafka.Spec{}, 2, ctltest.OneObserver, func(c *ctltest.Incident) {
					c.SetDefault(test.key, "5000")
					test.fault(c)
					require.Empty(c.T, c.Write("orders", 1))
					report := c.Status(exit.Failed)
					require.Equal(c.T, status.Failing, report.Verdict)
					require.Equal(c.T, status.Refusals{MaxLag: 2}, report.Refused)
					require.Zero(c.T, report.Writable+report.Uncertain())
					require.Len(c.T, report.Advice, len(test.want))
					require.Equal(c.T, kind, report.Advice[i].Steps[0].Kind)
					if kind != advice.Lag {
						followRepair(c.Console, report.Advice[i:])
						require.Len(c.T, c.Write("orders", 1), 2)
					}
				})
			})
		}
	}
}

// Promoting observer 4 would leave only the offline observer 5 to satisfy the lag limit.
func TestStatusKeepsTheLastObserverOfABoundListed(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.TwoObservers, func(c *ctltest.Incident) {
		c.SetDefault("observer.max.lag.ms", "5000")
		c.Kill(2, 3, 5)
		report := c.Status(exit.Failed)
		followRepair(c.Console, report.Advice[1:])
		require.Len(c.T, c.Write("orders", 1), 1)
	})
}

func TestStatusIgnoresBriefRefusal(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.SetDefault("observer.max.lag.ms", "5000")
		c.Pause(4)
		time.AfterFunc(900*time.Millisecond, func() { c.Resume(4) })
		c.Run(exit.Done, "status")
	})
}

func TestStatusReportsExpiredLease(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 2, ctltest.TwoObservers, func(c *ctltest.Incident) {
		c.SetDefault("observer.lease.ms", "9000")
		c.Kill(101, 102)
		require.Equal(c.T, 2, c.Status(exit.Failed).Writable)
		c.Kill(5)
		report := c.Status(exit.Failed)
		require.Equal(c.T, status.Refusals{Lease: 2}, report.Refused)
		require.Equal(c.T, advice.StartControllers, report.Advice[0].Steps[0].Kind)
	})
}

func TestStatusReportsSavedRecords(t *testing.T) {
	ctltest.WithIncident(t, oneMinimalBroker, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Diverge()
		c.Stop(3)
		c.Intercept(func(_ int, broker int32, req kmsg.Request) error {
			describe, ok := req.(*kmsg.DescribeConfigsRequest)
			if ok && broker == 5 && describe.Resources[0].ResourceName == "5" {
				return syscall.ECONNRESET
			}
			return nil
		})
		brokers := c.Status(exit.Failed).Brokers
		assert.Equal(c.T, kafka.Known([]kafka.SavedRecords{}), brokers[0].SavedRecords)
		assert.False(c.T, brokers[1].SavedRecords.Known, "the minimal profile")
		assert.False(c.T, brokers[2].SavedRecords.Known, "offline")
		assert.False(c.T, brokers[4].SavedRecords.Known, "the request fails")
		require.Len(c.T, brokers[3].SavedRecords.Value, 1)
		assert.Equal(c.T, "orders-0", brokers[3].SavedRecords.Value[0].String())
		assert.Positive(c.T, brokers[3].SavedRecords.Value[0].Bytes)
	})
}

// An automatically promoted observer stays in the ISR only temporarily, so it does not make a restart safe.
func TestCanRestartDoesNotCountOnHeldObserver(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, []int32{1, 2, 4}, func(c *ctltest.Incident) {
		c.Run(exit.Done, "policy on")
		c.Stop(2)
		c.Start(2)
		require.Len(c.T, c.Partition("orders", 0).ISR, 3)
		require.Empty(c.T, c.Status(exit.Done).DoNot)
		c.Run(exit.Failed, "status --can-restart 1")
		c.Run(exit.Done, "status --can-restart 4")
		c.Run(exit.Done, "policy always")
		c.Run(exit.Done, "status --can-restart 1")
	})
}

// Promoting observer 4 would help orders, but leave only the offline observer 5 to satisfy the lag limit of payments.
func TestStatusAdviceStopsNoOtherTopic(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, []int32{1, 2, 4}, func(c *ctltest.Incident) {
		c.CreateTopic("payments", 1, []int32{1, 3, 4, 5})
		c.SetDefault("observer.max.lag.ms", "5000")
		c.Kill(2, 5)
		followRepair(c.Console, c.Status(exit.Failed).Advice[1:])
		require.Equal(c.T, 2, c.Status(exit.Failed).Writable)
	})
}

func TestCanRestartRemediesWork(t *testing.T) {
	tests := []struct {
		name  string
		racks string
		setup string
		want  advice.Kind
	}{
		{name: "two sites have no broker to spare", racks: "east east west west", want: advice.SetPolicy},
		{
			name:  "the topic overrides the policy",
			racks: "east east west west",
			setup: "policy on --topic orders",
			want:  advice.SetPolicy,
		},
		{name: "a broker is free", racks: "east east west west east", want: advice.Protect},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			ctltest.WithConsole(t, test.racks, func(c ctltest.Console) {
				c.SetDefault("observer.racks", "west")
				c.CreateTopic("orders", 2, []int32{1, 2, 3, 4})
				c.Run(exit.Done, cmp.Or(test.setup, "status"))
				var check status.RestartCheck
				result := c.Expect(exit.Failed, strings.Fields("status --can-restart 1 -o json"))
				require.NoError(t, json.Unmarshal([]byte(result.Stdout), &check))
				require.Len(t, check.Remedies, 1)
				require.Equal(t, test.want, check.Remedies[0].Kind)
				c.Expect(exit.Done, check.Remedies[0].Args(advice.Connection{}))
				c.Run(exit.Done, "status --can-restart 1")
			})
		})
	}
}

func TestCanRestartHonorsIgnoredTopics(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.CreateTopic("scratch", 1, []int32{1})
		c.Run(exit.Failed, "status --can-restart 1")
		c.Run(exit.Done, "status --can-restart 1 --ignore-topic scratch")
	})
}

func TestStatusRepairsSingleFullReplica(t *testing.T) {
	for name, racks := range map[string]string{"a broker is free": "east west west east", "none is": "east west west"} {
		t.Run(name, func(t *testing.T) {
			ctltest.WithConsole(t, racks, func(c ctltest.Console) {
				c.SetDefault("observer.racks", "west")
				c.CreateTopic("orders", 1, []int32{1, 2, 3})
				c.SetTopicConfig("orders", "min.insync.replicas", "1")
				report := c.Status(exit.Failed)
				require.Equal(t, status.Degraded, report.Verdict)
				followRepair(c, report.Advice)
				c.Run(exit.Done, "status")
			})
		})
	}
}

func TestStatusExtendsTheObserverOfOtherTopics(t *testing.T) {
	ctltest.WithConsole(t, "a b c d", func(c ctltest.Console) {
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		c.CreateTopic("payments", 1, []int32{1, 2, 3})
		c.Run(exit.Done, "protect orders --observer 4")
		outcome := c.Advised(exit.Failed, "status")
		require.Equal(t, advice.Protect, c.Steps(outcome, advice.Repair)[0].Kind)
		c.Follow(outcome, advice.Repair)
		c.Run(exit.Done, "status")
	})
}

// Brokers that have just died are still in the metadata. Status must find the surviving brokers, however many have
// died.
func TestStatusFindsTheBrokersThatRespond(t *testing.T) {
	ctltest.WithConsole(t, "a a a a b b b", func(c ctltest.Console) {
		c.CreateTopic("orders", 1, []int32{5, 6, 7})
		c.Intercept(func(_ int, broker int32, req kmsg.Request) error {
			_, forwarded := req.(*kmsg.DescribeQuorumRequest)
			// Broker 5 responds, but is cut off from the controllers.
			if broker >= 1 && broker <= 4 || forwarded && broker != 6 && broker != 7 {
				return os.ErrDeadlineExceeded
			}
			return nil
		})
		require.Equal(t, status.QuorumAvailable, c.Status(exit.Failed).Quorum.State)
	})
}
