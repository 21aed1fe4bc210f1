package watch_test

import (
	"context"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/watch"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/tier"
)

// In the [fixture], orders is on brokers 1 to 4, and brokers 4 and 5 are observers. f.scan(d, policy) waits for d, lets
// the watcher scan once, and requires that this is then the default promotion policy.

// withProtection runs test with watch --protect, which adds observers to new topics. The watcher has already seen
// orders, but not the topic "new" on brokers 1 to 3. That topic has 3 replicas until it is protected, and then 4.
func withProtection(t *testing.T, test func(f *fixture)) {
	withFixture(t, "4.1", func(f *fixture) {
		f.options.Protect = true
		f.options.Throttle = 50_000_000
		f.restart()
		f.scans(1)
		f.CreateTopic("new", 2, []int32{1, 2, 3})
		f.Write("new", 20)
		f.log.Reset()
		require.NoError(f, os.Remove(f.auditLog()))
		test(f)
	})
}

func (f *fixture) scans(n int) {
	for range n {
		<-time.After(f.options.Interval)
		f.watcher.Scan(f.Context())
		f.watcher.Wait()
	}
}

func (f *fixture) requireReplicas(topic string, n int) {
	f.Helper()
	require.Len(f, f.Partition(topic, 0).Replicas, n)
}

func (f *fixture) throttled() bool {
	hasRate := func(broker int32) bool { return f.BrokerConfigs(broker)[kafka.FollowerRateKey] != "" }
	return f.TopicConfigs("new")[kafka.ThrottledReplicas] != "" || slices.ContainsFunc([]int32{1, 2, 3, 4, 5}, hasRate)
}

// requireBlocked scans repeatedly, and requires that the reason is logged once.
func (f *fixture) requireBlocked(reason string) {
	f.Helper()
	f.scans(3)
	require.Equal(f, 1, strings.Count(f.log.String(), reason))
}

// mover simulates another command that has just read the cluster.
func (f *fixture) mover() *operate.Mover {
	client := kafka.NewClient(f.Cluster)
	s, err := client.Inspect(f.Context())
	require.NoError(f, err)
	return &operate.Mover{Client: client, Before: s}
}

// planSecondObserver plans 'protect --count 2' for the given topics, or for all topics if there are none. Calling
// confirm stores the planned replica counts, as if the operator had answered the prompt.
func (f *fixture) planSecondObserver(topics ...string) (confirm func() error) {
	m := f.mover()
	request := operate.ProtectRequest{Topics: operate.TopicSelection{Named: topics}, Count: kafka.Known(2)}
	plan, err := operate.PlanProtection(m.Before, request)
	require.NoError(f, err)
	return func() error { return m.Configure(f.Context(), plan.Config) }
}

