// These tests verify that the drill's checks can fail. They damage a simulated cluster, or replace observerctl with a
// stub that prints wrong output, and expect the matching error.

package drill

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
)

// Summaries of a cluster with one partition.
var (
	oneWritable    = status.Summary{Partitions: 1, Writable: 1}
	oneBelowMinISR = status.Summary{Partitions: 1, BelowMinISR: 1}
)

// dedicated, combined and sites are seeds that select these layouts. orders is the topic name for the seed dedicated.
const (
	dedicated = 0
	combined  = layoutSeeds
	sites     = 2 * layoutSeeds
	orders    = "orders.0"
)

// newHistory returns a drill whose only partition holds four records on brokers 1 to 3 and observer 4. observerctl is
// replaced with a stub that does nothing.
func newHistory(t *testing.T, seed uint64) (*drill, *fakekafka.Cluster) {
	t.Chdir(t.TempDir())
	model := NewModel(seed)
	c := model.Cluster
	c.SetDefault("observer.broker.ids", "4")
	d := newDrill(seed, model, prints(status.Report{Summary: oneWritable}, exit.Done))
	d.active = d.createTopic("orders", 1, fullBrokers, []int32{4})
	d.write(d.active, 4)
	return d, c
}

// prints returns a runner whose every command prints the same data.
func prints(data any, code int) Runner {
	text := lo.Must(json.Marshal(data))
	return func(context.Context, []string) Output { return Output{Code: code, Stdout: string(text)} }
}

// advises returns a runner whose every command advises the same step.
func advises(code int, kind advice.Kind, brokers ...int32) Runner {
	step := advice.Step{Kind: kind, Targets: advice.Targets{Brokers: brokers}}
	procedure := advice.Procedure{Goal: advice.Repair, Steps: []advice.Step{step}}
	return prints(status.Report{Summary: oneWritable, Advice: []advice.Procedure{procedure}}, code)
}

// succeeds wraps a runner so that every command except status exits with 0.
func succeeds(run Runner) Runner {
	return func(ctx context.Context, args []string) Output {
		output := run(ctx, args)
		if args[0] != "status" {
			output.Code = exit.Done
		}
		return output
	}
}

// diverge makes the full replicas lose their last two records, which then exist only on the observer.
func diverge(c *fakekafka.Cluster) {
	c.Kill(1, 2, 3)
	c.LoseTail(2, 1, 2, 3)
	c.Start(1, 2, 3)
}

func TestRecordsMustBeKeptSomewhere(t *testing.T) {
	d, c := newHistory(t, dedicated)
	diverge(c)
	require.NoError(t, d.checkRecords())
	tail := c.Records(orders, 0, 4)[2:]
	require.NoError(t, c.Reassign(orders, 0, 1, 2, 3))
	require.NoError(t, d.checkRecords(), "they are in a saved file")
	c.Kill(4)
	c.ReplaceDisk(4)
	assert.ErrorIs(t, d.checkRecords(), ErrRecordsLost)

	require.NoError(t, os.WriteFile("2.log", segment.Encode(time.Now(), tail[0]), 0o600))
	assert.ErrorIs(t, d.checkRecords(), ErrRecordsLost, "a partial export")
	require.NoError(t, os.WriteFile("3.log", segment.Encode(time.Now(), tail[1]), 0o600))
	assert.NoError(t, d.checkRecords())
}

func TestFalselyGreenStatusIsRejected(t *testing.T) {
	for name, damage := range map[string]func(*fakekafka.Cluster){
		"stopped fetcher":      func(c *fakekafka.Cluster) { c.Pause(4) },
		"failed log directory": func(c *fakekafka.Cluster) { c.FailLogDir(4, 0) },
		"forgotten promotion":  func(c *fakekafka.Cluster) { c.SetDefault("observer.topic."+orders+".broker.ids", "") },
		"failing writes":       func(c *fakekafka.Cluster) { c.Kill(1, 2) },
		"diverged observer":    diverge,
	} {
		t.Run(name, func(t *testing.T) {
			d, c := newHistory(t, dedicated)
			d.recordConfiguration()
			require.NoError(t, d.operate(t.Context()))
			damage(c)
			assert.ErrorIs(t, d.operate(t.Context()), ErrFalseHealthy)
		})
	}
}

