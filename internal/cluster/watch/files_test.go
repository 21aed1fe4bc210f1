package watch_test

import (
	"context"
	"errors"
	"os"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/test/fakekafka"
)

// files is a watcher of a cluster whose observer.ids files list brokers 4 and 5.
type files struct {
	*fixture
	// reachable are the nodes to which the distributor writes, after the delay. It then returns the result of end.
	reachable []int32
	delay     time.Duration
	end       func(context.Context) error
}

var (
	controllers = []int32{101, 102, 103}
	allNodes    = []int32{101, 102, 103, 1, 2, 3, 4, 5}
)

func succeed(context.Context) error  { return nil }
func fail(context.Context) error     { return errors.New("disk full") }
func hang(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }

// withFiles runs test with each profile, once the watcher has seen the cluster.
func withFiles(t *testing.T, test func(f *files)) {
	for profile, minimal := range map[string][]int32{"minimal": {1, 2, 3, 4, 5}, "full": nil} {
		t.Run(profile, func(t *testing.T) {
			withSpec(t, fakekafka.Spec{Minimal: minimal, ObserverFile: []int32{4, 5}}, func(base *fixture) {
				f := &files{fixture: base, reachable: allNodes, end: succeed}
				require.NoError(f, kafka.NewClient(f.Cluster).UpdateObservers(f.Context(), kafka.ConfigUpdates{idsKey: nil}))
				f.options.Distribute = f.distribute
				f.restart()
				f.run(10*time.Second, "", 1, 2, 3)
				test(f)
			})
		})
	}
}

func (f *files) distribute(ctx context.Context, content string) (string, error) {
	ids := lo.FilterMap(strings.Split(content, ","), func(word string, _ int) (int32, bool) {
		id, err := strconv.Atoi(word)
		return int32(id), err == nil
	})
	nodes, end := f.reachable, f.end
	time.AfterFunc(f.delay, func() { f.WriteObserverFile(ids, nodes...) })
	return "the program's output", end(ctx)
}

// run scans every 5 s for the given time. It then requires the ISR of orders, and the events of the audit log that
// change a role.
func (f *files) run(duration time.Duration, events string, isr ...int32) {
	f.Helper()
	for end := time.Now().Add(duration); time.Now().Before(end); {
		<-time.After(5 * time.Second)
		f.watcher.Scan(f.Context())
		synctest.Wait()
	}
	require.ElementsMatch(f, isr, f.Partition("orders", 0).ISR)
	roleChanges := lo.Without(strings.Fields(f.audited()), "started", "redistribute", "distributed", "failed")
	require.Equal(f, events, strings.Join(roleChanges, " "))
}

func (f *files) requireEverywhere(list ...int32) {
	f.Helper()
	for _, node := range allNodes {
		require.ElementsMatch(f, list, f.ObserverFile(node), "node %d", node)
	}
}

func (f *files) auditText() string {
	text, err := os.ReadFile(f.auditLog())
	require.NoError(f, err)
	return string(text)
}

const cycle = "promote promoted demote demoted"

