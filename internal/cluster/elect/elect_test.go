package elect_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/elect"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/salvage"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

const observerIDs = "observer.broker.ids"

var replicas = []int32{1, 2, 3, 4}

// fixture is a simulated cluster with full replicas of orders-0 on brokers 1 to 3, and observer 4. It is also the
// operator of the runs on it.
type fixture struct {
	*fakekafka.Cluster
	t *testing.T
	// dir is the export directory. It does not exist at first.
	dir          string
	acknowledged []segment.Record
	// events are those of the last run.
	events []elect.Event
	// answer, if set, is called for each confirmation.
	answer func() error
}

func withFixture(t *testing.T, spec fakekafka.Spec, test func(f *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		spec.Racks = []string{"a", "b", "c", "d"}
		f := &fixture{Cluster: fakekafka.New(spec), t: t, dir: filepath.Join(t.TempDir(), "incident")}
		f.SetDefault(observerIDs, "4")
		f.CreateTopic("orders", 1, replicas...)
		f.acknowledged = f.Write("orders", 5)
		test(f)
	})
}

func (f *fixture) Notify(e elect.Event) { f.events = append(f.events, e) }

func (f *fixture) Confirm(context.Context, elect.Proposal) error {
	if f.answer == nil {
		return nil
	}
	return f.answer()
}

func (f *fixture) run(ctx context.Context, o elect.Options) (elect.Result, error) {
	f.events = nil
	client := kafka.NewClient(f.Cluster)
	s, err := client.Inspect(ctx)
	if err != nil {
		return elect.Result{}, err
	}
	o.ExportDir = f.dir
	return elect.Run(ctx, client, s, o, f)
}

func (f *fixture) mustRun(o elect.Options) elect.Result {
	f.t.Helper()
	result, err := f.run(f.t.Context(), o)
	require.NoError(f.t, err)
	return result
}

// diverge makes the full replicas lose the last three records, and reuses two of their offsets.
func (f *fixture) diverge() {
	f.Kill(1, 2, 3)
	f.LoseTail(3, 1, 2, 3)
	f.Start(1, 2, 3)
	f.Write("orders", 2)
}

// beforeChanges calls check before each request that changes the cluster. Its error fails the request.
func (f *fixture) beforeChanges(check func(kmsg.Request) error) {
	f.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		if !fakekafka.Mutates(req) {
			return nil
		}
		return check(req)
	})
}

func (f *fixture) forbidChanges() {
	f.beforeChanges(func(req kmsg.Request) error {
		f.t.Errorf("unexpected %T", req)
		return nil
	})
}

func (f *fixture) hasRollbackFile() bool {
	files, _ := filepath.Glob(filepath.Join(f.dir, "*.rollback.json"))
	return len(files) > 0
}

func (f *fixture) exportedRecords() int64 {
	export, _ := salvage.Open(f.dir)
	_, records := export.Size()
	return records
}

// requireRestored requires the original list and assignment, and that nothing is left to roll back.
func (f *fixture) requireRestored() {
	f.t.Helper()
	require.Equal(f.t, map[string]string{observerIDs: "4"}, f.Defaults())
	require.Equal(f.t, replicas, f.Partition("orders", 0).Replicas)
	require.False(f.t, f.hasRollbackFile())
}

func kinds(p advice.Procedure) []advice.Kind {
	return lo.Map(p.Steps, func(s advice.Step, _ int) advice.Kind { return s.Kind })
}

var (
	orders  = kafka.PartitionID{Topic: "orders"}
	discard = elect.Options{Discard: []int32{4}}
)

// changes are the two ways in which a run changes a cluster.
var changes = []struct {
	name     string
	incident func(*fixture)
	options  elect.Options
	// done requires the effect of a completed run.
	done func(*fixture)
}{
	{
		name:     "election",
		incident: func(f *fixture) { f.Kill(1, 2, 3) },
		done: func(f *fixture) {
			require.EqualValues(f.t, 4, f.Partition("orders", 0).Leader)
			require.Equal(f.t, f.acknowledged, f.Records("orders", 0, 4))
		},
	},
	{
		name:     "rebuild",
		incident: (*fixture).diverge,
		options:  discard,
		done: func(f *fixture) {
			require.Equal(f.t, f.Records("orders", 0, 1), f.Records("orders", 0, 4))
			require.EqualValues(f.t, 3, f.exportedRecords())
		},
	},
}

func TestElectionOfTheLastObserver(t *testing.T) {
	withFixture(t, fakekafka.Spec{}, func(f *fixture) {
		f.Kill(1, 2, 3)
		result := f.mustRun(elect.Options{})
		full := []int32{1, 2, 3}
		assert.Equal(f.t, []elect.Candidate{{PartitionID: orders, Leader: 4, Offline: full}}, result.Elections)
		require.Len(f.t, result.Advice, 1)
		assert.Equal(f.t, []advice.Kind{advice.StartBrokers}, kinds(result.Advice[0]))
		assert.Equal(f.t, full, result.Advice[0].Steps[0].Targets.Brokers)
		assert.Contains(f.t, f.events, elect.WritesChecked{Availability: health.Availability{Partitions: 1, Failing: 1}})
		f.requireRestored()
	})
}

func TestExportAndRollbackFilePrecedeTheFirstChange(t *testing.T) {
	withFixture(t, fakekafka.Spec{}, func(f *fixture) {
		f.diverge()
		f.answer = func() error {
			assert.NoDirExists(f.t, f.dir, "nothing is written before the confirmation")
			return nil
		}
		requests := 0
		f.beforeChanges(func(kmsg.Request) error {
			requests++
			assert.EqualValues(f.t, 3, f.exportedRecords())
			assert.True(f.t, f.hasRollbackFile())
			return nil
		})
		result := f.mustRun(discard)
		assert.Positive(f.t, requests)
		next := advice.Procedure{Goal: advice.Continue, Steps: []advice.Step{advice.ReplayStep(f.dir)}}
		assert.Equal(f.t, []advice.Procedure{next}, result.Advice)
		f.requireRestored()
	})
}

