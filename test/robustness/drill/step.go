// In a drill, a simulated operator recovers a cluster by following the steps that observerctl recommends. This file
// performs a single step. At random, it also kills the step's command or deviates from the advice (see
// drill.improvise), to test that the recovery still succeeds.

package drill

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/test/framework/segment"
)

// perform executes a step. It applies manual steps, such as starting a broker, directly to the cluster, and runs
// observerctl for all other steps.
func (d *drill) perform(ctx context.Context, s step) (outcome, error) {
	switch s.Kind {
	case advice.StartBrokers, advice.StartControllers:
		if d.damaged && s.Forecast.Condition == advice.AfterCopyingLogs {
			if err := d.copyFullReplicas(); err != nil {
				return outcome{}, err
			}
		}
		d.start(d.shuffled(d.inReach(d.nodesOf(s.Step)))...)
	case advice.StopBrokers, advice.RestartBrokers:
		if s.Forecast.Effect == advice.FencesLeaders {
			d.fence()
			break
		}
		d.stop(d.shuffled(s.Targets.Brokers)...)
		if !d.hasQuorum() {
			return outcome{}, fmt.Errorf("%w: it stops a majority of the controllers", ErrBadAdvice)
		}
		if s.Kind == advice.RestartBrokers {
			d.start(s.Targets.Brokers...)
		}
	case advice.ReplaceBrokers:
		d.replace(s.Targets.Brokers)
	case advice.Unregister:
		d.cluster.Unregister(s.Targets.Brokers[0])
		d.noteUnregistered(s.Targets.Brokers[0])
	case advice.RemoveThrottle:
		d.removeThrottles(s.Targets.Topics)
	case advice.ChooseObserver:
		if len(d.running(brokers)) <= len(fullBrokers) { // none is left to choose, so the operator adds brokers
			d.replace(lo.Intersect(brokers, d.stranded))
		}
		s.Kind = advice.Protect
		s.Targets.Brokers = []int32{4}
		if d.layout.hasSites() {
			s.Targets.Brokers = []int32{4, 5}
		}
		s.Args = s.Step.Args(advice.Connection{})
		return d.performCommand(ctx, s)
	case advice.RecoverQuorum:
		d.recoverQuorum()
		if d.hasLostOnlyWholeRacks() && d.varyWith(d.extra, 2, "operator", "fails over as 'quorum recover' advises") {
			return outcome{Advice: d.failoverToSurvivors()}, nil
		}
	case advice.CheckServerLog:
	default:
		if s.Args == nil {
			return outcome{}, fmt.Errorf("%w: the operator does not understand it", ErrBadAdvice)
		}
		return d.performCommand(ctx, s)
	}
	d.recordEvent("step", string(s.Kind)+" (manual)")
	return outcome{}, nil
}

// replace starts brokers with the same IDs and empty disks.
func (d *drill) replace(ids []int32) {
	d.fence()
	d.kill(ids...)
	d.wipe(ids...)
	if d.cut != CutNothing {
		d.bringBack()
	}

	d.stranded = lo.Without(d.stranded, ids...)
	d.start(ids...)
}

// removeThrottles removes the replication throttles that the drill has set on the topics.
func (d *drill) removeThrottles(topics []string) {
	for _, topic := range topics {
		if d.injectedThrottles[topic] != "" {
			d.logf("# lift the throttle of %s", topic)
			d.throttle(topic, "", ampleRate, brokers...)
			d.unsettled = true
		}
		if topic == d.stall.throttledTopic {
			d.stall = stall{}
		}
	}
}

// copyFullReplicas saves the logs of the full replicas, in the format of an export.
func (d *drill) copyFullReplicas() error {
	d.recordEvent("step", "copy log directories (manual)")
	var records []segment.Record
	for _, p := range d.partitions {
		for _, id := range d.inReach(fullBrokers) {
			records = append(records, d.cluster.Records(p.Topic, p.Index, id)...)
		}
	}
	return os.WriteFile(fmt.Sprintf("copy-%d.log", len(d.events)), segment.Encode(time.Now(), records...), 0o600)
}