var fileRules = map[string]func(f *files){
	"nodes return with old files": func(f *files) {
		f.Kill(101, 1, 2)
		f.reachable, f.end = lo.Without(allNodes, 101, 1, 2), fail
		f.run(10*time.Second, "promote promoted", 3, 4)
		assert.Contains(f, f.audited(), "failed")
		assert.Contains(f, f.auditText(), "the program's output")

		f.Start(101, 1, 2)
		f.reachable, f.end = allNodes, succeed
		f.run(5*time.Second, "promote promoted", 1, 2, 3, 4)
		f.requireEverywhere(5)
		f.run(10*time.Minute, cycle, 1, 2, 3)
		f.requireEverywhere(4, 5)
	},
	"only brokers that have missed the promotion are running": func(f *files) {
		f.Kill(1, 2)
		f.reachable = lo.Without(allNodes, 1, 2)
		f.run(10*time.Second, "promote promoted", 3, 4)
		f.Start(1, 2)
		f.Kill(3, 4, 5)
		f.reachable = allNodes
		f.run(time.Minute, "promote promoted", 1, 2)
		f.requireEverywhere(5)
	},
	"a controller was missed without an error": func(f *files) {
		f.Kill(1, 2)
		f.reachable = []int32{3, 4, 5}
		f.run(time.Minute, "promote", 3)
		f.reachable = allNodes
		f.run(30*time.Second, "promote promoted", 3, 4)
	},
	"a promotion takes effect after the outage has ended": func(f *files) {
		f.options.Cooldown = 0
		f.restart()
		f.Kill(1, 2)
		f.delay = 62 * time.Second
		f.run(5*time.Second, "promote", 3)
		f.Start(1, 2)
		f.run(30*time.Second, "promote demote", 1, 2, 3)
		f.run(10*time.Minute, "promote demote demoted", 1, 2, 3)
		f.requireEverywhere(4, 5)
	},
	"watch stops between the brokers and the controllers": func(f *files) {
		f.Kill(1, 2)
		f.run(10*time.Second, "promote promoted", 3, 4)
		f.Start(1, 2)
		f.run(10*time.Second, "promote promoted", 1, 2, 3, 4)
		f.reachable, f.end = lo.Without(allNodes, controllers...), hang
		<-time.After(time.Hour)
		f.run(10*time.Second, "promote promoted demote", 1, 2, 3)

		f.reachable, f.end = allNodes, succeed
		f.restart()
		f.run(10*time.Second, cycle, 1, 2, 3)
		f.requireEverywhere(4, 5)
		<-time.After(time.Minute) // the stopped run ends
	},
	"a demotion is not done until a standby controller has the list": func(f *files) {
		f.Kill(1, 2)
		f.run(10*time.Second, "promote promoted", 3, 4)
		f.Start(1, 2)
		f.run(10*time.Second, "promote promoted", 1, 2, 3, 4)
		f.reachable, f.end = lo.Without(allNodes, 103), fail
		f.run(10*time.Minute, "promote promoted demote", 1, 2, 3)

		f.reachable, f.end = allNodes, succeed
		f.run(2*time.Minute, cycle, 1, 2, 3)
		f.requireEverywhere(4, 5)
	},
	"a host that hangs delays no second promotion": func(f *files) {
		f.CreateTopic("payments", 1, []int32{1, 2, 3, 5})
		f.Kill(1, 2)
		f.reachable, f.end = lo.Without(allNodes, 4), hang
		f.run(15*time.Second, "promote promoted promote promoted", 3, 4)
		assert.ElementsMatch(f, []int32{3, 5}, f.Partition("payments", 0).ISR)
		f.watcher.Wait()
	},
	"a file that a broker cannot read is written again": func(f *files) {
		f.DamageObserverFile(2)
		f.run(5*time.Second, "", 1, 2, 3)
		assert.Contains(f, f.metrics(), `id="file-unreadable"`)
		f.run(30*time.Second, "", 1, 2, 3)
		assert.NotContains(f, f.metrics(), `id="file-unreadable"`)
	},
	"an operator's list is adopted, even if it spreads slowly": func(f *files) {
		f.WriteObserverFile([]int32{5}, 1, 2)
		f.run(10*time.Second, "", 1, 2, 3)
		f.WriteObserverFile([]int32{5}, 101, 102, 103, 3, 4, 5)
		f.run(time.Hour, "", 1, 2, 3, 4)
		f.requireEverywhere(5)
	},
	"an operator's list is adopted although a broker cannot read it": func(f *files) {
		f.WriteObserverFile([]int32{5}, lo.Without(allNodes, 5)...)
		f.DamageObserverFile(5)
		f.run(time.Minute, "", 1, 2, 3, 4)
		f.requireEverywhere(5)
	},
	"an operator's list is adopted after a restart": func(f *files) {
		f.Kill(1, 2)
		f.run(10*time.Second, "promote promoted", 3, 4)
		f.WriteObserverFile(nil, 3, 4, 5)
		f.restart()
		f.run(time.Minute, "promote promoted released", 3, 4)
		f.requireEverywhere()
	},
	"an operator's list is completed on the controllers": func(f *files) {
		f.WriteObserverFile([]int32{5}, 1, 2, 3, 4, 5)
		f.run(time.Minute, "", 1, 2, 3, 4)
		f.requireEverywhere(5)
	},
	"an operator's promotion is kept if a broker returns with its old file": func(f *files) {
		f.Kill(1, 2, 5)
		f.WriteObserverFile([]int32{5}, 101, 102, 103, 3, 4)
		f.Start(5)
		f.restart()
		f.run(time.Minute, "", 3, 4)
		f.requireEverywhere(5)
	},
	"an operator's promotion for an election is kept if one broker cannot be written": func(f *files) {
		f.reachable, f.end = lo.Without(allNodes, 5), fail
		f.Kill(1, 2, 3)
		f.WriteObserverFile([]int32{5}, 101, 102, 103, 4)
		f.run(time.Minute, "", f.Partition("orders", 0).ISR...)
		assert.Equal(f, []int32{5}, f.ObserverFile(101))
	},
	"a broker that cannot be written prevents no demotion": func(f *files) {
		f.reachable, f.end = lo.Without(allNodes, 5), fail
		f.Kill(1, 2)
		f.run(time.Minute, "promote promoted", 3, 4)
		f.Start(1, 2)
		f.run(time.Hour, "promote promoted demote", 1, 2, 3)
	},
	"a partition without a leader prevents no demotion": func(f *files) {
		f.CreateTopic("scratch", 1, []int32{2, 4})
		f.Kill(1, 2)
		f.run(time.Minute, "promote promoted", 3, 4)
		f.Start(1)
		f.run(time.Hour, cycle, 1, 3)
	},
	"an override ends when another broker fails": func(f *files) {
		f.CreateTopic("scratch", 1, []int32{2, 4})
		f.SetTopicConfig("scratch", "min.insync.replicas", "1")
		f.Kill(1, 2)
		f.run(time.Minute, "promote promoted", 3, 4)
		f.Start(1)
		f.WriteObserverFile([]int32{4, 5}, allNodes...)
		f.run(time.Hour, "promote promoted released", 1, 3)
		f.Kill(1)
		f.run(time.Minute, "promote promoted released promote promoted", 3, 4)
	},
	"a demotion that arrives after the next promotion is not an operator's change": func(f *files) {
		f.Kill(1, 2)
		f.run(time.Minute, "promote promoted", 3, 4)
		f.Start(1, 2)
		f.run(time.Minute, "promote promoted", 1, 2, 3, 4)
		f.delay = 62 * time.Second
		<-time.After(time.Hour)
		f.run(5*time.Second, "promote promoted demote", 1, 2, 3, 4)
		f.WriteObserverFile([]int32{4, 5}, 101, 102, 103, 1, 2)
		f.Kill(1, 2)
		f.Stop(4)
		f.Start(4)
		f.run(30*time.Minute, "promote promoted demote promote promoted", 3, 4)
	},
	"another list on one broker is replaced": func(f *files) {
		f.WriteObserverFile(nil, 3)
		f.run(time.Minute, "", 1, 2, 3)
		f.requireEverywhere(4, 5)
	},
	"new topics are protected": func(f *files) {
		f.options.Protect = true
		f.restart()
		f.CreateAssigned("new", []int32{4, 2, 3}, []int32{1, 2, 3})
		f.run(time.Minute, "protect submitted", 1, 2, 3)
		for partition := range int32(2) {
			assert.ElementsMatch(f, []int32{1, 2, 3}, f.Partition("new", partition).ISR)
			assert.Len(f, f.Partition("new", partition).Replicas, 4)
		}
	},
	"topics with unclean elections are in the audit log": func(f *files) {
		f.SetTopicConfig("orders", "unclean.leader.election.enable", "true")
		f.Kill(1, 2)
		f.run(10*time.Second, "promote promoted", 3, 4)
		assert.Contains(f, f.auditText(), `"uncleanTopics":["orders"]`)
	},
	"files need a distributor": func(f *files) {
		f.options.Distribute = nil
		f.restart()
		f.Kill(1, 2)
		f.run(time.Minute, "", 3)
		assert.Contains(f, f.log.String(), "--distribute")
	},
}

func TestFiles(t *testing.T) {
	for name, test := range fileRules {
		t.Run(name, func(t *testing.T) { withFiles(t, test) })
	}
}

func TestADistributionThatEndsHalfwayIsRepeated(t *testing.T) {
	endings := map[string]func(context.Context) error{"failure": fail, "silent failure": succeed, "hang": hang}
	for name, end := range endings {
		t.Run(name, func(t *testing.T) {
			withFiles(t, func(f *files) {
				f.Kill(1, 2)
				f.reachable, f.end = []int32{101, 102, 103, 4}, end
				f.run(time.Hour, "promote", 3)

				f.reachable, f.end = allNodes, succeed
				f.run(time.Minute, "promote promoted", 3, 4)
			})
		})
	}
}
