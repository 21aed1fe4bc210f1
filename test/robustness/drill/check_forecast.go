package drill

import (
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/status"
)

// expect measures what the forecast of a step refers to, and returns the check to run after the step.
func (d *drill) expect(s advice.Step) (verify func(outcome) error) {
	d.settle()
	forecast := s.Forecast
	if d.startsStranded(s) {
		forecast = advice.Forecast{} // the step can only be done in part
	}
	var checks []func() error
	if promised := forecast.WritesResume; promised > 0 {
		checks = append(checks, d.expectGain(CheckWritesResume, promised-d.countUnjudged(), d.countWritable))
	}
	if promised := forecast.LeadersReturn.Count; promised > 0 {
		checks = append(checks, d.expectGain(CheckLeadersReturn, promised, d.countLed))
	}
	if forecast.Lossless {
		checks = append(checks, d.expectNoLoss())
	}
	if forecast.LosslessIfDisksIntact && !d.damaged {
		checks = append(checks, d.expectCleanElections())
	}
	return func(o outcome) error {
		for _, check := range checks {
			if err := check(); err != nil {
				return fmt.Errorf("%w: %q: %w", ErrWrongForecast, s.Explanation(), err)
			}
		}
		switch {
		case o.code == exit.Done && s.Kind == advice.Elect:
			return d.checkElections(o.Elections)
		case o.code == exit.Done && s.Kind == advice.Failover && len(s.Targets.Topics) == 0:
			return d.checkFailover()
		}
		return nil
	}
}

// expectGain returns a check that count grows by at least the promised number.
func (d *drill) expectGain(check Check, promised int, count func() int) func() error {
	before := count()
	return func() error {
		d.fire(check)
		if after := count(); after-before < promised {
			return fmt.Errorf("%d partitions before, %d after", before, after)
		}
		return nil
	}
}

// countWritable writes to every partition. Clients cannot write to internal partitions, so only the model counts those.
func (d *drill) countWritable() int {
	count := len(d.write(d.partitions, 1))
	if model, simulated := d.cluster.(Model); simulated {
		count += lo.CountBy(d.internal, func(p Partition) bool {
			return model.AcceptsWrites(applicationHost, p.Topic, p.Index)
		})
	}
	return count
}

// countUnjudged returns the number of partitions that countWritable leaves out.
func (d *drill) countUnjudged() int {
	if d.isSimulated() {
		return 0
	}
	return len(d.internal)
}

func (d *drill) countLed() int { return len(d.partitions) + len(d.internal) - len(d.leaderless()) }

func (d *drill) leaderless() []Partition {
	return slices.DeleteFunc(slices.Concat(d.partitions, d.internal), func(p Partition) bool {
		return d.cluster.Partition(p.Topic, p.Index).Leader >= 0
	})
}

// expectNoLoss is stricter than checkRecords: it also counts records that were written off.
func (d *drill) expectNoLoss() func() error {
	before := d.heldBy(d.acknowledged, brokers, d.cluster.Records)
	return func() error {
		d.fire(CheckLossless)
		return d.requireKept(before)
	}
}

// expectCleanElections checks that the partitions which regain a leader have all their acknowledged records.
func (d *drill) expectCleanElections() func() error {
	before := d.leaderless()
	return func() error {
		d.fire(CheckIntactDisks)
		for _, p := range lo.Without(before, d.leaderless()...) {
			if err := d.requireOnLeader(p, lo.Without(d.acknowledged[p], d.lostEarlier[p]...)); err != nil {
				return err
			}
		}
		return nil
	}
}

// checkElections verifies the completed elections that promise to lose no acknowledged record.
func (d *drill) checkElections(elections []operate.Election) error {
	for _, e := range elections {
		if !e.Safe || d.damaged {
			continue
		}
		d.fire(CheckElection)
		p := Partition{Topic: e.Topic, Index: e.Partition}
		if err := d.requireOnLeader(p, lo.Without(d.acknowledged[p], d.lostEarlier[p]...)); err != nil {
			return err
		}
	}
	return nil
}

func (d *drill) requireOnLeader(p Partition, values []string) error {
	leader := d.cluster.Partition(p.Topic, p.Index).Leader
	if leader < 0 {
		return fmt.Errorf("%w: %s has no leader", ErrWrongForecast, p)
	}
	if absent := d.missingFrom(p, values, leader); len(absent) > 0 {
		return fmt.Errorf("%w: leader %d of %s lacks %d records", ErrWrongForecast, leader, p, len(absent))
	}
	return nil
}

// checkAvailability compares the number of writable partitions that status reports with actual writes.
func (d *drill) checkAvailability(r *status.Report) error {
	if !d.traffic {
		return nil
	}
	d.fire(CheckWritable)
	unjudged := d.countUnjudged() + lo.CountBy(d.partitions, d.hidesStall)
	writable := d.countWritable()

	// Status may leave a partition open only if a fault hides its state. A write that hangs can succeed once the leader
	// has dropped the stalled replica from the ISR.
	atMost := r.Writable
	if !d.isSimulated() || !d.hasQuorum() || d.cut != CutNothing || d.stall.broker != 0 {
		atMost += r.Uncertain() + r.Hanging
	}
	if writable+unjudged < r.Writable || writable > atMost {
		return fmt.Errorf("%w: status reports %d writable partitions, but %d are", ErrWrongForecast, r.Writable, writable)
	}
	return nil
}

// hidesStall reports whether the stalled observer is in the ISR of an idle partition, and did not yet say so when
// status began. No broker knows of the stall for replica.lag.time.max.ms, which restarts with each leader epoch.
func (d *drill) hidesStall(p Partition) bool {
	if d.stall.broker == 0 || slices.Contains(d.active, p) {
		return false
	}
	const statusTakes = 4 * kafka.CatchUpWindow
	model, simulated := d.cluster.(Model)
	evident := simulated && model.HasReferredConsumers(p.Topic, p.Index, d.stall.broker, statusTakes)
	return !evident && slices.Contains(d.cluster.Partition(p.Topic, p.Index).ISR, d.stall.broker)
}

// checkRackLoss takes a rack down, and requires that writes survive it.
func (d *drill) checkRackLoss() error {
	d.fire(CheckRackLoss)
	rack := d.layout.rackOf(pick(d, d.full...))
	d.kill(lo.Filter(brokers, func(id int32, _ int) bool { return d.layout.rackOf(id) == rack })...)
	if failed := lo.Without(d.partitions, d.write(d.partitions, 1)...); len(failed) > 0 {
		return fmt.Errorf("%w: without rack %s, %s rejects writes", ErrWrongForecast, rack, failed[0])
	}
	return nil
}
