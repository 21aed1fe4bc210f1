package watch_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/watch"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/tier"
)

// LoseTail(n, brokers...) removes the last n records from the logs of those brokers.

const (
	idsKey    = "observer.broker.ids"
	policyKey = "observer.promotion"
)

// Values of policyKey.
const (
	off  = ""
	none = string(kafka.Manual)
	on   = string(kafka.UnderMinISR)
)

var options = watch.Options{
	Promote:  true,
	Interval: 5 * time.Second,
	Timeout:  30 * time.Second,
	Cooldown: 300 * time.Second,
}

// fixture is a promoting watcher of a simulated cluster, on a fake clock. Brokers 4 and 5 share a rack and are
// observers; orders is on brokers 1 to 4.
type fixture struct {
	*testing.T
	*fakekafka.Cluster
	dir     string
	options watch.Options
	log     bytes.Buffer
	journal *watch.Journal
	watcher *watch.Watcher
}

func withFixture(t *testing.T, version string, test func(f *fixture)) {
	withSpec(t, fakekafka.Spec{Version: version}, test)
}

func withSpec(t *testing.T, spec fakekafka.Spec, test func(f *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		if spec.Racks == nil {
			spec.Racks = strings.Fields("a b c d d")
		}
		f := &fixture{T: t, Cluster: fakekafka.New(spec), dir: t.TempDir(), journal: &watch.Journal{}}
		f.options = options
		if spec.ObserverFile == nil {
			f.SetDefault(idsKey, "4,5")
		}
		f.CreateTopic("orders", 2, []int32{1, 2, 3, 4})
		f.Write("orders", 3)
		f.restart()
		defer func() {
			require.NoError(t, f.journal.Close())
			if t.Failed() {
				t.Log(f.log.String())
			}
		}()
		test(f)
	})
}

func (f *fixture) restart() {
	require.NoError(f, f.journal.Close())
	journal, err := watch.OpenJournal(f.dir, "")
	require.NoError(f, err)
	f.journal = journal
	f.watch(journal, f.options)
}

func (f *fixture) watch(journal *watch.Journal, o watch.Options) {
	connect := func() (*kafka.Client, error) {
		client := kafka.NewClient(f.Cluster)
		client.SetScope(kafka.Scope{Reporting: true})
		return client, nil
	}
	f.watcher = watch.New(connect, journal, watch.NewLogger(&f.log), o)
}

// scan advances the fake clock by after, and scans once. It then requires that the cluster has this default policy, and
// that the scan has not changed the observer list.
func (f *fixture) scan(after time.Duration, policy string) {
	f.Helper()
	<-time.After(after)
	observers := f.Defaults()[idsKey]
	f.watcher.Scan(f.Context())
	f.watcher.Wait()
	require.Equal(f, policy, f.Defaults()[policyKey])
	require.Equal(f, observers, f.Defaults()[idsKey])
}

// setPolicy does what 'observerctl policy' does.
func (f *fixture) setPolicy(policy string) {
	m := f.mover()
	plan, err := operate.PlanSettings(m.Before, nil, operate.SettingsRequest{Promotion: kafka.Policy(policy)})
	require.NoError(f, err)
	require.NoError(f, m.Client.UpdateObservers(f.Context(), plan.Config))
}

// failOver kills two full replicas, and requires that the watcher turns the policy on.
func (f *fixture) failOver() {
	f.Helper()
	f.Kill(1, 2)
	f.scan(0, on)
}

func (f *fixture) metrics() string {
	response := httptest.NewRecorder()
	f.watcher.Metrics.ServeHTTP(response, httptest.NewRequest("GET", "/metrics", nil))
	return response.Body.String()
}

func (f *fixture) auditLog() string { return filepath.Join(f.dir, "audit.jsonl") }

func (f *fixture) audited() string {
	text, err := os.ReadFile(f.auditLog())
	require.NoError(f, err)
	return f.events(text)
}

// auditedObservers returns the events of the audit log that list observers and give a reason.
func (f *fixture) auditedObservers() (events []string) {
	text, err := os.ReadFile(f.auditLog())
	require.NoError(f, err)
	for line := range bytes.Lines(text) {
		var record struct {
			Event, Reason string
			Observers     []int32
		}
		require.NoError(f, json.Unmarshal(line, &record))
		if record.Observers != nil && record.Reason != "" {
			events = append(events, fmt.Sprint(record.Event, " ", record.Observers))
		}
	}
	return events
}

