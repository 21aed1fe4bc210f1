// This file injects the loss of whole zones, and the failure and return of a part of a site.

package drill

import (
	"context"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
)

// loseZones crashes the brokers and controllers in some zones with full replicas.
func (d *drill) loseZones() {
	d.recordEvent("incident", "lost zones")
	d.write(d.active, 2)
	d.work()

	var lost []int32
	for _, id := range d.shuffled(d.full)[:pick(d, 1, 2, 2, len(d.full))] {
		lost = append(lost, d.layout.nodesIn(d.layout.rackOf(id))...)
	}
	d.kill(lost...)
	if d.random.IntN(4) > 0 {
		d.strand(lost...)
	}
}

// losePartOfSite crashes some brokers of the east site, one after another.
func (d *drill) losePartOfSite() {
	for _, id := range d.shuffled(fullBrokers)[:pick(d, 1, 2, 2)] {
		d.kill(id)
		d.stranded = append(d.stranded, id)
		d.write(d.active, 1)
		d.work()
	}
}

// returnOneBroker starts one of the stranded brokers, while the rest of its site stays down.
func (d *drill) returnOneBroker() {
	if lost := lo.Intersect(brokers, d.stranded, d.down); len(lost) > 0 && d.cut == CutNothing {
		id := pick(d, lost...)
		d.stranded = lo.Without(d.stranded, id)
		d.start(id)
	}
}

// runDuringReturn runs a command on a simulated cluster, and brings back one or all of the lost nodes between two of
// its requests. The command may then fail, and the operator asks status what to do.
func (d *drill) runDuringReturn(ctx context.Context, s step) (outcome, error) {
	comeBack := pick(d, d.restoreAllNodes, d.restoreAllNodes, d.returnOneBroker)
	hasReturned := false
	changes, requests := d.random.IntN(1+d.random.IntN(16)), d.random.IntN(1+d.random.IntN(80))
	disarm := d.cluster.(Model).beforeRequest(changes, requests, func() {
		d.duringCommand(func() {
			d.recordEvent("incident", "lost nodes return between two requests")
			comeBack()
			hasReturned = true
		})
	})
	o, err := d.runStep(ctx, s)
	disarm()
	if !hasReturned {
		return o, err
	}

	d.applyWarnings(o)
	return outcome{code: exit.Failed, faultInjected: true, nodesReturned: true}, err
}

// failoverToSurvivors returns a failover to the racks in which all brokers are online. 'quorum recover' prints this
// command, and an operator may also prefer it to a promotion.
func (d *drill) failoverToSurvivors() []procedure {
	lost := lo.FilterMap(brokers, func(id int32, _ int) (string, bool) { return d.layout.rackOf(id), !d.isOnline(id) })
	targets := advice.Targets{Racks: lo.Without(lo.Uniq(d.layout.Racks), lost...), Fenced: true}
	return []procedure{{Goal: advice.Continue, Steps: []step{newStep(advice.Failover, targets)}}}
}

// hasLostOnlyWholeRacks reports whether some racks with full replicas are out of reach, and all other brokers work.
func (d *drill) hasLostOnlyWholeRacks() bool {
	lost := lo.Map(lo.Intersect(d.stranded, d.full), func(id int32, _ int) string { return d.layout.rackOf(id) })
	return len(lost) > 0 && d.hasQuorum() && d.stall.broker == 0 && lo.EveryBy(brokers, func(id int32) bool {
		return slices.Contains(lost, d.layout.rackOf(id)) != d.isOnline(id)
	})
}
