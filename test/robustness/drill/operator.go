// This file implements the simulated operator, who runs 'observerctl status' and follows its advice.
//
// A stranded node is a stopped or isolated node that the operator currently cannot reach or start.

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

// A drill fails after maxRounds runs of status, or if more than maxDepth commands in a row each recommend another
// command. The longest valid chain is a dry run, an election, a salvage on each of the five hosts, and a switchover.
const (
	maxRounds = 30
	maxDepth  = 7
)

// stepTimeout is far more than any step needs for the few records of a drill.
const stepTimeout = 5 * time.Minute

// habits describes how the operator and the applications behave in one drill.
type habits struct {
	keepsWriting bool
	// impatient makes the operator discard unreachable records (--write-off) as soon as that is offered. failsBack makes
	// the operator fail back as soon as that is offered, instead of at the end of the drill.
	impatient bool
	failsBack bool
	// improvises makes the operator sometimes deviate from the advice, for example by failing over one topic first.
	improvises bool
	// takesFirst selects the first possible alternative instead of a random one.
	takesFirst bool
	// losesTrack makes the operator abandon a procedure halfway and run status again. This happens after the step that
	// stops the leaders whose logs are empty.
	losesTrack bool
	// undisturbed prevents the drill from killing commands and from making their exports fail.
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

	// Draw the random number on real brokers too, so that a seed has the same first incident as in the simulation.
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
	isFirstOutage := d.layout.Topology != "" && !d.hasOperated && d.hasLostOnlyWholeRacks()
	d.hasOperated = true
	if isFirstOutage && d.varyWith(d.extra, 2, "operator", "fails over to the surviving racks") {
		if err := d.follow(ctx, d.failoverToSurvivors(), 0); err != nil {
			return err
		}
	}
	for range maxRounds {
		d.traffic = d.keepsWriting
		d.lastOutcome = nil
		d.narrowed = false
		d.startedBrokers, d.repeated = false, false
		report, code, err := d.status(ctx)
		if err != nil {
			return err
		}
		if report == nil { // no broker is reachable
			d.bringBackIfStuck(nil)
			d.start(d.inReach(d.down)...)
			continue
		}
		if code == exit.Done {
			return d.conclude(ctx, report)
		}

		if err := d.checkAvailability(&report.Report.Report); err != nil {
			return err
		}
		if err := cmp.Or(d.checkUnfinished(report), d.checkHolders(report), d.checkProgress(report.Advice)); err != nil {
			return err
		}
		if d.injectBeforeSalvage() {
			return d.operate(ctx)
		}

		d.failsBack = d.failsBack || slices.ContainsFunc(stepsOf(report.Advice), step.failsBack)
		cut := d.cut
		d.bringBackIfStuck(report.Advice)
		if cut != d.cut {
			continue // the advice is outdated
		}
		if err := d.follow(ctx, report.Advice, 0); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: the cluster is not healthy after %d rounds", ErrBadAdvice, maxRounds)
}

// conclude runs the final checks after status has reported a healthy cluster.
func (d *drill) conclude(ctx context.Context, r *report) error {
	if postponed := d.postponed; postponed != nil {
		d.postponed = nil
		if err := d.follow(ctx, postponed, 0); err != nil {
			return err
		}
		return d.operate(ctx)
	}

	if err := cmp.Or(d.checkNotRefused(ctx, r.Advice), d.checkHealthy()); err != nil {
		return err
	}
	if err := d.checkReport(ctx); err != nil {
		return err
	}
	if err := d.checkExports(ctx); err != nil {
		return err
	}
	d.holdExpired = false

	if d.injectAfterRecovery() {
		return d.operate(ctx)
	}
	if slices.ContainsFunc(stepsOf(r.Advice), step.failsBack) {
		if err := d.checkProgress(r.Advice); err != nil {
			return err
		}
		d.failsBack, d.previousAdvice = true, r.Advice
		if err := d.follow(ctx, r.Advice, 0); err != nil {
			return err
		}
		return d.operate(ctx)
	}
	if err := cmp.Or(d.checkConfiguration(), d.copyBack(ctx)); err != nil {
		return err
	}
	if r.SurvivesRackLoss && d.random.IntN(4) == 0 {
		return d.checkRackLoss()
	}
	return nil
}

// askOldSite runs status and failover on the isolated side of a network partition, where the brokers' stale metadata
// shows no problem. Status must not report a healthy cluster.
func (d *drill) askOldSite(ctx context.Context) error {
	d.recordEvent("operator", "begins behind the link")
	defer d.cluster.(Model).moveBehindLink(d.cut)()
	if _, code, err := d.status(ctx); err != nil || code == exit.Done {
		return cmp.Or(err, fmt.Errorf("%w: behind the link", ErrFalseHealthy))
	}
	d.command(ctx, "failover", "--to", d.layout.rackOf(d.observers[0]), "--yes")
	return d.violation
}

// bringBackIfStuck makes the stranded nodes available again if no advice can be followed without them, or if status
// repeats advice that has no command to run.
func (d *drill) bringBackIfStuck(alternatives []procedure) {
	stuck := !slices.ContainsFunc(alternatives, d.applicable) ||
		!d.hasActed && reflect.DeepEqual(alternatives, d.previousAdvice)
	if stuck && len(d.stranded) > 0 {
		d.bringBack()
	}
	d.previousAdvice, d.hasActed = alternatives, false
}

// follow performs one of the alternative procedures. If its last command prints further advice, follow continues with
// that advice.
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
		// Stop at a step that cannot start all its nodes, because later steps depend on it. Only the steps of a repair are
		// independent of each other.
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
			d.recordEvent("operator", "asks status in the middle of a procedure")
			return nil
		}

		last = &o
		if d.narrowed && chosen.Steps[len(chosen.Steps)-1].Kind == advice.CopyBack {
			d.formerLeaders = nil // the operator has left the procedure
		}
		if o.code != exit.Done {
			d.recordEvent("step", fmt.Sprintf("%s exits with %d", s.Kind, o.code))
			break
		}
	}
	if last == nil {
		return nil
	}
	d.lastOutcome = last
	return d.follow(ctx, last.Advice, depth+1)
}