func (f *fixture) events(lines []byte) string {
	var names []string
	for line := range bytes.Lines(lines) {
		var record struct{ Event string }
		require.NoError(f, json.Unmarshal(line, &record))
		names = append(names, record.Event)
	}
	return strings.Join(names, " ")
}

var rules = map[string]func(f *fixture){
	"a partition without a leader prevents no demotion": func(f *fixture) {
		f.CreateTopic("scratch", 1, []int32{2, 4})
		f.SetTopicConfig("scratch", "min.insync.replicas", "1")
		f.Write("scratch", 1)
		before := f.Defaults()
		f.failOver()
		require.NotEmpty(f, f.Write("orders", 1))
		f.Start(1)
		f.scan(time.Hour, off)
		require.Equal(f, before, f.Defaults())
	},
	"its own demotion is no override": func(f *fixture) {
		f.SetDefault(idsKey, "4")
		f.CreateTopic("narrow", 1, []int32{2, 5, 4})
		f.Kill(5)
		f.failOver()
		f.Start(1)
		f.scan(time.Hour, off) // narrow has no leader
		f.Start(2)
		f.scan(0, on)
	},
	"an override ends when another broker fails": func(f *fixture) {
		f.CreateTopic("narrow", 1, []int32{2, 3, 4})
		f.failOver()
		f.Start(1)
		f.SetDefault(policyKey, none)
		f.Kill(4)
		f.Start(4)
		f.scan(time.Hour, none)
		f.scan(time.Hour, none)
		f.Kill(1)
		f.scan(0, on)
	},
	"only the partitions that need the observer wait for it": func(f *fixture) {
		f.CreateTopic("logs", 1, []int32{1, 2, 3, 4})
		f.SetTopicConfig("logs", "min.insync.replicas", "1")
		f.failOver()
		require.ElementsMatch(f, []int32{3, 4}, f.Partition("orders", 0).ISR)
		require.Equal(f, []int32{3}, f.Partition("logs", 0).ISR)
	},
	"the audit log has each observer that joins, also while the policy is on": func(f *fixture) {
		f.CreateTopic("payments", 1, []int32{1, 2, 3, 5})
		f.Pause(5)
		f.Write("payments", 5)
		f.failOver()
		f.Resume(5)
		f.scan(0, on)
		f.scan(0, on)
		f.Start(1, 2)
		f.scan(time.Minute, on)
		f.failOver()
		require.Equal(f, []string{"promote [4]", "promoted [4]", "promoted [5]", "promoted [4 5]"}, f.auditedObservers())
	},
	"read-only by default": func(f *fixture) {
		f.watch(&watch.Journal{}, options)
		for _, lost := range [][]int32{nil, nil, {1, 2}, nil} {
			f.Kill(lost...)
			f.scan(0, off)
		}
		require.Equal(f, "state state would-promote", f.events(f.log.Bytes()))
	},
	"dry run": func(f *fixture) {
		f.failOver()
		f.Start(1, 2)
		journal, err := watch.ReadJournal(f.dir)
		require.NoError(f, err)
		f.watch(journal, options)
		f.scan(time.Hour, on)
		require.Contains(f, f.log.String(), "would-demote")
		require.Equal(f, "started promote promoted", f.audited())
	},
	"promotes only below min ISR": func(f *fixture) {
		f.Kill(1)
		f.scan(0, off)
	},
	"promotes only a caught-up observer": func(f *fixture) {
		f.Pause(4)
		f.Write("orders", 5)
		f.Kill(1, 2)
		f.scan(0, off)
		require.Contains(f, f.log.String(), "not caught up: stalled")
		f.Resume(4)
		f.scan(0, on)
		require.NotEmpty(f, f.Write("orders", 1))
	},
	"never promotes a diverged observer or elects a leader": func(f *fixture) {
		f.Kill(1, 2, 3)
		f.scan(0, off)
		f.LoseTail(2, 1, 2, 3)
		f.Start(3)
		f.scan(0, off)
		require.Len(f, f.Records("orders", 0, 4), 3)
	},
	"the cooldown delays only demotions, also across restarts": func(f *fixture) {
		f.failOver()
		f.Start(1, 2)
		f.restart()
		f.scan(290*time.Second, on)
		f.scan(11*time.Second, off)
		f.Kill(1, 2)
		f.scan(0, on)
		require.Equal(f, "started promote promoted started demote demoted promote promoted", f.audited())
	},
	"no demotion while a partition lacks full replicas, even if its observer has left": func(f *fixture) {
		f.failOver()
		f.Kill(4)
		f.scan(time.Hour, on)
	},
	"no demotion while only the observer can lead": func(f *fixture) {
		f.failOver()
		f.Kill(3)
		f.Kill(4)
		f.scan(time.Hour, on)
	},
	"no demotion while a member of the ISR does not respond": func(f *fixture) {
		f.failOver()
		f.Start(1)
		<-time.After(time.Hour)
		f.Intercept(func(_ int, broker int32, _ kmsg.Request) error {
			if broker == 1 {
				return syscall.ECONNREFUSED
			}
			return nil
		})
		f.scan(0, on)
	},
	"restores a policy that was stored": func(f *fixture) {
		f.SetDefault(policyKey, none)
		f.failOver()
		f.Start(1, 2)
		f.scan(time.Hour, none)
		f.failOver()
	},
	"restores each policy as soon as its own topics have recovered": func(f *fixture) {
		const key = "observer.topic.narrow.promotion"
		f.CreateTopic("narrow", 1, []int32{2, 3, 4})
		f.SetDefault(key, none)
		before := f.Defaults()
		f.failOver()
		f.Start(1)
		f.scan(time.Hour, off)
		require.Equal(f, on, f.Defaults()[key])
		f.Start(2)
		f.scan(time.Hour, off)
		require.Equal(f, before, f.Defaults())
	},
	"two checks before a demotion": func(f *fixture) {
		f.failOver()
		f.Start(1)
		time.AfterFunc(time.Hour+4900*time.Millisecond, func() { f.Kill(1) })
		f.scan(time.Hour, on)
	},
	"a layout that is being stored delays no promotion": func(f *fixture) {
		f.Intercept(func(n int, _ int32, _ kmsg.Request) error {
			if f.Defaults()[policyKey] == off {
				f.SetDefault(kafka.NotePrefix+"layout.0", fmt.Sprintf(`v1:{"drained":[%d]}`, 100+n))
			}
			return nil
		})
		f.failOver()
	},
	"does not undo an operator's policy": func(f *fixture) {
		f.Kill(1, 2)
		f.SetDefault(policyKey, on)
		f.scan(0, on)
		f.Start(1, 2)
		f.scan(time.Hour, on)
	},
	"a missing permission shows before an outage": func(f *fixture) {
		f.Deny(fakekafka.Denial(kafka.OnCluster(kafka.OpAlterConfigs)[0]))
		f.scan(0, off)
		require.Contains(f, f.metrics(), "missing_permissions 1")
		f.Deny()
		f.scan(0, off)
		require.Contains(f, f.metrics(), "missing_permissions 0")
	},
	"a topic that becomes hidden shows in the next scan": func(f *fixture) {
		f.CreateTopic("cards", 1, []int32{1, 2, 3, 4})
		f.scan(0, off)
		f.Deny(fakekafka.Denial(kafka.OnTopics([]string{"cards"}, kafka.OpDescribe)[0]))
		f.scan(0, off)
		require.Contains(f, f.metrics(), `verdict{verdict="unknown"} 1`)
	},
	"hidden topics do not prevent a promotion, but its end": func(f *fixture) {
		f.Deny(fakekafka.Denial(kafka.OnTopics([]string{"cards"}, kafka.OpDescribe)[0]))
		f.failOver()
		f.Start(1, 2)
		f.scan(time.Hour, on)
		f.Deny()
		f.scan(time.Hour, off)
	},
	"no action without the audit log": func(f *fixture) {
		require.NoError(f, os.Remove(f.auditLog()))
		require.NoError(f, os.Symlink("/dev/full", f.auditLog()))
		f.Kill(1, 2)
		f.scan(0, off)
		require.Contains(f, f.metrics(), "audit_log_writable 0")
		require.NoError(f, os.Remove(f.auditLog()))
		f.scan(0, on)
		require.Contains(f, f.metrics(), "audit_log_writable 1")
	},
	"a policy that an operator turns off stays off until the incident ends": func(f *fixture) {
		f.failOver()
		f.Kill(4) // otherwise the command refuses
		f.scan(0, on)
		f.setPolicy(none)
		f.Start(4)
		f.scan(time.Hour, none)
		f.restart()
		f.scan(time.Hour, none)
		f.Start(1, 2)
		f.scan(0, none)
		f.failOver()
	},
	"a topic that an operator takes out of the promotion stays out": func(f *fixture) {
		const key = "observer.topic.orders.promotion"
		f.failOver()
		f.SetDefault(key, none)
		f.Kill(4)
		f.Start(4)
		f.scan(0, on)
		require.Equal(f, none, f.Defaults()[key])
	},
	"a policy that was turned off before the incident is no override": func(f *fixture) {
		f.Kill(1, 2)
		f.SetDefault(policyKey, on)
		f.scan(0, on)
		f.Start(1, 2)
		<-time.After(time.Hour)
		f.setPolicy(none)
		f.failOver()
	},
	"an operator's edit wins, also between the two checks": func(f *fixture) {
		f.failOver()
		f.Start(1, 2)
		time.AfterFunc(time.Hour+time.Second, func() { f.SetDefault(policyKey, string(kafka.Always)) })
		f.scan(time.Hour, string(kafka.Always))
		f.scan(time.Hour, string(kafka.Always))
		require.Equal(f, "started promote promoted released", f.audited())
	},
	"changes only the policy of the topic that needs it": func(f *fixture) {
		f.SetDefault("observer.promotion", "under-min-isr")
		f.CreateTopic("manual", 1, []int32{1, 2, 3, 4})
		f.SetDefault("observer.topic.manual.promotion", "none")
		before := f.Defaults()
		f.failOver()
		require.NotEmpty(f, f.Write("manual", 1))
		f.Start(1, 2)
		f.scan(time.Hour, on)
		require.Equal(f, before, f.Defaults())
	},
	"a partition without a leader keeps its observer, and blocks no other": func(f *fixture) {
		f.CreateAssigned("placed", []int32{1, 2, 4}, []int32{1, 3, 4})
		f.Write("placed", 1)
		before := f.Defaults()
		f.failOver()
		require.Len(f, f.Write("placed", 1), 1)
		require.Len(f, f.Write("orders", 1), 2)
		f.Start(1, 2)
		f.scan(time.Hour, off)
		require.Equal(f, before, f.Defaults())
	},
	"a replica that lags blocks no other": func(f *fixture) {
		f.CreateTopic("backlog", 1, []int32{1, 2, 3, 4})
		f.PauseTopics(4, "backlog")
		f.Write("backlog", 5)
		f.failOver()
		require.NotEmpty(f, f.Write("orders", 1))
		require.Equal(f, "started promote promoted", f.audited())
	},
	"promotes only if that restores a partition": func(f *fixture) {
		f.SetTopicConfig("orders", "min.insync.replicas", "3")
		f.Kill(1, 2)
		f.scan(0, off)
	},
	"an unreachable cluster has no series": func(f *fixture) {
		f.scan(0, off)
		require.Contains(f, f.metrics(), `observer_patch_partitions{state="writable"} 2`)
		f.Intercept(func(int, int32, kmsg.Request) error { return syscall.ECONNREFUSED })
		f.scan(0, off)
		require.Contains(f, f.metrics(), "observer_patch_up 0")
		require.NotContains(f, f.metrics(), "observer_patch_partitions")
		f.Intercept(nil)
		f.scan(0, off)
		require.Contains(f, f.metrics(), "observer_patch_up 1")
		require.Equal(f, "state unreachable state", f.events(f.log.Bytes()))
		<-time.After(time.Minute)
		require.Contains(f, f.metrics(), "observer_patch_up 0", "the last scan is stale")
	},
	"series per partition only on request": func(f *fixture) {
		count := func() int {
			f.scan(0, off)
			return strings.Count(f.metrics(), "\nobserver_patch_")
		}
		few := count()
		f.CreateTopic("payments", 100, []int32{1, 2, 3, 5})
		require.Equal(f, few, count())
		o := options
		o.PartitionMetrics = true
		f.watch(f.journal, o)
		require.Equal(f, few+2*102, count())
	},
	"one process, and one cluster, per state directory": func(f *fixture) {
		_, err := watch.OpenJournal(f.dir, "")
		require.ErrorContains(f, err, "another watch")
		require.NoError(f, os.WriteFile(filepath.Join(f.dir, "state.json"), []byte(`{"cluster":"other"}`), 0o600))
		f.restart()
		f.Kill(1, 2)
		f.scan(0, off)
		require.Contains(f, f.log.String(), "belongs to cluster other")
	},
}

