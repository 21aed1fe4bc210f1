// This drill follows the advice of status on the minimal profile, through an outage and through further failures.

package drill_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/samber/lo"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/status"
	"observer-patch/test/fakekafka"
	"observer-patch/test/framework/segment"
	"observer-patch/test/framework/tier"
	"observer-patch/test/robustness/drill"
)

func TestMinimalProfile(t *testing.T) {
	tier.CI(t)
	performed := map[advice.Kind]int{}
	for seed := *firstSeed; seed < *firstSeed+*count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newMinimalDrill(t, seed)
				d.operate()
				for _, kind := range lo.Uniq(d.performed) {
					performed[kind]++
				}
			})
		})
	}
	fmt.Printf("%d drills from seed %d on the minimal profile; drills with each step: %v\n", *count, *firstSeed, performed)
	if *count >= drill.FullRun {
		assert.Greater(t, performed[advice.RestoreSettings], int(*count/5), "too few drills have needed an election")
		assert.Less(t, performed[advice.HelpRunbook], int(*count/5), "too many drills have left the choice to a person")
	}
}

// Two brokers keep lost records of one topic, and the one with more records has to stop for the other topic.
func TestARestoreHidesNoBetterLog(t *testing.T) {
	tier.CI(t)
	synctest.Test(t, func(t *testing.T) { newMinimalDrill(t, 1200647).operate() })
}

type minimalDrill struct {
	*fakekafka.Cluster
	t      *testing.T
	random *rand.Rand
	spec   fakekafka.Spec

	full, observers []int32
	partitions      []drill.Partition
	// configured is the result of [minimalDrill.configuration] before the first failure.
	configured map[string]any

	// down lists the nodes that are not running. The operator knows that those in wiped have lost their disks, and cannot
	// start those in stranded yet.
	down, wiped, stranded []int32
	// stoppedByAdvice is set from a step that stops running brokers until the next start.
	stoppedByAdvice bool

	written int
	// kept holds the acknowledged records that running replicas have had since the last failure.
	acknowledged, kept map[string]drill.Partition
	// audited and givenUp are the state of [minimalDrill.audit].
	audited, givenUp map[recordCopy]bool

	performed  []advice.Kind
	transcript strings.Builder
}

func newMinimalDrill(t *testing.T, seed uint64) *minimalDrill {
	r := rand.New(rand.NewPCG(seed, 4))
	d := &minimalDrill{t: t, random: r, acknowledged: map[string]drill.Partition{}, kept: map[string]drill.Partition{}}
	d.givenUp = map[recordCopy]bool{}
	t.Cleanup(func() {
		if t.Failed() || *transcript {
			t.Logf("%+v\n%s", d.spec, &d.transcript)
		}
	})

	brokers := lo.RangeFrom[int32](1, 4+r.IntN(2))
	d.full, d.observers = brokers[:3], brokers[3:]
	d.spec = fakekafka.Spec{
		Racks:   lo.Map(brokers, func(id int32, _ int) string { return fmt.Sprint("zone-", id) }),
		Version: []string{"3.6", "3.9", "4.1"}[r.IntN(3)],
		Minimal: brokers,
	}
	d.spec.ELR = d.spec.Version == "4.1"
	if d.oneIn(6) {
		d.spec.Controllers = d.full
	}
	d.Cluster = fakekafka.New(d.spec)
	d.SetDefault("observer.broker.ids", joinIDs(d.observers))
	if d.oneIn(2) {
		d.SetDefault("observer.promotion", "under-min-isr")
	}

	for _, topic := range []string{"orders", "payments", fakekafka.OffsetsTopic}[:1+r.IntN(3)] {
		var assignments [][]int32
		for i := range int32(1 + r.IntN(3)) {
			assignments = append(assignments, slices.Concat(d.some(d.full, 3), d.observers))
			d.partitions = append(d.partitions, drill.Partition{Topic: topic, Index: i})
		}
		d.CreateAssigned(topic, assignments...)
		if d.oneIn(3) {
			d.SetTopicConfig(topic, "min.insync.replicas", []string{"1", "2"}[r.IntN(2)])
		}
	}
	d.configured = d.configuration()
	return d
}

func (d *minimalDrill) oneIn(n int) bool { return d.random.IntN(n) == 0 }

// some returns up to n of the nodes, in a random order.
func (d *minimalDrill) some(nodes []int32, n int) []int32 {
	return lo.Map(d.random.Perm(len(nodes))[:min(n, len(nodes))], func(i, _ int) int32 { return nodes[i] })
}

func (d *minimalDrill) logf(format string, args ...any) {
	fmt.Fprintf(&d.transcript, format+"\n", args...)
}

func (d *minimalDrill) running() []int32 { return lo.Without(d.spec.Minimal, d.down...) }

func (d *minimalDrill) configuration() map[string]any {
	defaults := maps.Clone(d.Defaults())
	delete(defaults, "observer.promotion") // the operator turns it on for good
	all := map[string]any{"defaults": defaults}
	for _, p := range d.partitions {
		all[p.Topic], all[p.String()] = d.TopicConfigs(p.Topic), d.Partition(p.Topic, p.Index).Replicas
	}
	return all
}