func TestWrongForecastsAreRejected(t *testing.T) {
	loseRecords := func(c *fakekafka.Cluster) {
		c.LoseTail(1, brokers...)
		c.Start(brokers...)
	}
	tests := []struct {
		name     string
		forecast advice.Forecast
		effect   func(*fakekafka.Cluster)
	}{
		{
			name:     "writes resume on fewer partitions",
			forecast: advice.Forecast{WritesResume: 2},
			effect:   func(c *fakekafka.Cluster) { c.Start(brokers...) },
		},
		{
			name:     "no leader returns",
			forecast: advice.Forecast{LeadersReturn: advice.Partitions{Count: 1}},
			effect:   func(c *fakekafka.Cluster) { c.Start(4) },
		},
		{name: "a record is lost", forecast: advice.Forecast{Lossless: true}, effect: loseRecords},
		{name: "the leader lacks a record", forecast: advice.Forecast{LosslessIfDisksIntact: true}, effect: loseRecords},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			d, c := newHistory(t, dedicated)
			c.Kill(brokers...)
			verify := d.expect(advice.Step{Kind: advice.StartBrokers, Forecast: test.forecast})
			test.effect(c)
			assert.ErrorIs(t, verify(outcome{}), ErrWrongForecast)
		})
	}
}

func TestWrongReportsAreRejected(t *testing.T) {
	d, c := newHistory(t, dedicated)
	d.traffic = true
	assert.ErrorIs(t, d.checkAvailability(&status.Report{Summary: oneBelowMinISR}), ErrWrongForecast)
	uncertain := &status.Report{Summary: status.Summary{Partitions: 1}}
	assert.ErrorIs(t, d.checkAvailability(uncertain), ErrWrongForecast, "no fault explains the uncertainty")
	d.stall.broker = 4
	assert.NoError(t, d.checkAvailability(uncertain))
	d.stall = stall{}

	diverge(c)
	election := triage.Election{Safe: true}
	election.Topic = orders
	assert.ErrorIs(t, d.checkElections([]triage.Election{election}), ErrWrongForecast)

	c.SetTopicConfig(orders, "min.insync.replicas", "3")
	assert.ErrorIs(t, d.checkRackLoss(), ErrWrongForecast)
	assert.ErrorIs(t, d.checkAvailability(&status.Report{Summary: oneWritable}), ErrWrongForecast)
}

func TestWrongExportsAreRejected(t *testing.T) {
	third := shownRecord{Topic: orders, Offset: 2, Value: "3"}
	fourth := shownRecord{Topic: orders, Offset: 3, Value: "4"}
	invented := shownRecord{Topic: orders, Offset: 3, Value: "5"}
	open := fourth
	open.Transaction = "open"

	type lines = []shownRecord
	tests := []struct {
		name string
		// shown is the output of 'salvage show'.
		shown lines
		// records and open are the counts in 'salvage report': all exported records, and those in open transactions.
		records, open int64
		// uncommitted means that the fourth record was never committed. hasMarker means that its commit marker survived.
		uncommitted, hasMarker bool
		want                   error
	}{
		{name: "correct", shown: lines{third, fourth}, records: 2},
		{name: "another number", shown: lines{third, fourth}, records: 3, want: ErrWrongCount},
		{name: "a missing record", shown: lines{fourth}, records: 1, want: ErrUnreadable},
		{name: "a repeated record", shown: lines{third, fourth, fourth}, records: 3, want: ErrWrongExport},
		{name: "an invented record", shown: lines{third, fourth, invented}, records: 3, want: ErrWrongExport},
		{name: "an invented commit", shown: lines{third, fourth}, records: 2, uncommitted: true, want: ErrWrongExport},
		{name: "a lost marker", shown: lines{third, open}, records: 2, open: 1},
		{name: "an ignored marker", shown: lines{third, open}, records: 2, open: 1, hasMarker: true, want: ErrUnreadable},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			d, c := newHistory(t, dedicated)
			diverge(c)
			require.NoError(t, os.WriteFile("2.log", segment.Encode(time.Now(), c.Records(orders, 0, 4)[2:]...), 0o600))
			d.uncommitted["4"], d.hasMarker["4"] = test.uncommitted, test.hasMarker

			var output Output
			for _, r := range test.shown {
				output.Stdout += string(lo.Must(json.Marshal(r))) + "\n"
			}
			d.run = func(context.Context, []string) Output { return output }
			d.reported.Exports = []store.ExportSummary{{Dir: ".", Partitions: []export.Summary{{
				PartitionID: kafka.PartitionID{Topic: orders},
				OffsetRange: kafka.OffsetRange{From: test.shown[0].Offset, Until: 4},
				Counts:      export.Counts{Records: test.records, Open: test.open},
			}}}}

			assert.ErrorIs(t, d.checkExports(t.Context()), test.want)
			assert.ErrorIs(t, d.copyBack(t.Context()), ErrWrongCopy, "the command has written nothing")
		})
	}
}