func TestRules(t *testing.T) {
	for name, test := range rules {
		t.Run(name, func(t *testing.T) { withFixture(t, "4.1", test) })
	}
}

// withProfiles runs test with each profile, and with a watcher that has protected orders.
func withProfiles(t *testing.T, racks []string, test func(f *fixture)) {
	for profile, minimal := range map[string][]int32{"minimal": {1, 2, 3, 4, 5}, "full": nil} {
		t.Run(profile, func(t *testing.T) {
			withSpec(t, fakekafka.Spec{Racks: racks, Minimal: minimal}, func(f *fixture) {
				f.options.Protect = true
				f.restart()
				f.scan(0, off)
				test(f)
			})
		})
	}
}

// The bits of scans select the steps of the rehearsal that the watcher sees.
func TestARehearsalKeepsTheObserverAndTheWatcher(t *testing.T) {
	for scans := range 4 {
		withProfiles(t, nil, func(f *fixture) {
			for step, list := range []string{"5", "4,5"} {
				f.SetDefault(idsKey, list)
				if scans&(1<<step) != 0 {
					f.scan(time.Hour, off)
				}
			}
			f.failOver()
		})
	}
}

func TestNewTopicsAreProtectedWhileThePolicyIsOn(t *testing.T) {
	withProfiles(t, nil, func(f *fixture) {
		f.failOver()
		f.Start(1, 2)
		f.CreateTopic("new", 1, []int32{1, 2, 3})
		f.scan(time.Minute, on)
		f.requireReplicas("new", 4)
		f.scan(time.Hour, off)
	})
}

