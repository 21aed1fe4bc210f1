package observerctl_test

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/ctltest"
)

// [withMinimal] simulates brokers 1 to 5, whose observer.ids files list broker 4. orders is on brokers 1 to 4.

var allNodes = []int32{101, 102, 103, 1, 2, 3, 4, 5}

// provideProgram creates ./distribute, which writes the list on the given nodes, and fails unless that is all of them.
// The model gets the list with the next request, after a call of arrives.
func provideProgram(c ctltest.Console, nodes []int32, arrives func()) {
	script := "#!/bin/sh\nprintf %s \"$1\" > list\necho the program has run\n"
	if len(nodes) < len(allNodes) {
		script += "echo some disk is full; exit 1\n"
	}
	require.NoError(c.T, os.WriteFile("distribute", []byte(script), 0o755))

	var mu sync.Mutex
	c.Intercept(func(int, int32, kmsg.Request) error {
		mu.Lock()
		defer mu.Unlock()
		if content, err := os.ReadFile("list"); err == nil {
			arrives()
			words := lo.Without(strings.Split(string(content), ","), "")
			c.WriteObserverFile(lo.Map(words, func(w string, _ int) int32 { return int32(lo.Must(strconv.Atoi(w))) }), nodes...)
			return os.Remove("list")
		}
		return nil
	})
}

// withUntidyCluster runs test on brokers 1 to 5 with the minimal profile, and no observer. Broker 5 is empty.
func withUntidyCluster(t *testing.T, test func(ctltest.Console)) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		spec := fakekafka.Spec{Racks: strings.Fields("a b c d e"), Minimal: allBrokers}
		c := ctltest.Console{Cluster: fakekafka.New(spec), T: t, Input: "yes\n"}
		c.CreateAssigned("orders", []int32{1, 2, 3}, []int32{2, 3, 4}, []int32{3, 4, 1}, []int32{4, 1, 2})
		c.CreateAssigned("single", []int32{4}, []int32{1})
		c.Write("orders", 5)
		test(c)
	})
}

func TestProtectListsAnObserverOnlyWhenThatIsSafe(t *testing.T) {
	for name, observer := range map[string]int32{"a broker with replicas": 4, "a new broker": 5} {
		t.Run(name, func(t *testing.T) {
			withUntidyCluster(t, func(c ctltest.Console) {
				distributions := 0
				provideProgram(c, allNodes, func() {
					distributions++
					for partition := range int32(4) {
						assert.Len(t, lo.Without(c.Partition("orders", partition).ISR, observer), 3)
					}
					assert.NotContains(t, c.Partition("orders", 0).Replicas, observer, "it would have joined the ISR")
				})
				c.Run(exit.Done, "protect --all --distribute ./distribute --observer "+strconv.Itoa(int(observer)),
					"the program has run")

				assert.Equal(t, 1, distributions)
				report := c.Status(exit.Done)
				assert.Equal(t, report.Partitions, report.Protection.Protected)
				assert.Zero(t, report.AtMinISR)
			})
		})
	}
}

func TestProtectNamesTheOtherTopicsThatLoseAFullReplica(t *testing.T) {
	withUntidyCluster(t, func(c ctltest.Console) {
		c.CreateAssigned("other", []int32{1, 2, 3})
		provideProgram(c, allNodes, func() {})
		c.Run(exit.Done, "protect other --observer 4 --distribute ./distribute --dry-run", "also applies to", "orders")
	})
}

func TestAPartialDistributionFailsAndCanBeRepeated(t *testing.T) {
	for line, want := range map[string][]int32{
		"promote 4": nil, "demote 5": {4, 5}, "drain 4 --to 5": {4, 5}, "protect --all --observer 5": {4, 5},
	} {
		t.Run(line, func(t *testing.T) {
			withMinimal(t, allBrokers, func(c *ctltest.Incident) {
				provideProgram(c.Console, lo.Without(allNodes, 103), func() {})
				c.Run(exit.Failed, line+" --distribute ./distribute", "some disk is full")

				provideProgram(c.Console, allNodes, func() {})
				c.Run(exit.Done, line+" --distribute ./distribute")
				assert.ElementsMatch(c.T, want, c.ObserverFile(103))
			})
		})
	}
}