func TestDifferentReplicasAreRejected(t *testing.T) {
	for _, policy := range []string{"delete", "compact"} {
		d, c := newHistory(t, dedicated)
		c.SetTopicConfig(orders, "cleanup.policy", policy)
		require.NoError(t, d.checkReplicas())

		diverge(c)
		d.write(d.active, 2)
		assert.ErrorIs(t, d.checkReplicas(), ErrFalseHealthy, policy)
	}
}

func TestEmptiedReplicasAreRejected(t *testing.T) {
	d, c := newHistory(t, dedicated)
	verify := d.expectLogsKept(step{})
	c.Kill(brokers...)
	c.ReplaceDisk(1, 2, 3)
	require.NoError(t, verify(outcome{}))

	c.ReplaceDisk(4)
	assert.ErrorIs(t, verify(outcome{}), ErrEmptied)
}

// Brokers 1 to 3 are also the controllers, and have to stop for an election if they have a replica.
func TestObserverIsEmptiedOnlyIfItCannotBeElected(t *testing.T) {
	tests := []struct {
		name string
		full []int32
		want error
	}{
		{name: "the election would stop two controllers", full: []int32{1, 2}},
		{name: "the election would stop one controller", full: []int32{1, 5}, want: ErrEmptied},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			d, c := newHistory(t, combined)
			require.NoError(t, c.Reassign(d.active[0].Topic, 0, append(test.full, 4)...))
			c.Kill(test.full...)
			c.Truncate(d.active[0].Topic, 0, test.full[0], 0)
			c.Truncate(d.active[0].Topic, 0, test.full[1], 0)
			c.Start(test.full...)

			s := newStep(advice.Salvage, advice.Targets{EmptyObservers: true})
			s.Forecast.Effect = advice.EmptiesObservers
			verify := d.expectLogsKept(s)
			c.Kill(4)
			c.ReplaceDisk(4)
			assert.ErrorIs(t, verify(outcome{}), test.want)
		})
	}
}

func TestMisleadingRecoveryIsRejected(t *testing.T) {
	d, _ := newHistory(t, dedicated)
	d.elected[d.active[0]] = true
	d.kill(1, 2, 3, 4)

	r := &report{Advice: []procedure{{Steps: []step{{Step: advice.Step{Kind: advice.StartBrokers}}}}}}
	r.Recovery = &state.Outstanding{Phase: state.Electing, Holders: []int32{5}}
	assert.ErrorIs(t, d.checkUnfinished(r), ErrBadAdvice)
	assert.ErrorIs(t, d.checkHolders(r), ErrBadAdvice)

	r.Recovery = &state.Outstanding{WrittenOff: brokers}
	assert.ErrorIs(t, d.checkHolders(r), ErrBadAdvice, "the operator has written nothing off")

	r.Recovery = nil
	d.killedFailover = true
	assert.ErrorIs(t, d.checkUnfinished(r), ErrBadAdvice, "status has forgotten the recovery")
	assert.ErrorIs(t, d.checkHolders(r), ErrBadAdvice, "status has forgotten the recovery")
}

