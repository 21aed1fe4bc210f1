package drill

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
)

// An operator gives up after maxRounds runs of status, or when commands refer to each other maxDepth times.
const (
	maxRounds = 30
	maxDepth  = 6
)

// stepTimeout is far more than any step needs for the few records of a drill.
const stepTimeout = 5 * time.Minute

// operate follows the advice of status until it exits with 0.
func (d *drill) operate(ctx context.Context) error {
	traffic := d.vary(2, "operator", "producers keep writing")
	for range maxRounds {
		d.traffic = traffic
		d.listing = nil
		report, code, err := d.status(ctx)
		if err != nil {
			return err
		}
		if code == exit.Done {
			return d.checkHealthy(report)
		}
		if report == nil { // no broker is reachable
			d.reconsider(nil)
			d.start(d.down...)
			continue
		}
		if err := d.checkAvailability(report); err != nil {
			return err
		}
		d.reconsider(report.Advice)
		if err := d.follow(ctx, report.Advice, 0); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: the cluster is not healthy after %d rounds", ErrBadAdvice, maxRounds)
}

// reconsider brings the stranded brokers back in reach once status has nothing new that can be done without them.
func (d *drill) reconsider(alternatives []advice.Procedure) {
	stuck := !slices.ContainsFunc(alternatives, d.applicable) || reflect.DeepEqual(alternatives, d.followed)
	if stuck && len(d.stranded) > 0 {
		d.logf("# back in reach: %v", d.stranded)
		d.stranded = nil
	}
	d.followed = alternatives
}

// follow performs one of the alternatives, and then the advice of elect if that was its last step.
func (d *drill) follow(ctx context.Context, alternatives []advice.Procedure, depth int) error {
	alternatives = lo.Filter(alternatives, func(p advice.Procedure, _ int) bool { return d.applicable(p) })
	if len(alternatives) == 0 {
		return nil
	}
	if depth > maxDepth {
		return fmt.Errorf("%w: the commands refer to each other endlessly", ErrBadAdvice)
	}
	procedure := pick(d, alternatives...)
	var last *outcome
	for _, s := range procedure.Steps {
		// The steps of elect build on each other; those of status do not.
		if procedure.Goal != advice.Repair && d.startsStranded(s) {
			d.start(d.inReach(d.nodesOf(s))...)
			return d.checkRecords()
		}
		if !d.possible(s) {
			continue
		}
		o, err := d.performAndCheck(ctx, s)
		if err != nil {
			return fmt.Errorf("after %.80s: %w", s, err)
		}
		last = &o
		if o.code != exit.Done {
			d.note("step", fmt.Sprintf("%s exits with %d", s.Kind, o.code))
			break
		}
	}
	if last == nil {
		return nil
	}
	d.listing = last
	return d.follow(ctx, last.Advice, depth+1)
}

func (d *drill) applicable(p advice.Procedure) bool { return slices.ContainsFunc(p.Steps, d.possible) }

// possible reports whether a step can be done, and its condition holds.
func (d *drill) possible(s advice.Step) bool {
	switch {
	case s.Forecast.Condition == advice.IfDisksLost && len(d.inReach(s.Forecast.LostDisks)) > 0:
		return false
	case startsNodes(s):
		return len(d.inReach(d.nodesOf(s))) > 0
	}
	return s.Kind != advice.RecoverQuorum // controllers never lose their disks
}

func (d *drill) inReach(ids []int32) []int32 { return lo.Without(ids, d.stranded...) }

func startsNodes(s advice.Step) bool {
	return s.Kind == advice.StartBrokers || s.Kind == advice.StartControllers
}

func (d *drill) startsStranded(s advice.Step) bool {
	return startsNodes(s) && lo.Some(d.nodesOf(s), d.stranded)
}

func (d *drill) nodesOf(s advice.Step) []int32 {
	switch {
	case s.Kind != advice.StartControllers:
		return s.Targets.Brokers
	case len(s.Targets.Controllers) > 0:
		return s.Targets.Controllers
	}
	return lo.Without(d.layout.Controllers, d.running(d.layout.Controllers)...)
}

func (d *drill) performAndCheck(ctx context.Context, s advice.Step) (outcome, error) {
	if s.Forecast.Condition == advice.AfterStoppingProducers {
		d.traffic = false
	}
	if d.traffic {
		d.write(d.active, 1)
	}
	verify := d.expect(s)
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	o, err := d.perform(ctx, s)
	switch {
	case err != nil:
		return outcome{}, err
	case ctx.Err() != nil:
		return outcome{}, fmt.Errorf("%w: it does not finish within %s", ErrBadAdvice, stepTimeout)
	case o.code == exit.Usage:
		return outcome{}, fmt.Errorf("%w: the command line is invalid", ErrBadAdvice)
	case o.code == exit.Refused && !o.nothingElectable(): // status recommends elect without knowing that
		return outcome{}, fmt.Errorf("%w: the command refuses", ErrBadAdvice)
	}
	if err := d.checkRecords(); err != nil {
		return outcome{}, err
	}
	return o, verify(o)
}
