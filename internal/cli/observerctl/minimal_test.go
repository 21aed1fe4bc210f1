package observerctl_test

import (
	"io"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/cluster/watch"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
)

const runbook = "help runbook"

var (
	allBrokers       = []int32{1, 2, 3, 4, 5}
	oneMinimalBroker = fakekafka.Spec{Minimal: []int32{2}}
)

// withMinimal runs test on a cluster whose observer.ids files list broker 4. The brokers in minimal run the minimal
// patch, and all other brokers run the full patch.
func withMinimal(t *testing.T, minimal []int32, test func(*ctltest.Incident)) {
	withFile(t, fakekafka.Spec{Minimal: minimal}, test)
}

func withFile(t *testing.T, spec fakekafka.Spec, test func(*ctltest.Incident)) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		spec.Racks, spec.ObserverFile = strings.Fields("a b c d e"), []int32{4}
		c := &ctltest.Incident{Console: ctltest.Console{Cluster: fakekafka.New(spec), T: t, Input: "yes\n"}}
		c.CreateTopic("orders", 1, ctltest.OneObserver)
		c.WriteOrders(5)
		require.ElementsMatch(t, []int32{1, 2, 3}, c.Partition("orders", 0).ISR)
		test(c)
	})
}

func TestAdviceWithTheMinimalProfile(t *testing.T) {
	type kinds = []advice.Kind
	tests := []struct {
		name  string
		fault func(*ctltest.Incident)
		want  kinds
	}{
		{"two zones are lost", func(c *ctltest.Incident) { c.Kill(1, 2) }, kinds{advice.SetPolicy, advice.StartBrokers}},
		{
			"all full replicas are lost",
			func(c *ctltest.Incident) { c.Kill(1, 2, 3) },
			kinds{advice.StartBrokers, advice.StopBrokers, advice.Elect},
		},
		{
			"a topic has no observer",
			func(c *ctltest.Incident) { c.CreateTopic("new", 1, []int32{1, 2, 3}) },
			kinds{advice.Protect},
		},
		{
			"a promotion was not undone",
			func(c *ctltest.Incident) { c.WriteObserverFile(nil, 101, 102, 103, 1, 2, 3, 4, 5) },
			kinds{advice.Demote},
		},
		{"a broker has another list", func(c *ctltest.Incident) { c.WriteObserverFile(nil, 2) }, kinds{advice.Demote}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withMinimal(t, allBrokers, func(c *ctltest.Incident) {
				test.fault(c)
				assert.Equal(c.T, test.want, advisedKinds(c.Status(exit.Failed).Advice))
			})
		})
	}
}

func advisedKinds(procedures []advice.Procedure) (kinds []advice.Kind) {
	for _, procedure := range procedures {
		for _, step := range procedure.Steps {
			kinds = append(kinds, step.Kind)
		}
	}
	return lo.Uniq(kinds)
}

func TestTheMinimalProfileNeedsNoFile(t *testing.T) {
	for _, observer := range []string{"--observer 4", "--rack d"} {
		withUntidyCluster(t, func(c ctltest.Console) {
			for _, step := range []struct {
				line, list string
				inSync     bool
			}{
				{"protect --all " + observer, "4", false},
				{"promote 4", "", true},
				{"demote --rack d", "4", false},
				{"policy always", "4", true},
				{"policy on", "4", false},
				{"policy off", "4", false},
				{"drain 5", "4", false},
				{"drain 4 --to 5", "4,5", false},
			} {
				c.Run(exit.Done, step.line)
				assert.Equal(t, step.list, c.Defaults()["observer.broker.ids"], step.line)
				assert.Equal(t, step.inSync, slices.Contains(c.Partition("orders", 0).ISR, 4), step.line)
			}

			c.SetDefault("observer.count", "1") // left from the full profile
			c.Run(exit.Done, "policy reset --invalid")
			c.Status(exit.Done)
		})
	}
}