func (d *minimalDrill) write() {
	for range 1 + d.random.IntN(3) {
		for _, p := range d.partitions {
			d.written++
			record := segment.Record{Key: "key", Value: fmt.Sprint(d.written)}
			if p.Topic != fakekafka.OffsetsTopic && d.Produce(p.Topic, p.Index, record) == nil {
				d.acknowledged[record.Value] = p
			}
		}
	}
}

// recordsOn returns the acknowledged records that any of the brokers has.
func (d *minimalDrill) recordsOn(brokers []int32) map[string]drill.Partition {
	found := map[string]drill.Partition{}
	for _, p := range d.partitions {
		for _, broker := range brokers {
			for _, record := range d.Records(p.Topic, p.Index, broker) {
				if lo.HasKey(d.acknowledged, record.Value) {
					found[record.Value] = p
				}
			}
		}
	}
	return found
}

// fail takes down some of the brokers, either at once or in turn, and damages their disks.
func (d *minimalDrill) fail(victims []int32) {
	victims = lo.Without(victims, d.down...)
	d.write()
	if lagging := d.some(d.running(), 1); len(lagging) > 0 && d.oneIn(2) {
		topic := d.partitions[d.random.IntN(len(d.partitions))].Topic
		d.logf("# broker %d falls behind on %s", lagging[0], topic)
		d.PauseTopics(lagging[0], topic)
		defer d.Resume(lagging[0])
	}
	for group := range slices.Chunk(victims, 1+d.random.IntN(3)) {
		d.write()
		d.logf("# kill %v", group)
		d.Kill(group...)
		d.down = append(d.down, group...)
	}

	for _, broker := range victims {
		switch d.random.IntN(6) {
		case 0:
			d.logf("# broker %d loses its disk", broker)
			d.damage(func() { d.ReplaceDisk(broker) })
			d.wiped = lo.Union(d.wiped, []int32{broker})
		case 1:
			d.logf("# broker %d loses its last records", broker)
			d.damage(func() { d.LoseTail(1+d.random.Int64N(4), broker) })
		}
	}
	d.stranded = lo.Union(d.stranded, d.some(victims, d.random.IntN(6)))
	d.stoppedByAdvice = false
}

func (d *minimalDrill) start(nodes []int32) {
	nodes = lo.Intersect(d.down, nodes)
	d.logf("# start %v", nodes)
	d.audit()
	d.Start(nodes...)
	d.audit()
	d.down = lo.Without(d.down, nodes...)
	if lo.EveryBy(d.partitions, func(p drill.Partition) bool { return d.Partition(p.Topic, p.Index).Leader >= 0 }) {
		d.wiped = lo.Intersect(d.wiped, d.down) // the others have copied their leaders' logs
	}
	d.stoppedByAdvice = false
}

// operate causes an outage, and then follows status until it reports a healthy cluster.
func (d *minimalDrill) operate() {
	d.fail(slices.Concat(d.some(d.full, 2+d.random.IntN(3)), d.some(d.observers, d.random.IntN(4)/3)))
	if d.oneIn(3) { // a supervisor restarts brokers, whatever their disks contain
		d.start(d.some(lo.Without(d.down, d.stranded...), 1+d.random.IntN(3)))
	}

	failures := d.random.IntN(3)
	for range 40 {
		d.kept = lo.Assign(d.kept, d.recordsOn(d.running()))
		var report status.Report
		out := d.run("status", "-o", "json")
		if json.Unmarshal([]byte(out.Stdout), &report) == nil && report.Verdict == status.OK {
			d.checkHealthy()
			return
		}
		d.logf("%s", d.run("status").Stdout)

		if d.oneIn(3) { // this operator prefers the later alternatives
			slices.Reverse(report.Advice)
		}
		procedure, found := lo.Find(report.Advice, d.isPossible)
		switch {
		case found:
			d.follow(procedure)
		case len(d.stranded) > 0:
			d.logf("# brokers %v are repaired", d.stranded)
			d.stranded = nil
		default: // no broker answers, or all brokers that could lead have lost their disks
			require.NotEmpty(d.t, d.down, "there is no advice")
			require.True(d.t, report.Verdict == "" || lo.Some(d.down, d.wiped), "no advice can be followed")
			d.startUnadvised()
		}
		<-time.After(time.Minute)

		if failures > 0 && d.oneIn(3) {
			failures--
			d.fail(d.some(d.running(), 1+d.random.IntN(2)))
			d.kept = d.recordsOn(d.running())
		}
	}
	d.t.Fatal("the advice does not lead to a healthy cluster")
}

// startUnadvised starts the intact brokers if there are any, and otherwise the empty ones.
func (d *minimalDrill) startUnadvised() {
	nodes := lo.Without(d.down, d.wiped...)
	if len(nodes) == 0 {
		nodes = d.down
	}
	d.start(nodes)
	d.kept = d.recordsOn(d.running())
}