func TestPromotionWithTheListInFiles(t *testing.T) {
	for _, minimal := range [][]int32{{1, 2, 3, 4, 5}, nil} {
		withSpec(t, fakekafka.Spec{Minimal: minimal, ObserverFile: []int32{4}}, func(f *fixture) {
			f.failOver()
			require.NotEmpty(f, f.Write("orders", 1))
			f.Start(1, 2)
			f.scan(time.Hour, off)
			require.Empty(f, f.Defaults())
		})
	}
}

// crash scans until the nth request, which it aborts, and then restarts the watcher. If that request is a change, the
// cluster applies it, but the watcher never learns the result.
func (f *fixture) crash(n int) (reached bool) {
	ctx, cancel := context.WithCancel(f.Context())
	defer cancel()
	var requests atomic.Int64
	var lost atomic.Pointer[kmsg.Request]
	f.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		if requests.Add(1) == int64(n) {
			lost.Store(&req)
			cancel()
		}
		return ctx.Err()
	})
	f.watcher.Scan(ctx)
	f.watcher.Wait()
	synctest.Wait()
	f.Intercept(nil)
	if req := lost.Load(); req != nil && fakekafka.Mutates(*req) {
		_, err := f.Request(f.Context(), *req)
		require.NoError(f, err)
	}
	f.restart()
	return ctx.Err() != nil
}

