package drill

import (
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/failover"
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
		checks = append(checks, d.expectGain(CheckWritesResume, promised, d.countWritable))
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
		case o.code == exit.Done && s.Kind == advice.Replay:
			return d.checkReplay(s.Targets.Path)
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

// countWritable writes to every partition.
func (d *drill) countWritable() int { return len(d.write(d.partitions, 1)) }

func (d *drill) countLed() int { return len(d.partitions) - len(d.leaderless()) }

func (d *drill) leaderless() []Partition {
	return slices.DeleteFunc(slices.Clone(d.partitions), func(p Partition) bool {
		return d.cluster.Partition(p.Topic, p.Index).Leader >= 0
	})
}

// expectNoLoss is stricter than checkRecords: it also counts the records of brokers that were out of reach.
func (d *drill) expectNoLoss() func() error {
	before := d.heldBy(brokers)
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
			if err := d.requireOnLeader(p, d.acknowledged[p]); err != nil {
				return err
			}
		}
		return nil
	}
}

// checkElections verifies the completed elections that promise to lose no acknowledged record.
func (d *drill) checkElections(elections []failover.Candidate) error {
	for _, e := range elections {
		if !e.LosslessIfDisksIntact || d.damaged {
			continue
		}
		d.fire(CheckElection)
		p := Partition{Topic: e.Topic, Index: e.Partition}
		if err := d.requireOnLeader(p, d.acknowledged[p]); err != nil {
			return err
		}
	}
	return nil
}

// checkReplay verifies that the leaders have the acknowledged records of a replayed export.
func (d *drill) checkReplay(dir string) error {
	d.fire(CheckReplay)
	exported, err := readExports(dir, failover.PrecautionDir)
	for _, p := range d.partitions {
		values := slices.DeleteFunc(slices.Clone(d.acknowledged[p]), func(value string) bool { return !exported[value] })
		if err == nil && len(values) > 0 {
			err = d.requireOnLeader(p, values)
		}
	}
	return err
}

func (d *drill) requireOnLeader(p Partition, values []string) error {
	leader := d.cluster.Partition(p.Topic, p.Index).Leader
	if leader < 0 {
		return fmt.Errorf("%w: %s has no leader", ErrWrongForecast, p)
	}
	if missing := d.missingFrom(p, values, leader); len(missing) > 0 {
		return fmt.Errorf("%w: leader %d of %s lacks %d records", ErrWrongForecast, leader, p, len(missing))
	}
	return nil
}

// checkAvailability compares the number of writable partitions that status reports with actual writes.
func (d *drill) checkAvailability(r *status.Report) error {
	if !d.traffic {
		return nil
	}
	d.fire(CheckWritable)
	writable := d.countWritable()
	if writable < r.Writable || writable > r.Writable+r.Uncertain() {
		return fmt.Errorf("%w: status reports %d writable partitions, but %d are", ErrWrongForecast, r.Writable, writable)
	}
	return nil
}

// checkRackLoss takes a rack down, and requires that writes survive it.
func (d *drill) checkRackLoss() error {
	d.fire(CheckRackLoss)
	id := pick(d, fullBrokers...)
	d.kill(id)
	if failed := lo.Without(d.partitions, d.write(d.partitions, 1)...); len(failed) > 0 {
		return fmt.Errorf("%w: without broker %d, %s rejects writes", ErrWrongForecast, id, failed[0])
	}
	return nil
}