func TestBadAdviceIsRejected(t *testing.T) {
	tests := []struct {
		name string
		run  Runner
		want string
	}{
		{name: "an unknown kind", run: advises(exit.Failed, "investigate"), want: "does not understand"},
		{name: "a step without effect", run: advises(exit.Failed, advice.Lag), want: "not healthy after"},
		{name: "elect advises itself", run: succeeds(advises(exit.Failed, advice.Elect)), want: "endlessly"},
		{name: "a step fails", run: advises(exit.Failed, advice.Elect), want: "nothing has disturbed it"},
		{name: "the quorum is stopped", run: advises(exit.Failed, advice.StopBrokers, 1, 2), want: "majority"},
		{name: "a usage error", run: advises(exit.Usage, advice.Promote), want: "command line is invalid"},
		{name: "a refusal", run: advises(exit.Refused, advice.Promote, 4), want: "refuses"},
		{name: "no report", run: prints("HEALTHY", exit.Done), want: "prints no report"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			d, _ := newHistory(t, combined)
			d.run = test.run
			err := d.operate(t.Context())
			assert.ErrorIs(t, err, ErrBadAdvice)
			assert.ErrorContains(t, err, test.want)
		})
	}
}

// The drill must fail if a throttle that another admin tool has set is changed during the recovery.
func TestChangedForeignThrottleIsRejected(t *testing.T) {
	d, c := newHistory(t, dedicated)
	d.throttle(orders, "*", "1000")
	c.SetTopicConfig(orders, throttledReplicas, "")
	assert.ErrorContains(t, d.operate(t.Context()), "foreign throttle")
}

// newSites returns a healthy cluster with applications, whose observers are brokers 4 and 5. Commands have no effect.
func newSites(t *testing.T) *drill {
	t.Chdir(t.TempDir())
	model := NewModel(sites)
	model.SetDefault("observer.racks", west)
	d := newDrill(sites, model, prints(status.Report{}, exit.Done))
	d.layout.Version = "3.9" // so that a producer keeps its epoch
	d.observers = []int32{4, 5}
	d.active = d.createTopic("orders", 1, d.full, d.observers)
	d.startApplications()
	d.write(d.active, 2)
	d.work()
	require.NoError(t, d.checkHealthy())
	return d
}

// electWest elects the observers without repairing offsets or transactions. observers is the new observer list.
func electWest(d *drill, observers string) {
	model := d.cluster.(Model)
	model.SetDefault("observer.racks", east)
	lo.Must(model.Request(context.Background(), &kmsg.ElectLeadersRequest{ElectionType: 1}))
	model.Resume(d.observers...)
	model.SetDefault("observer.racks", observers)
}

// loseEast calls missed while the observers do not replicate the topic, and then elects the observers.
func loseEast(d *drill, topic string, missed func()) {
	d.cluster.HoldBack(4, topic)
	d.cluster.HoldBack(5, topic)
	missed()
	d.kill(d.full...)
	electWest(d, east)
}