func (d *drill) applicable(p procedure) bool {
	return slices.ContainsFunc(p.Steps, func(s step) bool {
		return s.Forecast.Effect != advice.FencesLeaders && d.possible(s)
	})
}

// possible reports whether the operator is able and willing to perform a step.
func (d *drill) possible(s step) bool {
	switch {
	case s.Forecast.Condition == advice.IfDisksLost && len(d.inReach(s.Forecast.LostDisks)) > 0:
		return false
	case (s.Kind == advice.StartBrokers || s.elects()) && d.quorumIsBehindLink():
		return false // the brokers on this side only appear to be offline
	case startsNodes(s.Step), s.Kind == advice.RestartBrokers:
		return len(d.inReach(d.nodesOf(s.Step))) > 0
	case s.Kind == advice.WriteOff:
		return d.impatient
	case s.Kind == advice.AddReplicas, s.Forecast.Condition == advice.IfGoneForGood:
		return false // the operator waits for the lost brokers instead
	case s.failsBack():
		return d.failsBack
	case s.Kind == advice.RecoverQuorum, s.Kind == advice.HelpControllers:
		_, found := d.survivingController()
		return found && s.Kind == advice.RecoverQuorum
	}
	return true
}

// improvise randomly decides whether the operator deviates from the advice, and records the deviation.
func (d *drill) improvise(name string) bool { return d.improvises && d.vary(2, "operator", name) }

// inReach returns the given nodes without the stranded nodes.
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

// performAndCheck performs a step. It then checks the exit code, that no record was lost, and that the step had the
// effect that observerctl predicted.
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
		d.previousAdvice = nil
	}
	verify := d.expect(s.Step)
	verifyLogs := d.expectLogsKept(s)
	stepCtx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	o, err := d.perform(stepCtx, s)
	if o.faultInjected {
		d.previousAdvice = nil // the command could not finish, so status may repeat its advice
	}
	if s.elects() && o.code == exit.Done && d.cut != CutNothing && len(d.running(d.layout.Linked)) > 0 {
		d.countCheck(CheckLease)
	}
	timedOut := stepCtx.Err() != nil
	d.settle()
	// Check the exit code now, before the applications and the drill change the cluster again.
	exitErr := d.checkExit(s, o)
	d.writeBehindLink()
	d.applyWarnings(o)
	d.unstallIfLeading()
	switch {
	case err != nil || d.violation != nil:
		return outcome{}, cmp.Or(err, d.violation)
	case timedOut:
		return outcome{}, fmt.Errorf("%w: it does not finish within %s", ErrBadAdvice, stepTimeout)
	case exitErr != nil:
		return outcome{}, exitErr
	}

	elected := d.recordElections(s, o)
	if err := cmp.Or(d.checkRecords(), verifyLogs(o), d.checkReport(ctx)); err != nil {
		return outcome{}, err
	}
	return o, cmp.Or(d.checkElectedOffsets(elected, o), verify(o))
}