func TestCrashAtEveryRequest(t *testing.T) {
	tier.Slow(t)
	for n, reached := 1, true; reached && !t.Failed(); n++ {
		withFixture(t, "4.1", func(f *fixture) {
			f.Kill(1, 2)
			reached = f.crash(n)
			f.scan(time.Minute, on)
			f.Start(1, 2)
			<-time.After(time.Hour)
			reached = f.crash(n) || reached
			f.scan(time.Minute, off)
			require.Equal(f, "promote promoted demote demoted",
				strings.Join(strings.Fields(strings.ReplaceAll(f.audited(), "started", "")), " "))
		})
	}
}

// Whatever fails, writes resume while broker 3 and the observers run, and the configuration is restored exactly.
func TestRandomHistories(t *testing.T) {
	tier.Slow(t)
	seeds := uint64(10)
	if tier.All() {
		seeds = 40
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			withFixture(t, []string{"3.7", "4.1"}[seed%2], func(f *fixture) { playHistory(f, r) })
		})
	}
}

func playHistory(f *fixture, r *rand.Rand) {
	topics := []string{"orders", "a", "b", "c"}
	for _, topic := range append(topics[1:], kafka.ClusterDefault) {
		switch r.IntN(5) {
		case 0:
			f.SetDefault(kafka.SettingRacks.Key(topic), "d")
		case 1:
			f.SetDefault(kafka.SettingIDs.Key(topic), "5, 4")
		case 2:
			f.SetDefault(kafka.SettingPromotion.Key(topic), string(kafka.UnderMinISR))
		}
	}
	for _, topic := range topics[1:] {
		f.CreateAssigned(topic, []int32{1, 2, 3, 4 + r.Int32N(2)}, []int32{1 + r.Int32N(2), 3, 4 + r.Int32N(2)})
	}
	settle := func() {
		for range 6 {
			<-time.After(options.Cooldown + time.Second)
			f.watcher.Scan(f.Context())
		}
		for _, topic := range topics {
			require.Len(f, f.Write(topic, 1), 2, topic)
		}
	}
	settle()
	before := f.Defaults()
	down := map[int32]bool{}
	for range 5 {
		if b := 1 + r.Int32N(2); down[b] {
			f.Start(b)
			delete(down, b)
		} else {
			f.Kill(b)
			down[b] = true
		}
		f.crash(r.IntN(100))
		settle()
	}
	for b := range down {
		f.Start(b)
	}
	settle()
	require.Equal(f, before, f.Defaults())
}