// Each case prepares a cluster with its history function, and then runs one check. A case without a wanted error must
// pass the check.
func TestApplicationsJudgeARecovery(t *testing.T) {
	// Brokers that return as full replicas save their diverged records to files, truncate, and resume fetching.
	returnWithSavedFiles := func(d *drill) {
		loseEast(d, d.active[0].Topic, func() { d.write(d.active, 1) })
		d.cluster.SetDefault("observer.racks", "")
		d.start(d.full...)
	}
	tests := []struct {
		name    string
		history func(d *drill)
		check   func(d *drill) error
		want    error
	}{
		{
			name:    "a leader behind the link is alone",
			history: func(d *drill) { d.cutLink(partitionKinds[0]) },
			check:   func(d *drill) error { return d.violation },
		},
		{
			name: "a leader behind the link has a successor",
			history: func(d *drill) {
				d.cutLink(partitionKinds[0])
				electWest(d, east)
				d.writeBehindLink()
			},
			check: func(d *drill) error { return d.violation },
			want:  ErrTwoLeaders,
		},
		{
			name: "a group is beyond the log end",
			history: func(d *drill) {
				spec := fakekafka.ConsumerSpec{Group: "old", Topics: d.groups[0].spec.Topics, Earliest: true, NoEpochs: true}
				d.groups = []*group{{Consumer: d.cluster.Consumer(spec), spec: spec, seen: map[string]bool{}}}
				d.groups[0].processed = map[string]bool{}
				loseEast(d, d.active[0].Topic, func() {
					d.write(d.active, 1)
					d.consume()
				})
				d.write(d.active, 1)
			},
			check: (*drill).checkApplications,
			want:  ErrSkipped,
		},
		{
			name: "a commit marker is lost",
			history: func(d *drill) {
				d.send(d.payments)
				loseEast(d, d.ledger[0].Topic, func() { d.commit(d.payments) })
			},
			check: (*drill).checkApplications,
			want:  ErrBlocked,
		},
		{
			name: "an abort marker is lost, and the next transaction commits",
			history: func(d *drill) {
				d.send(d.payments)
				loseEast(d, d.ledger[0].Topic, func() { d.abort(d.payments) })
				d.work()
			},
			check: func(d *drill) error { return d.violation },
			want:  ErrAbortedVisible,
		},
		{
			name: "a committed transaction is aborted",
			history: func(d *drill) {
				d.send(d.payments)
				loseEast(d, d.ledger[0].Topic, func() { d.commit(d.payments) })
				d.wipe(d.full...)
				d.findSurvivors()
				d.send(d.payments)
				d.abort(d.payments)
			},
			check: func(d *drill) error { return d.checkReadable() },
			want:  ErrUnreadable,
		},
		{
			name: "the coordinator hands out an epoch again",
			history: func(d *drill) {
				loseEast(d, fakekafka.TransactionsTopic, func() {
					d.restartProducer()
					d.work()
				})
				d.failoverCompleted = true
				d.restartProducer()
			},
			check: (*drill).checkProducer,
			want:  ErrRecordsLost,
		},
		{
			name: "the leaders reject the coordinator's markers",
			history: func(d *drill) {
				d.send(d.payments)
				loseEast(d, fakekafka.TransactionsTopic, func() {
					d.restartProducer()
					d.work()
				})
			},
			check: (*drill).checkProducer,
			want:  ErrFalseHealthy,
		},
		{
			name:    "records are only in saved files",
			history: returnWithSavedFiles,
			check:   func(d *drill) error { return d.checkReadable() },
			want:    ErrUnreadable,
		},
		{
			name: "they are written off",
			history: func(d *drill) {
				returnWithSavedFiles(d)
				d.writeOff()
			},
			check: func(d *drill) error { return d.checkReadable() },
		},
		{
			name: "a failover leaves too few replicas",
			history: func(d *drill) {
				d.kill(5, 1, 2, 3)
				electWest(d, east)
			},
			check: func(d *drill) error { return d.checkFailover([]string{west}) },
			want:  ErrWrongForecast,
		},
		{
			name:    "min.insync.replicas stays lowered",
			history: func(d *drill) { d.cluster.SetTopicConfig(fakekafka.OffsetsTopic, minISRKey, "1") },
			check:   (*drill).checkRestored,
			want:    ErrFalseHealthy,
		},
		{
			name: "leadership returns unasked",
			history: func(d *drill) {
				d.kill(d.full...)
				electWest(d, west)
				d.failedOver = true
				d.start(d.full...)
			},
			check: (*drill).checkRestored,
			want:  ErrBadAdvice,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newSites(t)
				test.history(d)
				assert.ErrorIs(t, test.check(d), test.want)
			})
		})
	}
}

// fencedProducer fails the given number of commits.
type fencedProducer struct {
	Producer
	failures int
}

func (p *fencedProducer) Commit() error {
	if p.failures == 0 {
		return p.Producer.Commit()
	}
	p.failures--
	return errors.Join(kerr.ProducerFenced, p.Abort())
}

func TestProducerMayNeedOneRestart(t *testing.T) {
	for failures, want := range []error{nil, nil, ErrFalseHealthy} {
		d := newSites(t)
		d.payments.Producer = &fencedProducer{Producer: d.payments.Producer, failures: failures}
		assert.ErrorIs(t, d.checkProducer(), want, "%d failures", failures)
	}
}

// The drill must fail if status reports a healthy cluster on the isolated side of a network partition.
func TestHealthyStatusBehindTheLinkIsRejected(t *testing.T) {
	d := newSites(t)
	d.cutLink(partitionKinds[0])
	assert.ErrorIs(t, d.askOldSite(t.Context()), ErrFalseHealthy)
}