func TestAnInvalidListOrPolicyIsRepairedWithoutChangingARole(t *testing.T) {
	for _, minimal := range [][]int32{allBrokers, nil} {
		for _, keys := range [][]string{{"broker.ids"}, {"promotion"}, {"broker.ids", "promotion"}} {
			ctltest.WithIncident(t, fakekafka.Spec{Minimal: minimal}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
				for _, key := range keys {
					c.SetDefault("observer."+key, "4;5")
				}
				for range keys {
					c.Run(exit.Failed, "status --can-restart 2", "4;5")
					for _, line := range []string{"promote 4", "protect --all", "drain 4", "policy"} {
						c.Run(exit.Refused, line, "4;5")
					}

					report := c.Status(exit.Failed)
					assert.Equal(t, 1, report.Protection.Unknown)
					c.Run(exit.Done, strings.Join(report.Advice[0].Steps[0].Args(advice.Connection{}), " "))
					assert.NotContains(t, c.Partition("orders", 0).ISR, int32(4))
				}
				c.Status(exit.Done)
			})
		}
	}
}

func TestTheRepairOfAnInvalidListOmitsNoObserver(t *testing.T) {
	tests := map[string]func(c *ctltest.Incident){
		"both are behind": func(c *ctltest.Incident) { c.Pause(4, 5) },
		"one is offline":  func(c *ctltest.Incident) { c.Kill(5) },
	}
	for name, fault := range tests {
		t.Run(name, func(t *testing.T) {
			ctltest.WithIncident(t, fakekafka.Spec{Minimal: allBrokers}, 1, allBrokers, func(c *ctltest.Incident) {
				c.SetDefault("observer.broker.ids", "4;5")
				fault(c)
				c.WriteOrders(5)
				requireAdvice(c, advice.ListObservers)
				c.Run(exit.Done, "demote 4 5")
			})
		})
	}
}

// scanOnce runs a scan of 'watch --promote --protect'.
func scanOnce(c ctltest.Console, stateDir string) {
	journal, err := watch.OpenJournal(stateDir, "")
	require.NoError(c.T, err)
	defer journal.Close()
	connect := func() (*kafka.Client, error) { return kafka.NewClient(c.Cluster), nil }
	options := watch.Options{Promote: true, Protect: true, Timeout: time.Minute}
	watcher := watch.New(connect, journal, watch.NewLogger(io.Discard), options)
	defer watcher.Close()
	watcher.Scan(c.T.Context())
}

func TestTheDefaultStateDirectoryOfWatch(t *testing.T) {
	state := t.TempDir()
	t.Setenv("STATE_DIRECTORY", "")
	t.Setenv("XDG_STATE_HOME", state)
	withOneObserver(t, func(c ctltest.Console) {
		c.Run(exit.Usage, "watch --promote --listen nonsense") // fails only after it has opened the directory
		assert.FileExists(c.T, state+"/observer-patch/watch-simulated/audit.jsonl")
	})
}

func TestATopicFromAPromotionKeepsItsReplicationFactor(t *testing.T) {
	ctltest.WithConsole(t, "a b c d e", func(c ctltest.Console) {
		c.CreateTopic("orders", 1, []int32{1, 2, 3})
		c.Run(exit.Done, "protect --all --observer 4")
		c.Run(exit.Done, "promote 4")
		c.CreateTopic("wide", 1, []int32{1, 2, 3, 4})
		c.Run(exit.Done, "demote 4")

		scanOnce(c, c.T.TempDir())
		c.RequireReplicas("wide", 1, 2, 3, 5, 4)
		c.RequireReplicas("orders", 1, 2, 3, 4)
	})
}

// dropStateRequests is an interceptor under which no broker reports its state.
func dropStateRequests(_ int, _ int32, req kmsg.Request) error {
	describe, ok := req.(*kmsg.DescribeConfigsRequest)
	if ok && slices.Contains(describe.Resources[0].ConfigNames, "observer.state") {
		return syscall.ECONNRESET
	}
	return nil
}

func TestAnUnknownPatchIsNotTheFullPatch(t *testing.T) {
	withFile(t, fakekafka.Spec{Stock: allBrokers}, func(c *ctltest.Incident) {
		c.Intercept(dropStateRequests)

		c.Run(exit.Refused, "policy on")
		require.NotContains(c.T, c.Defaults(), "observer.promotion")
	})
}

