package recovery_test

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/diagnosis"
	"observer-patch/internal/recovery/export"
	"observer-patch/internal/recovery/failover"
	"observer-patch/internal/recovery/salvage"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/kafkatest"
	"observer-patch/test/framework/segment"
)

const orders = "orders"

var (
	east   = []int32{1, 2}
	west   = []string{"west"}
	fenced = failover.Options{Fenced: true}
)

// sites is a simulated cluster with full replicas on brokers 1 and 2 in east, and observers 3 and 4 in west. It also
// implements [recovery.Operator], to record events and answer prompts.
type sites struct {
	*fakekafka.Cluster
	t *testing.T
	// acknowledged lists the records of orders that were acknowledged to a producer.
	acknowledged []segment.Record
	// events lists the events that the last command reported.
	events []recovery.Event
	// answer, if set, is called for each confirmation.
	answer func() error
	// edit, if set, changes the responses to the commands.
	edit func(kmsg.Response)
}

func withSites(t *testing.T, test func(c *sites)) { withSpec(t, fakekafka.Spec{}, test) }

func withSpec(t *testing.T, spec fakekafka.Spec, test func(c *sites)) {
	spec.Racks = []string{"east", "east", "west", "west"}
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		c := &sites{Cluster: fakekafka.New(spec), t: t}
		c.SetDefault("observer.racks", "west")
		for _, topic := range []string{orders, fakekafka.OffsetsTopic, fakekafka.TransactionsTopic} {
			c.CreateTopic(topic, 1, []int32{1, 2, 3, 4})
		}
		c.write(5)
		test(c)
	})
}

func (c *sites) write(n int) { c.acknowledged = append(c.acknowledged, c.Write(orders, n)...) }

// writeLater is like write, but first advances the fake clock, so that the records are newer than all commits.
func (c *sites) writeLater(n int) {
	time.Sleep(time.Second)
	c.write(n)
}

// lagOn makes west miss what is written to the topics from now on.
func (c *sites) lagOn(topics ...string) {
	c.PauseTopics(3, topics...)
	c.PauseTopics(4, topics...)
}

// cutOffEast leaves east running, without a link to west or to the controllers.
func (c *sites) cutOffEast() {
	c.Isolate(east...)
	c.Resume(3, 4)
}

func (c *sites) killEast() {
	c.Kill(east...)
	c.Resume(3, 4)
}

func (c *sites) Notify(e recovery.Event) { c.events = append(c.events, e) }

func (c *sites) Runner() *operate.Runner { return &operate.Runner{Confirm: c.Confirm} }

func (c *sites) Confirm(context.Context, operate.Prompt) error {
	if c.answer == nil {
		return nil
	}
	return c.answer()
}

// command is a call of Failover, Elect or Salvage with fixed options.
type command func(context.Context, *kafka.Client, *kafka.Snapshot, recovery.Operator) (outcome, error)

func toSite(racks []string, o failover.Options) command {
	return func(ctx context.Context, c *kafka.Client, s *kafka.Snapshot, op recovery.Operator) (outcome, error) {
		result, err := failover.ToSite(ctx, c, s, racks, o, op)
		return outcome{Result: result.Result, Elected: result.Elected}, err
	}
}

func toWest(o failover.Options) command { return toSite(west, o) }

func elect(o failover.Options) command {
	return func(ctx context.Context, c *kafka.Client, s *kafka.Snapshot, op recovery.Operator) (outcome, error) {
		result, err := failover.Elect(ctx, c, s, o, op)
		return outcome{Result: result.Result, Elected: result.Elected}, err
	}
}

func salvageWith(o salvage.Options) command {
	return func(ctx context.Context, c *kafka.Client, s *kafka.Snapshot, op recovery.Operator) (outcome, error) {
		result, err := salvage.Run(ctx, c, s, o, op)
		return outcome{Result: result.Result, Salvaged: result.Salvaged}, err
	}
}

var salvageAll = salvageWith(salvage.Options{})

func salvageIn(dir string) command {
	return salvageWith(salvage.Options{Options: recovery.Options{ExportDir: dir}})
}

// outcome is the result of a run, with its last advice.
type outcome struct {
	recovery.Result
	failover.Elected
	salvage.Salvaged
	Advice []advice.Procedure
}

func (c *sites) try(run command) (o outcome, err error) {
	c.events = nil
	// The default export directory is named after the time. Advance the fake clock, so that each run gets a new name.
	time.Sleep(time.Second)
	client := kafka.NewClient(c.Cluster)
	if c.edit != nil {
		client = kafka.NewClient(kafkatest.EditResponses(c.Cluster, c.edit))
	}
	s, err := client.Inspect(c.t.Context())
	if err != nil {
		return o, err
	}

	o, err = run(c.t.Context(), client, s, c)
	for _, event := range c.events {
		if advised, ok := event.(recovery.Advised); ok {
			o.Advice = advised.Alternatives
		}
	}
	return o, err
}

func (c *sites) run(run command) outcome {
	c.t.Helper()
	result, err := c.try(run)
	require.NoError(c.t, err)
	return result
}