var protectRules = map[string]func(f *fixture){
	"a new topic gets an observer, once": func(f *fixture) {
		f.scans(1)
		require.True(f, f.throttled())
		f.scans(3)
		f.requireReplicas("new", 4)
		require.False(f, f.throttled())
		require.Equal(f, "protect submitted unthrottled", f.audited())
		require.Contains(f, f.metrics(), `actions_total{action="protect",result="success"} 2`)
	},
	"a topic that is created again is new": func(f *fixture) {
		f.scans(3)
		f.DeleteTopic("new")
		f.CreateTopic("new", 2, []int32{1, 2, 3})
		f.scans(1)
		f.requireReplicas("new", 4)
	},
	"a topic that is deleted during its copy leaves no throttle": func(f *fixture) {
		f.scans(1)
		f.DeleteTopic("new")
		f.scans(1)
		f.CreateTopic("new", 2, []int32{1, 2, 3})
		require.False(f, f.throttled())
	},
	"a topic from a promotion gets its full replicas when the offline broker returns": func(f *fixture) {
		f.CreateTopic("placed", 1, []int32{1, 2, 4})
		f.SetTopicConfig("placed", "min.insync.replicas", "1")
		f.Kill(3)
		f.Unregister(3) // as with ZooKeeper, only the assignments show the broker
		f.scans(3)
		f.Start(3)
		f.scans(3)
		require.Equal(f, []int32{1, 2, 3, 4}, f.Partition("placed", 0).Replicas)
		f.AddPartitions("placed", []int32{4, 1, 2})
		f.scans(3)
		require.Equal(f, []int32{1, 2, 3, 4}, slices.Sorted(slices.Values(f.Partition("placed", 1).Replicas)))
	},
	"the last observers are not added again, during their drain or after it": func(f *fixture) {
		f.scans(3)
		m := f.mover()
		r, err := operate.PlanDrain(m.Before, operate.DrainRequest{Brokers: []int32{4, 5}})
		require.NoError(f, err)
		require.NoError(f, m.Configure(f.Context(), r.Config))
		for _, move := range r.Moves {
			require.NoError(f, f.Reassign(move.Topic, move.Partition, move.To...))
			f.scans(1)
		}
		for key := range f.Defaults() {
			r.Config[key] = nil
		}
		require.NoError(f, m.Client.UpdateObservers(f.Context(), r.Config))
		f.scans(3)
		f.requireReplicas("new", 3)
		require.Empty(f, f.Defaults())

		f.CreateTopic("later", 1, []int32{1, 2, 3})
		f.scans(1)
		require.Equal(f, 1, countEvents(f.events(f.log.Bytes()), "blocked"), "no topic has a layout any more")
	},
	"a reassignment that waits only for an observer is completed": func(f *fixture) {
		f.Kill(4)
		f.SetDefault(idsKey, "5")
		require.NoError(f, f.Reassign("orders", 0, 1, 2, 4))
		f.SetDefault(idsKey, "4,5")
		f.Start(4)
		f.requireReplicas("orders", 4)
		f.options.Protect = false
		f.restart()
		f.scans(1)
		f.requireReplicas("orders", 3)
	},
	"off by default": func(f *fixture) {
		f.watch(f.journal, options)
		f.scans(2)
		f.requireReplicas("new", 3)
	},
	"--protect does not imply --promote": func(f *fixture) {
		f.options.Promote = false
		f.restart()
		f.Kill(1, 2)
		f.scan(0, off)
	},
	"dry run": func(f *fixture) {
		f.watch(&watch.Journal{}, f.options)
		f.requireBlocked("would-protect")
		f.requireReplicas("new", 3)
	},
	"no action without the audit log": func(f *fixture) {
		require.NoError(f, os.Symlink("/dev/full", f.auditLog()))
		f.scans(2)
		f.requireReplicas("new", 3)
		require.False(f, f.throttled())
	},
	"ignored and exempt topics": func(f *fixture) {
		f.CreateTopic("exempt", 1, []int32{1, 2, 3})
		f.SetDefault(kafka.SettingCount.Key("exempt"), "0")
		f.options.Status.IgnoreTopics = []string{"new"}
		f.restart()
		f.scans(2)
		f.requireReplicas("new", 3)
		f.requireReplicas("exempt", 3)
	},
	"a removed observer is reported, but not added again": func(f *fixture) {
		f.scans(3)
		require.NoError(f, f.Reassign("new", 0, 1, 2, 3))
		f.restart()
		f.scans(3)
		f.requireReplicas("new", 3)
		require.Contains(f, f.metrics(), `drift_partitions{state="short"} 1`)
		require.Contains(f, f.metrics(), `verdict{verdict="ok"} 0`)
	},
	"a long copy delays nothing, and keeps its throttle across a restart": func(f *fixture) {
		f.options.Throttle = 1
		f.restart()
		f.scans(1)
		f.restart()
		f.CreateTopic("later", 1, []int32{1, 2, 3})
		f.scans(1)
		require.NotEmpty(f, f.TopicConfigs("new")[kafka.ThrottledReplicas])
		f.requireReplicas("later", 4)
		f.Kill(1, 2)
		f.scans(1)
		require.NotEmpty(f, f.Write("orders", 1))
	},
	"a promotion does not wait for the work on a new topic": func(f *fixture) {
		var stalled atomic.Int32
		f.Intercept(func(_ int, broker int32, req kmsg.Request) error {
			if _, slow := req.(*kmsg.DescribeLogDirsRequest); slow && broker == 3 { // each step asks every broker
				stalled.Add(1)
				<-time.After(f.options.Timeout)
			}
			return nil
		})
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(f.Context())
		defer cancel()
		running.Go(func() { f.watcher.Run(ctx) })
		<-time.After(2*f.options.Interval + time.Second)
		f.Kill(1, 2)
		<-time.After(2 * f.options.Interval)
		require.Equal(f, on, f.Defaults()[policyKey])
		require.EqualValues(f, 1, stalled.Load(), "one step at a time")
	},
	"a manual promotion blocks protection until it is undone, even across a restart": func(f *fixture) {
		f.Kill(1)
		f.SetDefault(idsKey, "5")
		f.requireBlocked("seems to be promoted")
		f.Start(1)
		f.restart()
		f.scans(2)
		f.requireReplicas("new", 3)
		f.SetDefault(idsKey, "4,5")
		f.scans(1)
		f.requireReplicas("new", 4)
	},
	"protection resumes once a permanently promoted observer is replaced": func(f *fixture) {
		f.SetDefault(idsKey, "5")
		f.requireBlocked("seems to be promoted")
		for partition := range int32(2) {
			require.NoError(f, f.Reassign("orders", partition, 1, 2, 4, 5))
		}
		f.scans(1)
		f.requireReplicas("new", 4)
	},
	"a promotion for one topic does not block other topics": func(f *fixture) {
		f.SetDefault(kafka.SettingIDs.Key("orders"), "5")
		f.AddPartitions("orders", []int32{1, 2, 4})
		f.requireBlocked("seems to be promoted")
		require.Len(f, f.Partition("orders", 2).Replicas, 3)
		f.requireReplicas("new", 4)
	},
	"a rebalance that removes most observer replicas is not mistaken for a promotion": func(f *fixture) {
		f.SetDefault(idsKey, "4")
		f.CreateAssigned("spread", []int32{1, 2, 3, 4}, []int32{2, 3, 5, 4}, []int32{1, 3, 5, 4})
		f.scans(3)
		for _, topic := range []string{"orders", "spread"} {
			require.NoError(f, f.Reassign(topic, 0, 1, 2, 3, 5))
			require.NoError(f, f.Reassign(topic, 1, 1, 2, 3, 5))
		}
		f.CreateTopic("later", 1, []int32{1, 2, 3})
		f.scans(1)
		f.requireReplicas("later", 4)
	},
	"a topic whose writes would pause does not block other topics": func(f *fixture) {
		f.CreateTopic("lonely", 1, []int32{1})
		f.SetTopicConfig("lonely", "min.insync.replicas", "2")
		f.requireBlocked("writes would fail")
		f.requireReplicas("lonely", 1)
		f.requireReplicas("new", 4)
	},
	"a rejected topic does not block other topics": func(f *fixture) {
		f.CreateTopic("denied", 1, []int32{1, 2, 3})
		f.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			denied := func(t kmsg.AlterPartitionAssignmentsRequestTopic) bool { return t.Topic == "denied" }
			r, ok := req.(*kmsg.AlterPartitionAssignmentsRequest)
			if ok && slices.ContainsFunc(r.Topics, denied) {
				return kerr.PolicyViolation
			}
			return nil
		})
		f.scans(20)
		f.requireReplicas("new", 4)
		require.False(f, f.throttled())
	},
	"too little disk": func(f *fixture) {
		f.SetFreeSpace(4, 1)
		f.SetFreeSpace(5, 1)
		f.requireBlocked("too little disk")
		f.requireReplicas("new", 3)
	},
	"another client's reassignment": func(f *fixture) {
		f.CreateTopic("moving", 1, []int32{1, 2})
		f.Write("moving", 3)
		f.PauseTopics(3, "moving")
		require.NoError(f, f.Reassign("moving", 0, 1, 2, 3))
		f.requireBlocked("another client is reassigning")
		f.requireReplicas("moving", 3)
		f.Resume(3)
		f.scans(2)
		f.requireReplicas("moving", 4)
	},
	"no controller": func(f *fixture) {
		f.Kill(101, 102)
		f.requireBlocked("protect: no controller responds")
	},
	"a layout that changes meanwhile survives": func(f *fixture) {
		const key = kafka.NotePrefix + "layout.0"
		var once sync.Once
		f.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			if fakekafka.Mutates(req) {
				once.Do(func() { f.SetDefault(key, `v1:{"default":"3+2"}`) })
			}
			return nil
		})
		f.scans(4)
		f.requireReplicas("new", 5)
		f.requireReplicas("orders", 5)
	},
	"added partitions get an observer, and existing partitions are unchanged": func(f *fixture) {
		f.scans(3)
		require.NoError(f, f.Reassign("new", 0, 1, 2, 3))
		f.AddPartitions("new", []int32{1, 2, 3})
		f.scans(3)
		require.Len(f, f.Partition("new", 2).Replicas, 4)
		f.requireReplicas("new", 3)
		require.False(f, f.throttled())
		require.NoError(f, f.Reassign("new", 2, 1, 2, 3))
		f.scans(2)
		require.Len(f, f.Partition("new", 2).Replicas, 3)
	},
	"a topic on a drained broker waits only for an unfinished drain": func(f *fixture) {
		f.scans(3)
		drain := func() operate.Reassignment {
			m := f.mover()
			r, err := operate.PlanDrain(m.Before, operate.DrainRequest{Brokers: []int32{4}})
			require.NoError(f, err)
			require.NoError(f, m.Configure(f.Context(), r.Config))
			return r
		}
		drain()
		f.CreateTopic("during", 1, []int32{1, 2, 4})
		f.requireBlocked("finish the drain")
		for _, topic := range []string{"during", "new", "orders"} {
			f.DeleteTopic(topic)
		}
		require.Empty(f, drain().Moves)
		f.CreateTopic("after", 1, []int32{1, 2, 4})
		f.scans(1)
		require.ElementsMatch(f, []int32{1, 2, 3, 4}, f.Partition("after", 0).Replicas)
	},
	"protecting a topic does not conflict with an unconfirmed command for another topic": func(f *fixture) {
		f.scans(3)
		confirm := f.planSecondObserver("orders")
		f.DeleteTopic("new")
		f.CreateTopic("later", 1, []int32{1, 2, 3})
		f.scans(3)
		require.NoError(f, confirm())
		require.NoError(f, f.Reassign("later", 0, 1, 2, 3))
		f.scans(2)
		f.requireReplicas("later", 3)
		require.Contains(f, f.metrics(), `drift_partitions{state="short"} 3`)
	},
	"a new default applies to topics that were created while its command awaited confirmation": func(f *fixture) {
		f.scans(3)
		confirm := f.planSecondObserver()
		f.CreateTopic("later", 1, []int32{1, 2, 3})
		f.scans(3)
		require.NoError(f, confirm())
		f.scans(1)
		f.requireReplicas("later", 5)
	},
	"a command is refused if the watcher has protected the same topic in the meantime": func(f *fixture) {
		confirm := f.planSecondObserver("new")
		f.scans(3)
		require.ErrorContains(f, confirm(), "another client has changed")
	},
	"a topic that is deleted after the scan does not delay other topics": func(f *fixture) {
		f.CreateTopic("brief", 1, []int32{1, 2, 3})
		var once sync.Once
		f.Intercept(func(_ int, _ int32, req kmsg.Request) error {
			if _, assigns := req.(*kmsg.AlterPartitionAssignmentsRequest); !assigns && fakekafka.Mutates(req) {
				once.Do(func() { f.DeleteTopic("brief") })
			}
			return nil
		})
		f.scans(2)
		f.requireReplicas("new", 4)
	},
	"more partitions than one batch of reassignments holds": func(f *fixture) {
		f.CreateTopic("wide", 501, []int32{1, 2, 3})
		f.scans(5)
		require.Len(f, f.Partition("wide", 500).Replicas, 4)
	},
}