func TestStatusUndoesAForgottenPromotion(t *testing.T) {
	// Each scan is by a new watcher, which has lost the state of the one before.
	scan := func(c ctltest.Console) { scanOnce(c, c.T.TempDir()) }
	tests := []struct {
		name, protect, byHand, want string
	}{
		{name: "by watch", protect: "--observer 4", want: "policy off"},
		{name: "by hand", protect: "--observer 4", byHand: "promote 4", want: "demote 4"},
		{name: "one of two by hand", protect: "--observer 4,5 --count 2", byHand: "promote 4", want: "demote 4"},
		{name: "both by hand", protect: "--observer 4,5", byHand: "promote 4 5", want: "demote 4 5"},
	}
	for _, test := range tests {
		for profile, minimal := range map[string][]int32{"minimal": allBrokers, "full": nil} {
			t.Run(test.name+"/"+profile, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					spec := fakekafka.Spec{Racks: make([]string, 5), Minimal: minimal}
					c := ctltest.Console{Cluster: fakekafka.New(spec), T: t, Input: "yes\n"}
					c.CreateTopic("orders", 2, []int32{1, 2, 3})
					c.Run(exit.Done, "protect --all "+test.protect)

					c.Kill(1, 2)
					if test.byHand != "" {
						c.Run(exit.Done, test.byHand)
					}
					scan(c)
					scan(c)
					require.Len(t, c.Write("orders", 1), 2)
					c.Start(1, 2)
					code := exit.Done
					if test.byHand != "" {
						code = exit.Failed
						c.CreateTopic("new", 1, []int32{4, 1, 2})
						scan(c)
						assert.Equal(t, []int32{4, 1, 2}, c.Partition("new", 0).Replicas)
					}

					procedures := c.Status(code).Advice
					require.Len(t, procedures, 1)
					steps := procedures[0].Steps
					require.Len(t, steps, 1)
					require.Equal(t, strings.Fields(test.want), steps[0].Args(advice.Connection{}))
					c.Run(exit.Done, test.want)
					assert.NotContains(t, c.Defaults(), "observer.note.promotions.0")
					scan(c)
					c.Status(exit.Done)
				})
			})
		}
	}
}

func TestStatusAdvisesNoDemotionBelowTheLayout(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{Minimal: allBrokers}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		for _, line := range []string{"protect --all", "promote 4", "demote 1 2"} {
			c.Run(exit.Done, line)
		}

		for _, procedure := range c.Status(exit.Failed).Advice {
			for _, step := range procedure.Steps {
				assert.NotEqual(c.T, advice.Demote, step.Kind)
			}
		}
	})
}

func TestPolicyStaysOnWhileWritesDependOnIt(t *testing.T) {
	ctltest.WithIncident(t, fakekafka.Spec{Minimal: allBrokers}, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.Run(exit.Done, "policy on")
		c.Kill(2, 3)
		c.WriteOrders(1)
		c.RunReadOnly(exit.Refused, "policy off", "broker 4")

		c.Start(2)
		c.Run(exit.Done, "policy off")
	})
}

func TestWatchKeepsThePolicyThatAnOperatorHasConfirmed(t *testing.T) {
	for name, delay := range map[string]time.Duration{"before the scan": 0, "between its two checks": time.Second} {
		t.Run(name, func(t *testing.T) {
			withOneObserver(t, func(c ctltest.Console) {
				state := c.T.TempDir()
				c.Kill(1, 2)
				scanOnce(c, state)
				require.Contains(c.T, c.Defaults(), "observer.promotion")
				c.Start(1, 2)

				time.AfterFunc(time.Hour+delay, func() { c.Run(exit.Done, "policy on") })
				<-time.After(time.Hour + time.Second/2)
				scanOnce(c, state)
				scanOnce(c, state)
				require.Equal(c.T, string(kafka.UnderMinISR), c.Defaults()["observer.promotion"])
			})
		})
	}
}