// A series of drills must fail if one of the required checks never ran.
func TestUnfiredChecksFailARun(t *testing.T) {
	summary := Summary{}
	for _, c := range lo.Without(allChecks, CheckLossless) {
		summary.Add(Result{Events: []Event{c.event()}})
	}
	assert.ErrorContains(t, summary.Verify(RequiredChecks(0, FullRun)), string(CheckLossless))
	assert.NoError(t, summary.Verify(RequiredChecks(0, ShortRun)))
	delete(summary, CheckReturned.event())
	assert.ErrorContains(t, summary.Verify(RequiredChecks(0, ShortRun)), string(CheckReturned))
	assert.NoError(t, summary.Verify(RequiredChecks(ShortRun, 3)))
}

func TestWrongOffsetsAreRejected(t *testing.T) {
	tests := []struct {
		name string
		// resume is the offset at which observerctl tells consumers to resume. The first lost offset is 2.
		resume kafka.Value[int64]
		// refill is the number of records written after the loss.
		refill int
		want   error
	}{
		{name: "the first lost offset", resume: kafka.Known[int64](2), refill: 3},
		{name: "beyond a new record", resume: kafka.Known[int64](3), refill: 3, want: ErrWrongOffset},
		{name: "beyond the log end", resume: kafka.Known[int64](3), want: ErrWrongOffset},
		{name: "none", refill: 3, want: ErrWrongOffset},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			d, c := newHistory(t, dedicated)
			d.readExternally()
			diverge(c)
			d.write(d.active, test.refill)

			var reported store.Report
			if test.resume.Known {
				reported.Resume = state.Offsets{orders: {0: test.resume.Value}}
			}
			d.elected[d.active[0]] = true
			d.run = prints(reported, exit.Done)
			assert.ErrorIs(t, d.checkReport(t.Context()), test.want)

			id := kafka.PartitionID{Topic: orders}
			var o outcome
			if test.resume.Known {
				o.Resume.Set(id, test.resume.Value)
			}
			assert.ErrorIs(t, d.checkElectedOffsets(d.active, o), test.want)
		})
	}
}

func TestRepeatedStepsAreRejected(t *testing.T) {
	d, _ := newHistory(t, dedicated)
	here := step{Step: advice.Step{Kind: advice.Salvage}}
	there := step{Step: advice.Step{Kind: advice.Salvage, Targets: advice.Targets{Host: "other"}}}
	assert.ErrorContains(t, d.follow(t.Context(), []procedure{{Steps: []step{here, there}}}, 0), "twice")
}

func TestOnlyDeliberateChangesMayRemain(t *testing.T) {
	for name, change := range map[string]func(d *drill){
		"a topic":    func(d *drill) { d.cluster.SetDefault("observer.topic."+d.active[0].Topic+".racks", east) },
		"new topics": func(d *drill) { d.cluster.SetDefault("observer.broker.ids", "3") },
		"a setting":  func(d *drill) { d.cluster.SetDefault(maxLagKey, "-1") },
	} {
		for kind, want := range map[advice.Kind]error{advice.Failover: ErrNotRestored, advice.SetPolicy: nil} {
			t.Run(name+" after "+string(kind), func(t *testing.T) {
				d := newSites(t)
				d.recordConfiguration()
				finish := d.noteDeliberateChanges(newStep(kind, advice.Targets{}))
				change(d)
				finish()
				assert.ErrorIs(t, d.checkConfiguration(), want)
			})
		}
	}
}

func TestLoopIsRejectedWhileNodesAreAway(t *testing.T) {
	d := newSites(t)
	d.stranded = d.full
	again := []procedure{{Steps: []step{newStep(advice.Failover, advice.Targets{Racks: []string{west}})}}}
	for range maxRepetitions + 1 {
		require.NoError(t, d.checkProgress(again))
		d.bringBackIfStuck(again)
		d.hasActed = true
	}
	assert.ErrorIs(t, d.checkProgress(again), ErrBadAdvice)
	assert.NotEmpty(t, d.stranded)
}
