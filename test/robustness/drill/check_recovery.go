package drill

import (
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/recovery/state"
)

// checkUnfinished verifies the advice of 'observerctl status' after an interrupted failover. The roles of the brokers
// are only partly changed then, so every recommended procedure must run 'failover' again.
func (d *drill) checkUnfinished(r *report) error {
	isUnfinished := d.killedFailover || lo.FromPtr(r.Recovery).Phase == state.Electing
	d.killedFailover = false
	if !isUnfinished || !d.hasQuorum() {
		return nil
	}

	d.countCheck(CheckUnfinished)
	for _, p := range r.Advice {
		if !slices.ContainsFunc(p.Steps, func(s step) bool { return s.elects() }) {
			return fmt.Errorf("%w: a failover is unfinished, but status offers %v", ErrBadAdvice, p.Steps)
		}
	}
	return nil
}

// checkHolders verifies that status lists the offline brokers that hold the only copies of acknowledged records.
func (d *drill) checkHolders(r *report) error {
	holders := lo.FromPtr(r.Recovery).Holders
	known := slices.Concat(d.running(d.inReach(brokers)), holders)
	for _, p := range d.partitions {
		if !d.elected[p] {
			continue
		}

		inLogs := lo.Without(d.survivors[p], d.missingFrom(p, d.survivors[p], brokers...)...)
		if unnamed := missing(p, inLogs, known, d.onDisk); len(unnamed) > 0 {
			return fmt.Errorf("%w: status names brokers %v, but %d records of %s are only on others",
				ErrBadAdvice, holders, len(unnamed), p)
		}
	}
	return nil
}