func TestStatusRecognizesAPromotedObserverAfterADrain(t *testing.T) {
	for _, drain := range []string{"drain 2 3 --to 5,6", "drain 1 2 --to 5,6"} {
		ctltest.WithConsole(t, "a a a a a a", func(c ctltest.Console) {
			c.CreateTopic("orders", 3, []int32{1, 2, 3})
			for _, line := range []string{"protect --all --observer 4", "promote 4", drain} {
				c.Run(exit.Done, line)
			}

			procedures := c.Status(exit.Failed).Advice
			require.Len(c.T, procedures, 1)
			require.Equal(c.T, []string{"demote", "4"}, procedures[0].Steps[0].Args(advice.Connection{}))
		})
	}
}

func TestStatusUndoesAMistakenDemotion(t *testing.T) {
	withOneObserver(t, func(c ctltest.Console) {
		c.Run(exit.Done, "demote 3")

		procedures := c.Status(exit.Failed).Advice
		require.Len(c.T, procedures, 1)
		require.Equal(c.T, []string{"promote", "3"}, procedures[0].Steps[0].Args(advice.Connection{}))
		c.Run(exit.Done, "promote 3")
		c.Status(exit.Done)
	})
}

func TestPromoteSaysThatABrokerIsNoObserver(t *testing.T) {
	withOneObserver(t, func(c ctltest.Console) {
		c.RunReadOnly(exit.Done, "promote 3 --dry-run", "Not on the observer list: broker 3")
	})
}

func TestTheRestartCheckRefusesWhileStockBrokersHideAListOrPolicy(t *testing.T) {
	for key, code := range map[string]int{"broker.ids": exit.Failed, "promotion": exit.Failed, "count": exit.Done} {
		synctest.Test(t, func(t *testing.T) {
			spec := fakekafka.Spec{Racks: strings.Fields("a b c d e"), Stock: allBrokers}
			c := ctltest.Console{Cluster: fakekafka.New(spec), T: t}
			c.CreateTopic("orders", 1, []int32{1, 2, 3})
			c.SetDefault("observer."+key, "on")
			c.Run(code, "status --can-restart 2")
			assert.Equal(t, code == exit.Failed, slices.Contains(c.Status(exit.Failed).Findings.IDs(), "roles-hidden"))
		})
	}
}

func TestAnInvalidPolicyIsReportedDuringTheUpgrade(t *testing.T) {
	spec := fakekafka.Spec{Minimal: []int32{1}, Stock: []int32{2, 3, 4, 5}}
	ctltest.WithIncident(t, spec, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.SetDefault("observer.promotion", "on")
		report := c.Status(exit.Failed)
		require.Contains(t, report.Findings.IDs(), status.ID("roles-ambiguous"))
		require.Empty(t, report.Advice, "the commands that repair it need the patch on all brokers")
	})
}

func TestARepairSaysHowToKeepThePromotionOnWhichWritesDepend(t *testing.T) {
	const reset = "policy reset --invalid"
	for _, test := range []struct{ promote, key, repair string }{
		{"policy on", "observer.promotion", reset},
		{"promote 4", "observer.broker.ids", "demote 4"},
		{"policy on --topic orders", "observer.topic.orders.promotion", reset},
		{"promote 4 --topic orders", "observer.topic.orders.broker.ids", reset},
	} {
		t.Run(test.key, func(t *testing.T) {
			withOneObserver(t, func(c ctltest.Console) {
				c.Run(exit.Done, test.promote)
				c.Kill(2, 3)
				c.SetDefault(test.key, "4;")
				require.Contains(t, c.Try(c.T.Context(), strings.Fields(test.repair)...).Output(), "observerctl promote 4")
				require.NotEqual(t, "4;", c.Defaults()[test.key])

				c.Run(exit.Done, "promote 4")
				c.Kill(4)
				c.Start(4)
				require.ElementsMatch(t, []int32{1, 4}, c.Partition("orders", 0).ISR)
			})
		})
	}
}

func TestAnInvalidPolicyIsNotDeletedWithoutAChoice(t *testing.T) {
	withOneObserver(t, func(c ctltest.Console) {
		c.Run(exit.Done, "policy on")
		c.SetDefault("observer.promotion", "on")
		require.Equal(t, []string{"policy", "on"}, c.Status(exit.Failed).Advice[0].Steps[0].Args(advice.Connection{}))
	})
}