// killAfter runs a command, and fails every request after the command's nth change to the cluster, as if the process
// had been killed. It returns false if the command made fewer than n changes.
func (c *sites) killAfter(n int32, run command) (killed bool) {
	var sent atomic.Int32
	c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		if sent.Load() >= n {
			return syscall.ECONNRESET
		}
		if fakekafka.Mutates(req) {
			sent.Add(1)
		}
		return nil
	})
	defer c.Intercept(nil)
	_, _ = c.try(run)
	synctest.Wait()
	return sent.Load() >= n
}

func (c *sites) forbidChanges() {
	c.Intercept(func(_ int, _ int32, req kmsg.Request) error {
		if fakekafka.Mutates(req) {
			c.t.Errorf("unexpected %T", req)
		}
		return nil
	})
}

func (c *sites) status() diagnosis.Report {
	s, err := kafka.NewClient(c.Cluster).InspectHealth(c.t.Context())
	require.NoError(c.t, err)
	report := status.NewReport(s, status.Options{Extend: diagnosis.Extend})
	return diagnosis.Report{Report: *report, Recovery: report.Recovery.(*state.Outstanding)}
}

// settings returns the cluster defaults, without the state that the tool stores there.
func (c *sites) settings() map[string]string {
	settings := c.Defaults()
	maps.DeleteFunc(settings, func(key, _ string) bool { return strings.HasPrefix(key, kafka.NotePrefix) })
	return settings
}

func recordsOf(consumed []fakekafka.Consumed) []segment.Record {
	return lo.Map(consumed, func(r fakekafka.Consumed, _ int) segment.Record { return r.Record })
}

// committed returns what a read_committed consumer of orders receives, and requires that nothing blocks it.
func (c *sites) committed() []segment.Record {
	c.t.Helper()
	consumed, blocked, err := c.ReadCommitted(orders, 0)
	require.NoError(c.t, err)
	require.False(c.t, blocked)
	return recordsOf(consumed)
}

// requireRecovered requires a healthy cluster with equal replicas, in which each acknowledged record is either readable
// or exported as committed, exactly once.
func (c *sites) requireRecovered() {
	c.t.Helper()
	report := c.status()
	require.Equal(c.t, status.OK, report.Verdict, "%s %v", report.Headline, report.Findings.Details())
	require.ElementsMatch(c.t, c.acknowledged,
		append(c.committed(), c.exported(orders, export.NoTransaction, export.Committed)...))

	p := c.Partition(orders, 0)
	for _, broker := range p.Replicas {
		require.Equal(c.t, c.Records(orders, 0, p.Leader), c.Records(orders, 0, broker), "broker %d", broker)
	}
}

func (c *sites) report() *store.Report {
	report, err := store.NewReport(c.snapshot())
	require.NoError(c.t, err)
	return report
}

// exported returns the exported records of a topic whose transactions have one of the given outcomes. It reads all
// export directories that the recovery report lists.
func (c *sites) exported(topic string, outcomes ...export.Outcome) (records []segment.Record) {
	var out bytes.Buffer
	for _, summary := range c.report().Exports {
		e, err := export.Open(summary.Dir)
		require.NoError(c.t, err)
		require.NoError(c.t, e.Where(func(s export.Segment) bool { return s.Topic == topic }).WriteJSON(c.t.Context(), &out))
	}

	for line := range bytes.Lines(out.Bytes()) {
		var shown struct {
			segment.Record
			Transaction export.Outcome
		}
		require.NoError(c.t, json.Unmarshal(line, &shown))
		if slices.Contains(outcomes, shown.Transaction) {
			records = append(records, shown.Record)
		}
	}
	return records
}

func (c *sites) snapshot() *kafka.Snapshot {
	s, err := kafka.NewClient(c.Cluster).Inspect(c.t.Context())
	require.NoError(c.t, err)
	return s
}

// failOverLosing stops west from replicating the given topics, and calls the given function, whose writes to those
// topics reach only east. It then kills east and fails over to west.
func (c *sites) failOverLosing(write func(), topics ...string) outcome {
	c.lagOn(topics...)
	write()
	c.killEast()
	return c.run(toWest(fenced))
}

// put writes records such as "a=1" to orders, each in a batch of its own.
func (c *sites) put(pairs ...string) {
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		require.NoError(c.t, c.Produce(orders, 0, segment.Record{Key: key, Value: value}))
	}
}

// loseInEast writes records to orders that only east receives, fails over to west, and restarts east.
func (c *sites) loseInEast(pairs ...string) {
	c.failOverLosing(func() { c.put(pairs...) }, orders)
	c.Start(east...)
}

// loseInWest writes records to orders that only west receives, fails over to east, and restarts west.
func (c *sites) loseInWest(pairs ...string) {
	c.Pause(east...)
	c.put(pairs...)
	c.Kill(3, 4)
	c.Resume(east...)

	c.run(toSite([]string{"east"}, fenced))
	c.Start(3, 4)
}

func (c *sites) recreateOrders() {
	c.DeleteTopic(orders)
	c.CreateTopic(orders, 1, []int32{3, 4, 1, 2})
	c.write(1)
}