func TestProtect(t *testing.T) {
	for name, test := range protectRules {
		t.Run(name, func(t *testing.T) { withProtection(t, test) })
	}
}

func TestProtectDoesNotCountOnSeparateDisks(t *testing.T) {
	withSpec(t, fakekafka.Spec{Version: "4.1", LogDirs: 2}, func(f *fixture) {
		f.options.Protect = true
		f.restart()
		f.CreateTopic("new", 2, []int32{1, 2, 3})
		f.Write("new", 20)
		m := f.mover()
		size := m.Client.Disks(f.Context(), m.Before)[1].Logs[kafka.PartitionID{Topic: "new"}]
		f.SetDefault(idsKey, "4")
		f.SetFreeSpace(4, size*3/2)
		f.requireBlocked("separate disks")
		f.requireReplicas("new", 3)
		f.SetFreeSpace(4, size*3)
		f.scans(1)
		f.requireReplicas("new", 4)
	})
}

func TestProtectCrashAtEveryRequest(t *testing.T) {
	tier.CI(t)
	for n, reached := 1, true; reached && !t.Failed(); n++ {
		withProtection(t, func(f *fixture) {
			reached = f.crash(n)
			<-time.After(time.Minute)
			reached = f.crash(n) || reached
			f.scans(3)
			f.requireReplicas("new", 4)
			require.False(f, f.throttled(), "request %d", n)
			require.NoError(f, f.Reassign("new", 0, 1, 2, 3))
			f.scans(1)
			require.Contains(f, f.metrics(), `drift_partitions{state="short"} 1`, "request %d", n)
		})
	}
}
