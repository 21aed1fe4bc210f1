package drill

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
)

// An operator gives up after maxRounds runs of status, or when commands refer to each other maxDepth times. The longest
// sound chain is a dry run, an election, a salvage on each of the five brokers' hosts, and the switchover.
const (
	maxRounds = 30
	maxDepth  = 7
)

// stepTimeout is far more than any step needs for the few records of a drill.
const stepTimeout = 5 * time.Minute

// habits are how the people of one drill behave.
type habits struct {
	keepsWriting bool
	// An impatient operator writes records off as soon as that is offered. One who failsBack takes up the switchover.
	impatient bool
	failsBack bool
	// An operator who improvises sometimes tries a part of a step first. All others run each command as it is given.
	improvises bool
	// An operator who takesFirst chooses the first alternative that is possible, and the others any.
	takesFirst bool
	// An operator who losesTrack asks status again after stopping the emptied leaders.
	losesTrack bool
	// undisturbed commands are not killed, and their exports do not fail.
	undisturbed bool
}

func (d *drill) chooseHabits() {
	d.habits = habits{
		keepsWriting: d.vary(2, "operator", "producers keep writing"),
		impatient:    d.random.IntN(4) == 0,
		failsBack:    d.seed%3 == 0,
		losesTrack:   d.seed%4 == 2,
		improvises:   d.vary(4, "operator", "improvises"),
	}
	if len(d.active) >= largePartitions {
		return
	}

	// Real drills draw it too, so that a seed has the same first incident as on the model.
	second := pick(d, never, never, never, beforeSalvage, afterRecovery)
	if d.isSimulated() {
		d.second = second
	}
}