func TestMetricsOfRefusalsAndSavedRecords(t *testing.T) {
	withFixture(t, "4.1", func(f *fixture) {
		f.Kill(1, 2, 3)
		f.LoseTail(2, 1, 2, 3)
		f.Start(1, 2, 3)
		f.SetDefault("observer.max.lag.ms", "5000")
		f.Stop(5)
		f.scan(0, off)
		require.Contains(f, f.metrics(), `observer_patch_partitions{state="max_lag_exceeded"} 2`)
		require.Contains(f, f.metrics(), `observer_patch_partitions{state="unresponsive"} 0`)
		require.Contains(f, f.metrics(), `observer_patch_saved_bytes{broker="1"} 0`)
		require.Regexp(f, `observer_patch_saved_bytes{broker="4"} [1-9]`, f.metrics())
		require.NotContains(f, f.metrics(), `observer_patch_saved_bytes{broker="5"}`)
	})
}

func TestWhileTheObserversAreUnknown(t *testing.T) {
	for name, test := range map[string]struct {
		spec       fakekafka.Spec
		key, value string
	}{
		"stock jars":                 {fakekafka.Spec{Stock: []int32{1, 2, 3, 4, 5}}, idsKey, "4,5"},
		"a broker ignores a setting": {fakekafka.Spec{Minimal: []int32{3}}, "observer.racks", "d"},
		"an invalid list":            {key: idsKey, value: "4;5"},
		"an invalid policy":          {key: "observer.promotion", value: "on"},
	} {
		t.Run(name, func(t *testing.T) {
			withSpec(t, test.spec, func(f *fixture) {
				f.SetDefault(test.key, test.value)
				f.CreateTopic("unprotected", 1, []int32{1, 2, 3})
				f.options.Protect = true
				f.restart()
				f.Intercept(func(_ int, _ int32, req kmsg.Request) error {
					assert.False(f, fakekafka.Mutates(req), "%T", req)
					return nil
				})

				ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
				defer cancel()
				f.watcher.Run(ctx)
				assert.Contains(f, f.events(f.log.Bytes()), "blocked")
				assert.Contains(f, f.metrics(), `observer_patch_protection_partitions{state="unknown"} 3`)
				assert.NotContains(f, f.metrics(), "observer_patch_observer_lag_records")
				assert.NotContains(f, f.metrics(), "observer_patch_replicas")

				f.Kill(1, 2)
				f.scan(time.Minute, f.Defaults()[policyKey])
				assert.Contains(f, f.metrics(), `observer_patch_partitions{state="below_min_isr"} 3`)
			})
		})
	}
}

func TestPromotionStopsNoOtherTopic(t *testing.T) {
	withSpec(t, fakekafka.Spec{Racks: []string{"a", "b", "c", "d", "e"}}, func(f *fixture) {
		f.CreateTopic("logs", 1, []int32{3, 4, 5})
		f.SetTopicConfig("logs", "min.insync.replicas", "1")
		f.SetDefault("observer.max.lag.ms", "5000")
		f.Kill(1, 2, 5)
		f.scan(0, on)
		require.NotEmpty(f, f.Write("logs", 1))
		require.NotEmpty(f, f.Write("orders", 1))
	})
}
