package drill

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
)

// An operator gives up after maxRounds runs of status, or when commands refer to each other maxDepth times.
const (
	maxRounds = 30
	maxDepth  = 6
)

// stepTimeout is far more than any step needs for the few records of a drill.
const stepTimeout = 5 * time.Minute

// Exit codes of observer-patch.
const (
	exitUsage   = 2
	exitRefused = 5
)

// outcome is the output and exit code of a step. It is empty for a manual one.
type outcome struct {
	output string
	code   int
}

// operate follows the advice of status until it exits with 0.
func (d *drill) operate(ctx context.Context) error {
	traffic := d.vary(2, "operator", "producers keep writing")
	for range maxRounds {
		d.traffic = traffic
		d.listing = ""
		output, code := d.command(ctx, "status")
		if code == 0 {
			return d.checkHealthy(output)
		}
		if err := d.checkAvailability(output); err != nil {
			return err
		}
		advice := parseAdvice(output)
		if len(d.stranded) > 0 && (!slices.ContainsFunc(advice, d.applicable) || reflect.DeepEqual(advice, d.followed)) {
			d.logf("# back in reach: %v", d.stranded)
			d.stranded = nil
		}
		d.followed = advice
		if strings.Contains(output, "cannot reach any broker") {
			d.start(d.down...)
		}
		if err := d.follow(ctx, advice, 0); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: the cluster is not healthy after %d rounds", ErrBadAdvice, maxRounds)
}

// follow performs one of the alternatives, and then the advice of elect if that was its last step.
func (d *drill) follow(ctx context.Context, alternatives []procedure, depth int) error {
	alternatives = slices.DeleteFunc(slices.Clone(alternatives), func(p procedure) bool { return !d.applicable(p) })
	if len(alternatives) == 0 {
		return nil
	}
	if depth > maxDepth {
		return fmt.Errorf("%w: the commands refer to each other endlessly", ErrBadAdvice)
	}
	var printed string
	for _, s := range pick(d, alternatives...) {
		if depth > 0 && s.startsNodes() && overlap(d.nodesOf(s), d.stranded) {
			d.start(without(d.nodesOf(s), d.stranded)...)
			return d.checkRecords() // the steps of elect build on each other; those of status do not
		}
		if !d.possible(s) {
			continue
		}
		o, err := d.performAndCheck(ctx, s)
		if err != nil {
			return fmt.Errorf("after %.80q: %w", s.instruction, err)
		}
		printed = ""
		if s.is("observer-patch elect") {
			printed = o.output
		}
		if o.code != 0 {
			d.note("step", fmt.Sprintf("%s exits with %d", strings.Fields(s.instruction)[1], o.code))
			break
		}
	}
	d.listing = printed
	return d.follow(ctx, parseAdvice(printed), depth+1)
}

func (d *drill) applicable(p procedure) bool { return slices.ContainsFunc(p, d.possible) }

// possible reports whether a step can be done, and its stated condition holds. Controllers never lose their disks.
func (d *drill) possible(s step) bool {
	switch condition, _, _ := strings.Cut(s.forecast, ":"); {
	case strings.HasPrefix(condition, "if broker") && len(without(parseIDs(condition), d.stranded)) > 0:
		return false
	case s.startsNodes():
		return len(without(d.nodesOf(s), d.stranded)) > 0
	}
	return !s.is("observer-patch help controllers")
}

func (d *drill) nodesOf(s step) []int32 {
	if s.is("start the offline controllers") {
		return without(d.layout.Controllers, d.running(d.layout.Controllers))
	}
	return parseIDs(s.instruction)
}

func (d *drill) performAndCheck(ctx context.Context, s step) (outcome, error) {
	d.traffic = d.traffic && !strings.Contains(s.forecast, "stop the producers")
	if d.traffic {
		d.write(d.active, 1)
	}
	verify := d.expect(s)
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	o, err := d.perform(ctx, s)
	if err != nil {
		return outcome{}, err
	}
	if ctx.Err() != nil {
		return outcome{}, fmt.Errorf("%w: it does not finish within %s", ErrBadAdvice, stepTimeout)
	}
	if o.code == exitUsage {
		return outcome{}, fmt.Errorf("%w: the command line is invalid", ErrBadAdvice)
	}
	// status recommends elect without knowing whether any replica is left to elect.
	if o.code == exitRefused && !strings.Contains(o.output, "no replica is electable") {
		return outcome{}, fmt.Errorf("%w: the command refuses", ErrBadAdvice)
	}
	if err := d.checkRecords(); err != nil {
		return outcome{}, err
	}
	return o, verify(o)
}