func TestDrainReplacesAnObserverFromTheFiles(t *testing.T) {
	withMinimal(t, allBrokers, func(c *ctltest.Incident) {
		provideProgram(c.Console, allNodes, func() {})
		c.Run(exit.Done, "drain 4 --to 5 --distribute ./distribute")
		assert.Equal(c.T, []int32{1, 2, 3, 5}, c.Partition("orders", 0).Replicas)
		assert.ElementsMatch(c.T, []int32{1, 2, 3}, c.Partition("orders", 0).ISR)
	})
}

func TestStatusAndDemoteCountThePartitionsWithoutASpare(t *testing.T) {
	withUntidyCluster(t, func(c ctltest.Console) {
		assert.Equal(c.T, 2, c.Status(exit.Failed).AtMinISR, "single has one replica")
		c.Run(exit.Done, "demote 4 --dry-run", "writes stop on 4 partitions")
		c.WriteObserverFile([]int32{4}, allNodes...)
		assert.Equal(c.T, 5, c.Status(exit.Failed).AtMinISR)
	})
}

func TestANeededBrokerIsNotDemoted(t *testing.T) {
	for name, stale := range map[string][]int32{"all files agree": nil, "one broker has missed the promotion": {5}} {
		t.Run(name, func(t *testing.T) {
			withMinimal(t, allBrokers, func(c *ctltest.Incident) {
				c.Kill(2, 3)
				c.WriteObserverFile(nil, lo.Without(allNodes, stale...)...)
				provideProgram(c.Console, allNodes, func() {})
				for _, line := range []string{"demote 4", "protect --all --observer 4"} {
					c.Run(exit.Refused, line+" --distribute ./distribute")
				}
				isDemotion := func(step advice.Step) bool { return step.Kind == advice.Demote }
				for _, procedure := range c.Status(exit.Failed).Advice {
					assert.False(c.T, slices.ContainsFunc(procedure.Steps, isDemotion), "%v", procedure)
				}

				c.Run(exit.Done, "promote 5 --distribute ./distribute")
				assert.Empty(c.T, c.ObserverFile(1))
			})
		})
	}
}

func TestAnUnreadableFileConfirmsNothing(t *testing.T) {
	withMinimal(t, allBrokers, func(c *ctltest.Incident) {
		c.DamageObserverFile(2)
		c.Run(exit.Failed, "status", "AccessDeniedException")
		c.Run(exit.Failed, "demote 4", "AccessDeniedException")
	})
}

func TestTheRestartCheckWorksWhileThePatchIsInstalled(t *testing.T) {
	for patched := range len(allBrokers) {
		synctest.Test(t, func(t *testing.T) {
			spec := fakekafka.Spec{Racks: make([]string, 5), Minimal: allBrokers[:patched], Stock: allBrokers[patched:]}
			c := ctltest.Console{Cluster: fakekafka.New(spec), T: t}
			c.CreateTopic("orders", 1, []int32{1, 2, 3})
			c.Run(exit.Done, "status --can-restart 2")
			c.Stop(1)
			c.Run(exit.Failed, "status --can-restart 2")
		})
	}
}

func TestAStockBrokerPreventsNoPromotion(t *testing.T) {
	withFile(t, fakekafka.Spec{Minimal: allBrokers[:4], Stock: allBrokers[4:]}, func(c *ctltest.Incident) {
		c.Kill(2, 3)
		provideProgram(c.Console, allNodes, func() {})
		c.Run(exit.Done, "promote 4 --distribute ./distribute")
	})
}

func TestStatusPointsToTheFileOfTheController(t *testing.T) {
	spec := fakekafka.Spec{Minimal: allBrokers, ObserverFile: []int32{4}}
	ctltest.WithIncident(t, spec, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.WriteObserverFile(nil, allBrokers...)

		require.Equal(t, advice.CheckControllerFiles, c.Status(exit.Failed).Advice[0].Steps[0].Kind)
	})
}

func TestStatusSaysThatAStoredListOverridesOtherFiles(t *testing.T) {
	spec := fakekafka.Spec{Minimal: allBrokers, ObserverFile: []int32{4}}
	ctltest.WithIncident(t, spec, 1, ctltest.OneObserver, func(c *ctltest.Incident) {
		c.SetDefault("observer.broker.ids", "4")
		require.False(t, c.Status(exit.Done).Observers.IgnoresFiles)

		c.WriteObserverFile(nil, 2)
		require.True(t, c.Status(exit.Done).Observers.IgnoresFiles)
	})
}