func (d *minimalDrill) run(args ...string) drill.Output { return inProcess(d, "")(d.t.Context(), args) }

// isPossible reports whether the conditions of a procedure hold, and the operator can start its brokers.
func (d *minimalDrill) isPossible(p advice.Procedure) bool {
	return lo.EveryBy(p.Steps, func(s advice.Step) bool {
		isAbsent := func(id int32) bool { return slices.Contains(d.stranded, id) || slices.Contains(d.wiped, id) }
		switch s.Forecast.Condition {
		case advice.IfDisksLost:
			if !lo.EveryBy(s.Forecast.LostDisks, isAbsent) {
				return false
			}
		case advice.IfSiteLost:
			return slices.ContainsFunc(d.down, isAbsent)
		case advice.IfStoppedToRestore:
			return d.stoppedByAdvice
		case advice.IfGoneForGood:
			return false
		}
		switch s.Kind {
		case advice.StartBrokers:
			isEmpty := s.Forecast.LosslessIfDisksIntact && lo.Some(s.Targets.Brokers, d.wiped)
			return !isEmpty && len(lo.Without(s.Targets.Brokers, d.stranded...)) > 0
		case advice.StartControllers:
			return lo.Some(lo.Without(d.down, d.stranded...), d.spec.Controllers)
		case advice.HelpRunbook: // the page begins with starting the offline replicas
			return len(d.stranded) == 0
		}
		return true
	})
}

func (d *minimalDrill) follow(p advice.Procedure) {
	if p.Goal == advice.RestoreOffsets {
		d.performed = append(d.performed, advice.HelpRunbook)
	}
	for _, step := range p.Steps {
		d.performed = append(d.performed, step.Kind)
		isChoice := d.perform(step)
		d.audit()
		if isChoice || p.Goal == advice.RestoreOffsets {
			d.kept = d.recordsOn(d.running())
		}
		require.Subset(d.t, lo.Keys(d.recordsOn(d.spec.Minimal)), lo.Keys(d.kept), "after %s", step)
		if step.Kind == advice.StopBrokers && d.stoppedByAdvice && d.oneIn(2) {
			return // the operator asks status again
		}
	}
}

// perform carries out a step. It reports whether the operator has knowingly discarded records.
func (d *minimalDrill) perform(step advice.Step) (discards bool) {
	switch step.Kind {
	case advice.StopBrokers:
		stopping := lo.Without(step.Targets.Brokers, d.down...)
		d.logf("# stop %v", stopping)
		d.Stop(stopping...)
		d.down = append(d.down, stopping...)
		d.stoppedByAdvice = d.stoppedByAdvice || len(stopping) > 0
	case advice.StartBrokers, advice.StartControllers:
		nodes := step.Targets.Brokers
		if step.Kind == advice.StartControllers {
			nodes = lo.Intersect(d.spec.Controllers, d.down)
		}
		nodes = lo.Without(nodes, d.stranded...)
		d.start(nodes)
	case advice.HelpRunbook:
		d.acceptTheLoss()
		return true
	default:
		args := step.Args(advice.Connection{})
		require.NotEmpty(d.t, args, "cannot perform %s", step)
		if step.Kind == advice.Elect && len(step.Targets.Partitions) == 0 && d.oneIn(4) {
			out := d.runPlan(append(args, "orders")...)
			d.logf("# elect only the urgent topic\n%s", out.Stderr)
			return false
		}
		out := d.runPlan(args...)
		d.logf("$ observerctl %s\n%s", strings.Join(args, " "), out.Stderr)
		require.Contains(d.t, []int{exit.Done, exit.Failed}, out.Code, "status has advised %s", step)
	}
	return step.Kind == advice.AcceptTheLoss && !step.Forecast.Lossless
}

// acceptTheLoss follows that section of the runbook. Where there is no leader, the page keeps one of the logs.
func (d *minimalDrill) acceptTheLoss() {
	d.start(d.down)
	for _, p := range d.partitions {
		for _, broker := range d.running() {
			if d.Partition(p.Topic, p.Index).Leader < 0 {
				others := lo.Without(d.running(), broker)
				d.Stop(others...)
				d.logf("%s", d.runPlan("elect", "--fenced", fmt.Sprintf("%s:%d", p.Topic, p.Index)).Stderr)
				d.Start(others...)
			}
		}
	}
	d.logf("$ observerctl accept-loss\n%s", d.runPlan("accept-loss").Stderr)
}

func (d *minimalDrill) checkHealthy() {
	d.audit()
	require.Empty(d.t, d.down)
	require.Equal(d.t, d.configured, d.configuration())
	for _, broker := range d.spec.Minimal {
		require.Subset(d.t, lo.Keys(d.recordsOn([]int32{broker})), lo.Keys(d.kept), "broker %d", broker)
		for _, p := range d.partitions {
			require.Equal(d.t, d.Records(p.Topic, p.Index, 1), d.Records(p.Topic, p.Index, broker), "%s on %d", p, broker)
		}
	}
}
