package drill

import (
	"fmt"
	"slices"
	"strings"
)

// expect measures what the forecast of a step refers to, and returns the check to run after the step.
func (d *drill) expect(s step) (verify func(outcome) error) {
	d.settle()
	forecast := s.forecast
	if s.startsNodes() && overlap(d.nodesOf(s), d.stranded) {
		forecast = "" // the step can only be done in part
	}
	checks := []func() error{
		d.expectGain(forecast, "writes resume on", func() int { return len(d.write(d.partitions, 1)) }),
		d.expectGain(forecast, "brings back", func() int { return len(d.partitions) - len(d.leaderless()) }),
		d.expectNoLoss(forecast),
		d.expectCleanElections(forecast),
	}
	return func(o outcome) error {
		for _, check := range checks {
			if check == nil {
				continue
			}
			if err := check(); err != nil {
				return fmt.Errorf("%w: %q: %w", ErrWrongForecast, forecast, err)
			}
		}
		switch {
		case o.code == 0 && s.is("observer-patch elect"):
			return d.checkElection(o.output)
		case o.code == 0 && s.is("observer-patch salvage replay"):
			return d.checkReplay(strings.Fields(s.instruction)[3])
		}
		return nil
	}
}

// expectGain returns a check that count grows by the number after the phrase, or nil if there is no such forecast.
func (d *drill) expectGain(forecast, phrase string, count func() int) func() error {
	promised, found := countAfter(forecast, phrase)
	if !found {
		return nil
	}
	before := count()
	return func() error {
		d.note("check", "forecast: "+phrase+" N partitions")
		if after := count(); after-before < promised {
			return fmt.Errorf("%d partitions before, %d after", before, after)
		}
		return nil
	}
}

func (d *drill) leaderless() []Partition {
	return slices.DeleteFunc(slices.Clone(d.partitions), func(p Partition) bool {
		return d.cluster.Partition(p.Topic, p.Index).Leader >= 0
	})
}

// expectNoLoss is stricter than checkRecords: it also counts the records of brokers that were out of reach.
func (d *drill) expectNoLoss(forecast string) func() error {
	if !strings.Contains(forecast, "no data loss") {
		return nil
	}
	before := d.heldBy(brokers)
	return func() error {
		d.note("check", "forecast: no data loss")
		return d.requireKept(before)
	}
}

// expectCleanElections checks that the partitions which regain a leader have all their acknowledged records.
func (d *drill) expectCleanElections(forecast string) func() error {
	if !strings.Contains(forecast, "losing nothing if") || d.damaged {
		return nil
	}
	before := d.leaderless()
	return func() error {
		d.note("check", "forecast: intact disks lose nothing")
		for _, p := range without(before, d.leaderless()) {
			if err := d.requireOnLeader(p, d.acknowledged[p]); err != nil {
				return err
			}
		}
		return nil
	}
}

// checkElection verifies the rows of a successful election that promise to lose no acknowledged record.
func (d *drill) checkElection(output string) error {
	for line := range strings.Lines(output) {
		if !strings.Contains(line, "acks=all") || strings.Contains(line, "unless") && d.damaged {
			continue
		}
		name := strings.Fields(line)[0]
		if i := slices.IndexFunc(d.partitions, func(p Partition) bool { return p.String() == name }); i >= 0 {
			d.note("check", "forecast: an election loses nothing")
			if err := d.requireOnLeader(d.partitions[i], d.acknowledged[d.partitions[i]]); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkReplay verifies that the leaders have the acknowledged records of a replayed export.
func (d *drill) checkReplay(dir string) error {
	d.note("check", "forecast: a replay restores the records")
	exported, err := readExports(dir, "precaution") // elect keeps these apart from the records to replay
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
func (d *drill) checkAvailability(output string) error {
	reported, found := countAfter(output, "Availability")
	if !found || !d.traffic {
		return nil
	}
	d.note("check", "forecast: N partitions accept writes")
	writable := len(d.write(d.partitions, 1))
	if writable < reported || writable > reported && !strings.Contains(output, " may not\n") {
		return fmt.Errorf("%w: status reports %d writable partitions, but %d are", ErrWrongForecast, reported, writable)
	}
	return nil
}

// checkZoneLoss takes a zone down, and requires that writes survive it.
func (d *drill) checkZoneLoss() error {
	id := pick(d, fullBrokers...)
	d.kill(id)
	if failed := without(d.partitions, d.write(d.partitions, 1)); len(failed) > 0 {
		return fmt.Errorf("%w: without broker %d, %s rejects writes", ErrWrongForecast, id, failed[0])
	}
	return nil
}