// performCommand establishes the preconditions of a command, such as fencing the old site, and then runs it. It
// sometimes restricts an election to one partition.
func (d *drill) performCommand(ctx context.Context, s step) (outcome, error) {
	d.recordEvent("step", string(s.Kind))
	d.hasActed = d.hasActed || s.changesCluster()
	defer d.noteDeliberateChanges(s)()
	if s.Kind == advice.Elect && d.improvise("one partition first") && !d.repeatsNarrowing(s) {
		s.Args = append(lo.Without(s.Args, s.Targets.Partitions...), d.narrow(s.Targets.Partitions)...)
		d.narrowed = true
		d.previousAdvice = nil
	}
	if slices.Contains(s.Args, fencedFlag) {
		d.fence()
	}
	switch s.Kind {
	case advice.Switchover:
		d.failedOver, d.failedBack = false, true
	case advice.ExportBothSides:
		d.recordFormerLeaders()
	case advice.CopyBack: // it must not be interrupted and repeated
		before := d.leadersValues()
		o, err := d.runStep(ctx, s)
		err = cmp.Or(err, d.checkEachOnce())
		d.copiedEarlier = append(d.copiedEarlier, lo.Without(d.leadersValues(), before...)...)
		return o, err
	case advice.WriteOff:
		d.fence()
		d.writeOff()
		if d.vary(2, "incident", "written-off brokers return") {
			defer d.restoreAllNodes()
		}
	case advice.Salvage:
		if !d.exportedManually && d.improvise("exports by hand") {
			if err := d.exportManually(ctx); err != nil {
				return outcome{}, err
			}
		}
		if hosts := d.inReach(s.Targets.Brokers); len(hosts) > 0 {
			host := pick(d, hosts...)
			d.logf("# on the host of broker %d", host)
			defer d.cluster.Visit(host)()
		} else if d.lastOutcome == nil && d.improvise("a dry run of salvage") {
			// A dry run prints its own advice, such as restoring offsets, which the operator then follows.
			s.Args = append(slices.Clone(s.Args), "--dry-run")
			d.previousAdvice = nil
		}
	}
	return d.runWithRandomFault(ctx, s)
}

// restoreAllNodes reconnects and starts all nodes, regardless of what the operator is doing.
func (d *drill) restoreAllNodes() {
	d.bringBack()
	d.start(d.down...)
}

// runWithRandomFault runs the command of a step. At random, it kills the command or makes its export of records fail.
func (d *drill) runWithRandomFault(ctx context.Context, s step) (outcome, error) {
	switch n := d.random.IntN(8); {
	case d.undisturbed:
	case len(d.stranded) > 0 && d.isSimulated() && d.extra.IntN(5) == 0:
		return d.runDuringReturn(ctx, s)
	case n < 2:
		return d.runInterrupted(ctx, s)
	case n == 2 && s.Kind == advice.Salvage && d.isSimulated():
		return d.runWithFailingExport(ctx, s)
	}
	return d.runStep(ctx, s)
}

// runWithFailingExport runs a salvage step while an injected I/O error breaks its export. If the error occurs, the
// command must not exit with 0.
func (d *drill) runWithFailingExport(ctx context.Context, s step) (outcome, error) {
	repair := d.cluster.(Model).breakExports()
	o, err := d.runStep(ctx, s)
	if hasFailed := repair(); !hasFailed || err != nil {
		return o, err
	}

	d.recordEvent("incident", "a failing export")
	d.countCheck(CheckFailedExport)
	o.faultInjected = true
	if o.code == exit.Done {
		return o, fmt.Errorf("%w: it exits with 0, although its export has failed", ErrBadAdvice)
	}
	return o, nil
}