// operate follows the advice of status until it exits with 0, and no further incident is due.
func (d *drill) operate(ctx context.Context) error {
	if d.cut&CutControllers != 0 && d.random.IntN(4) == 0 && d.isSimulated() {
		if err := d.askOldSite(ctx); err != nil {
			return err
		}
	}
	for range maxRounds {
		d.traffic = d.keepsWriting
		d.listing = nil
		d.narrowed = false
		d.observerUnseen = lo.Some(d.down, d.observers)
		report, code, err := d.status(ctx)
		if err != nil {
			return err
		}
		if report == nil { // no broker is reachable
			d.reconsider(nil)
			d.start(d.inReach(d.down)...)
			continue
		}
		if code == exit.Done {
			return d.conclude(ctx, report)
		}

		if err := d.checkAvailability(&report.Report); err != nil {
			return err
		}
		if err := cmp.Or(d.checkUnfinished(report), d.checkHolders(report)); err != nil {
			return err
		}
		if d.strikeBeforeSalvage() {
			return d.operate(ctx)
		}

		cut := d.cut
		d.reconsider(report.Advice)
		if cut != d.cut {
			continue // the advice is outdated
		}
		if err := d.follow(ctx, report.Advice, 0); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: the cluster is not healthy after %d rounds", ErrBadAdvice, maxRounds)
}

// conclude judges a cluster that status calls healthy.
func (d *drill) conclude(ctx context.Context, r *report) error {
	if postponed := d.postponed; postponed != nil {
		d.postponed = nil
		if err := d.follow(ctx, postponed, 0); err != nil {
			return err
		}
		return d.operate(ctx)
	}

	if err := d.checkHealthy(); err != nil {
		return err
	}
	if err := d.checkReport(ctx); err != nil {
		return err
	}
	if err := d.checkExports(ctx); err != nil {
		return err
	}
	d.mayPublish = false

	if d.strikeAfterRecovery() {
		return d.operate(ctx)
	}
	if err := d.copyBack(ctx); err != nil {
		return err
	}
	if r.SurvivesRackLoss && d.random.IntN(4) == 0 {
		return d.checkRackLoss()
	}
	return nil
}

// askOldSite begins on the wrong side of the link, where the brokers believe that all is well.
func (d *drill) askOldSite(ctx context.Context) error {
	d.note("operator", "begins behind the link")
	defer d.cluster.(Model).moveBehindLink(d.cut)()
	if _, code, err := d.status(ctx); err != nil || code == exit.Done {
		return cmp.Or(err, fmt.Errorf("%w: behind the link", ErrFalselyGreen))
	}
	d.command(ctx, "failover", "--to", d.layout.rackOf(d.observers[0]), "--yes")
	return d.violation
}

// reconsider brings the stranded nodes back in reach once status has nothing new that can be done without them.
func (d *drill) reconsider(alternatives []procedure) {
	stuck := !slices.ContainsFunc(alternatives, d.applicable) || reflect.DeepEqual(alternatives, d.followed)
	if stuck && len(d.stranded) > 0 {
		d.bringBack()
	}
	d.followed = alternatives
}

// follow performs one of the alternatives, and then the advice of a recovery if that was its last step.
func (d *drill) follow(ctx context.Context, alternatives []procedure, depth int) error {
	if err := checkDistinct(alternatives); err != nil {
		return err
	}

	alternatives = lo.Filter(alternatives, func(p procedure, _ int) bool { return d.applicable(p) })
	if len(alternatives) == 0 {
		return nil
	}
	if depth > maxDepth {
		return fmt.Errorf("%w: the commands refer to each other endlessly", ErrBadAdvice)
	}
	chosen := alternatives[0]
	if !d.takesFirst {
		chosen = pick(d, alternatives...)
	}
	var last *outcome
	for _, s := range chosen.Steps {
		// The steps of a recovery build on each other; those of a repair do not.
		if chosen.Goal != advice.Repair && d.startsStranded(s.Step) {
			d.start(d.inReach(d.nodesOf(s.Step))...)
			return d.checkRecords()
		}
		if !d.possible(s) {
			continue
		}
		o, err := d.performAndCheck(ctx, s)
		if err != nil {
			return fmt.Errorf("after %.80s: %w", s, err)
		}
		if chosen.Goal == advice.KeepSoleCopies && s.Kind == advice.StopBrokers && d.losesTrack {
			d.note("operator", "asks status in the middle of a procedure")
			return nil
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

func (d *drill) applicable(p procedure) bool { return slices.ContainsFunc(p.Steps, d.possible) }

// possible reports whether a step can be done, and its condition holds.
func (d *drill) possible(s step) bool {
	switch {
	case s.Forecast.Condition == advice.IfDisksLost && len(d.inReach(s.Forecast.LostDisks)) > 0:
		return false
	case startsNodes(s.Step), s.Kind == advice.RestartBrokers:
		return len(d.inReach(d.nodesOf(s.Step))) > 0
	case s.Kind == advice.WriteOff:
		return d.impatient
	case s.Kind == advice.AddReplicas:
		return false // the operator waits for the lost brokers instead
	case s.Forecast.Effect == advice.FailsBack:
		return d.failsBack
	case s.Kind == advice.RecoverQuorum, s.Kind == advice.HelpControllers:
		_, found := d.survivingController()
		return found && s.Kind == advice.RecoverQuorum
	}
	return true
}

// improvise selects, and notes, a departure from the advice.
func (d *drill) improvise(name string) bool { return d.improvises && d.vary(2, "operator", name) }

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

func (d *drill) performAndCheck(ctx context.Context, s step) (outcome, error) {
	if s.Forecast.Condition == advice.AfterStoppingProducers {
		d.traffic = false
		d.restartProducer()
	}
	if d.traffic {
		d.write(d.active, 1)
		d.work()
	}
	failsOverAll := s.Kind == advice.Failover && len(s.Targets.Topics) == 0
	if failsOverAll && slices.Contains(d.leaderless(), d.active[0]) && d.improvise("one topic first") {
		s.Targets.Topics = []string{d.active[0].Topic}
		s.Args = slices.Concat(s.Args, s.Targets.Topics)
		d.followed = nil
	}
	verify := d.expect(s.Step)
	verifyLogs := d.expectLogsKept(s)
	stepCtx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	o, err := d.perform(stepCtx, s)
	if s.runs("failover") && !slices.Contains(s.Args, fencedFlag) {
		if o.code == exit.Refused && !d.nothingElectable(o.before, o.before.offline) {
			d.note("step", fmt.Sprintf("%s needs %s", s.Kind, fencedFlag))
			s.Args = append(slices.Clone(s.Args), fencedFlag)
			o, err = d.perform(stepCtx, s)
		} else if o.code == exit.Done && d.cut != CutNothing && len(d.running(d.layout.Linked)) > 0 {
			d.fire(CheckLease)
		}
	}
	timedOut := stepCtx.Err() != nil
	d.settle()
	exitErr := d.checkExit(s, o) // before the applications and the drill change the cluster again
	d.writeBehindLink()
	d.heedWarnings(o)
	d.unstallIfLeading()
	switch {
	case err != nil || d.violation != nil:
		return outcome{}, cmp.Or(err, d.violation)
	case timedOut:
		return outcome{}, fmt.Errorf("%w: it does not finish within %s", ErrBadAdvice, stepTimeout)
	case exitErr != nil:
		return outcome{}, exitErr
	}

	elected := d.noticeElections(s, o)
	if err := cmp.Or(d.checkRecords(), verifyLogs(), d.checkReport(ctx)); err != nil {
		return outcome{}, err
	}
	return o, cmp.Or(d.checkElectedOffsets(elected, o), verify(o))
}