func TestSkipExport(t *testing.T) {
	withFixture(t, fakekafka.Spec{}, func(f *fixture) {
		f.diverge()
		result := f.mustRun(elect.Options{Discard: []int32{4}, SkipExport: true})
		assert.Zero(f.t, f.exportedRecords())
		assert.Empty(f.t, result.Advice)
		f.requireRestored()
	})
}

func TestNothingChangesWithoutApproval(t *testing.T) {
	declined := errors.New("declined")
	for _, change := range changes {
		t.Run(change.name, func(t *testing.T) {
			withFixture(t, fakekafka.Spec{}, func(f *fixture) {
				change.incident(f)
				f.forbidChanges()
				f.answer = func() error { return declined }
				_, err := f.run(f.t.Context(), change.options)
				assert.ErrorIs(f.t, err, declined)

				dryRun := change.options
				dryRun.DryRun = true
				f.mustRun(dryRun)
				assert.IsType(f.t, elect.Proposal{}, f.events[len(f.events)-1])
				assert.NoDirExists(f.t, f.dir)
			})
		})
	}
}

func TestNothingChangesIfTheDirectoryIsUnusable(t *testing.T) {
	for _, change := range changes {
		t.Run(change.name, func(t *testing.T) {
			withFixture(t, fakekafka.Spec{}, func(f *fixture) {
				change.incident(f)
				f.forbidChanges()
				f.answer = func() error { return os.WriteFile(f.dir, nil, 0o600) }
				_, err := f.run(f.t.Context(), change.options)
				assert.ErrorIs(f.t, err, syscall.ENOTDIR)
			})
		})
	}
}

func TestInterruptedElectionIsRolledBack(t *testing.T) {
	withFixture(t, fakekafka.Spec{}, func(f *fixture) {
		f.Kill(1, 2, 3)
		ctx, interrupt := context.WithCancel(f.t.Context())
		defer interrupt()
		f.beforeChanges(func(req kmsg.Request) error {
			if req.Key() != kmsg.ElectLeaders.Int16() {
				return nil
			}
			interrupt()
			return ctx.Err()
		})
		_, err := f.run(ctx, elect.Options{})
		assert.ErrorIs(f.t, err, context.Canceled)
		f.requireRestored()
	})
}

// killAfter fails every request that follows the nth change, as if the process had been killed.
func (f *fixture) killAfter(n int32, o elect.Options) (killed bool) {
	var sent atomic.Int32
	f.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		if sent.Load() >= n {
			return syscall.ECONNRESET
		}
		if fakekafka.Mutates(req) {
			sent.Add(1)
		}
		return nil
	})
	defer f.Intercept(nil)
	_, err := f.run(f.t.Context(), o)
	synctest.Wait()
	return err != nil
}

func TestKilledRunIsFinishedByTheNext(t *testing.T) {
	for _, change := range changes {
		t.Run(change.name, func(t *testing.T) {
			kills := int32(0)
			for killed := true; killed; kills++ {
				withFixture(t, fakekafka.Spec{}, func(f *fixture) {
					change.incident(f)
					killed = f.killAfter(kills+1, change.options)
					require.Equal(f.t, killed, f.hasRollbackFile())
					f.mustRun(change.options)
					_, resumed := f.events[0].(elect.Resuming)
					require.Equal(f.t, killed, resumed)
					change.done(f)
					f.requireRestored()
				})
			}
			require.Greater(t, kills, int32(2), "a run makes a change and reverts it")
		})
	}
}

func TestRollbackKeepsWhatSomebodyElseHasChanged(t *testing.T) {
	const override = "observer.topic.orders.broker.ids"
	withFixture(t, fakekafka.Spec{}, func(f *fixture) {
		f.Kill(1, 2, 3)
		require.True(f.t, f.killAfter(2, elect.Options{}))
		require.Contains(f.t, f.Defaults(), override)
		f.SetDefault(override, "3")
		f.mustRun(elect.Options{})
		assert.Equal(f.t, "3", f.Defaults()[override])
		assert.False(f.t, f.hasRollbackFile())
	})
}

func TestAdviceOnDivergedObserver(t *testing.T) {
	tests := []struct {
		name        string
		controllers []int32
		want        [][]advice.Kind
	}{
		{
			name:        "dedicated controllers allow an outage",
			controllers: []int32{101},
			want: [][]advice.Kind{
				{advice.DiscardDiverged, advice.Replay},
				{advice.ExportBothSides, advice.StopBrokers, advice.Elect, advice.StartBrokers, advice.Replay},
			},
		},
		{
			name:        "combined controllers do not",
			controllers: []int32{1, 2, 3},
			want:        [][]advice.Kind{{advice.DiscardDiverged, advice.Replay}},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withFixture(t, fakekafka.Spec{Controllers: test.controllers}, func(f *fixture) {
				f.diverge()
				f.forbidChanges()
				result := f.mustRun(elect.Options{})
				got := lo.Map(result.Advice, func(p advice.Procedure, _ int) []advice.Kind { return kinds(p) })
				assert.Equal(f.t, test.want, got)
				require.Len(f.t, result.Diverged, 1)
				assert.Equal(f.t, kafka.Known[int64](3), result.Diverged[0].OnlyObserver)
				assert.Equal(f.t, kafka.Known[int64](2), result.Diverged[0].OnlyLeader)
			})
		})
	}
}