// runInterrupted kills a command at a random point. The operator then either runs status, or repeats the command,
// sometimes from another working directory.
func (d *drill) runInterrupted(ctx context.Context, s step) (outcome, error) {
	d.settle()
	attempt, cancel := context.WithCancel(ctx)
	defer cancel()
	points := 10
	if s.recovers() {
		points = 60
	}
	point := d.random.IntN(1 + d.random.IntN(points)) // early points are more likely, because most commands are short
	configChanged := d.snapshotConfig(s)
	disarm := d.cluster.Interrupt(point, cancel)
	o, err := d.runStep(attempt, s)
	disarm()
	if attempt.Err() == nil {
		return o, err
	}

	killed := outcome{code: exit.Failed, faultInjected: true}
	d.applyWarnings(o)
	// Do not repeat the promotion of an offline broker that was already removed from the observer list. observerctl would
	// no longer recognize the broker's ID.
	if s.Kind == advice.Promote && !lo.EveryBy(s.Targets.Brokers, d.isOnline) && configChanged() {
		return killed, nil
	}
	// If every partition has a leader, the failover may have finished. observerctl would refuse to repeat it.
	isSiteBack := len(d.stranded) == 0 || len(o.before.leaderless) == 0 && slices.ContainsFunc(d.full, d.isOnline)
	if s.Kind == advice.Failover && isSiteBack && len(d.leaderless()) == 0 {
		return killed, nil
	}
	if s.Kind == advice.Failover && d.vary(3, "operator", "the old site returns during a failover") {
		d.restoreAllNodes()
		d.outlastHold()
		return killed, nil
	}
	if (s.recovers() || s.Kind == advice.Switchover) && d.vary(2, "operator", "interrupted, and asks status") {
		if s.elects() {
			d.outlastHold()
			d.killedFailover = s.Kind == advice.Failover && configChanged() && d.lacksElection(o)
			// Before the election, status warns not to start a broker with an empty disk, and the operator heeds that.
			mayStart := len(d.elected) > 0 || !lo.Some(d.wiped, d.stranded)
			if mayStart && d.vary(3, "incident", "the old site is within reach again") {
				d.bringBack()
			}
		}
		return killed, nil
	}
	d.recordEvent("operator", "interrupted and repeated")
	d.repeated = true
	if s.recovers() && s.Targets.Path == "" && d.vary(2, "operator", "resumed from another directory") {
		dir := filepath.Join(d.root, fmt.Sprint("elsewhere-", len(d.events)))
		if err := cmp.Or(os.Mkdir(dir, 0o700), os.Chdir(dir)); err != nil {
			return outcome{}, err
		}
		d.logf("# cd %s", dir)
	}
	return d.runStep(ctx, s)
}

// lacksElection reports whether a command has left an election undone: one of the partitions that it selected still has
// no leader, although a usable replica exists.
func (d *drill) lacksElection(o outcome) bool {
	return slices.ContainsFunc(lo.Intersect(o.before.selected, d.leaderless()), func(p Partition) bool {
		return !d.isOnlyOn(p, d.unusable(o.before))
	})
}

// snapshotConfig saves the cluster-wide dynamic configuration, which includes the observer lists, before step s runs.
// The returned function reports whether that configuration has changed. It always returns false unless s is a
// promotion or a failover.
func (d *drill) snapshotConfig(s step) (configChanged func() bool) {
	if s.Kind != advice.Promote && s.Kind != advice.Failover {
		return func() bool { return false }
	}

	before := d.cluster.Defaults()
	return func() bool {
		d.settle()
		return !maps.Equal(before, d.cluster.Defaults())
	}
}

// narrow returns a single random partition to which an election is restricted. It prefers the partitions in selected,
// and falls back to the partitions that the previous command listed in its elections.
func (d *drill) narrow(selected []string) []string {
	var named, listed []string
	for _, p := range d.partitions {
		argument := p.argument()
		if slices.Contains(selected, argument) {
			named = append(named, argument)
		} else if d.lastOutcome == nil || d.lastOutcome.listed(p) {
			listed = append(listed, argument)
		}
	}
	switch {
	case len(named) > 0:
		return []string{pick(d, named...)}
	case len(listed) > 0:
		return []string{pick(d, listed...)}
	}
	return selected
}

// repeatsNarrowing reports whether s completes an election that the operator has just restricted to one partition.
// Restricting s as well could cause an endless loop that is not observerctl's fault.
func (d *drill) repeatsNarrowing(s step) bool {
	return d.narrowed && d.lastOutcome != nil && s.Forecast.Effect == advice.ResumesRecovery
}

func (d *drill) partitionsOf(topic string) []Partition {
	return slices.DeleteFunc(slices.Clone(d.partitions), func(p Partition) bool { return p.Topic != topic })
}

// exportManually runs 'salvage export' before the recommended salvage, as a cautious operator might.
func (d *drill) exportManually(ctx context.Context) error {
	s := advice.Step{Kind: advice.Export, Targets: advice.Targets{Path: d.root + "/by-hand"}}
	o, err := d.runStep(ctx, step{Step: s, Args: s.Args(advice.Connection{})})
	d.exportedManually = true
	d.postponed = o.Advice
	return err
}
