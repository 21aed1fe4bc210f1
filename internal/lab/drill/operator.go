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
	maxRounds = 16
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
		d.traffic, d.listing = traffic, ""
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
		if depth > 0 && s.is("start ") && overlap(d.nodesOf(s), d.stranded) {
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
		if printed = ""; s.is("observer-patch elect") {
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
	case s.is("start broker"), s.is("start controller"), s.is("start the offline controllers"):
		return len(without(d.nodesOf(s), d.stranded)) > 0
	case strings.HasPrefix(condition, "if broker"):
		return overlap(parseIDs(condition), d.stranded)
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
	if d.traffic = d.traffic && !strings.Contains(s.forecast, "stop the producers"); d.traffic {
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

func (d *drill) perform(ctx context.Context, s step) (outcome, error) {
	words := strings.Fields(s.instruction)
	switch {
	case s.is("observer-patch "):
		return d.performCommand(ctx, words[1:]), nil
	case s.is("start broker"), s.is("start controller"), s.is("start the offline controllers"):
		d.start(d.shuffled(without(d.nodesOf(s), d.stranded))...)
	case s.is("stop broker"), s.is("restart broker"):
		if d.stop(d.shuffled(d.nodesOf(s))...); !d.hasQuorum() {
			return outcome{}, fmt.Errorf("%w: it stops a majority of the controllers", ErrBadAdvice)
		}
		if s.is("restart") {
			d.start(d.nodesOf(s)...)
		}
	case s.is("remove or raise the replication throttle of "):
		for _, word := range words {
			if topic := strings.TrimSuffix(word, ","); d.foreignThrottles[topic] != "" {
				d.logf("# remove the throttle of %s", topic)
				d.cluster.SetTopicConfig(topic, throttledReplicas, "")
				d.foreignThrottles[topic], d.unsettled = "", true
			}
		}
	case s.is("choose or add an observer broker"):
		return d.performCommand(ctx, []string{"demote", "4"}), nil
	case s.is("check the server log"):
	default:
		return outcome{}, fmt.Errorf("%w: the operator does not understand it", ErrBadAdvice)
	}
	d.note("step", words[0]+" (manual)")
	return outcome{}, nil
}

// performCommand sometimes narrows an election to one partition, and sometimes interrupts the first attempt.
func (d *drill) performCommand(ctx context.Context, args []string) outcome {
	name := args[0]
	if len(args) > 1 && (name == "salvage" || args[1] == "--discard-diverged") {
		name += " " + args[1]
	}
	d.note("step", name)
	if args[0] == "elect" && d.vary(5, "operator", "one partition first") {
		args, d.followed = d.narrow(args), nil
	}
	if d.random.IntN(4) == 0 {
		d.settle()
		attempt, cancel := context.WithCancel(ctx)
		defer cancel()
		disarm := d.cluster.Interrupt(d.random.IntN(1+d.random.IntN(10)), cancel)
		output, code := d.command(attempt, args...)
		if disarm(); attempt.Err() == nil {
			return outcome{output, code}
		}
		d.note("operator", "interrupted and repeated")
	}
	output, code := d.command(ctx, args...)
	return outcome{output, code}
}

// narrow limits a command line to one of the partitions that it names or, failing that, that elect last listed.
func (d *drill) narrow(args []string) []string {
	var named, listed []string
	for _, p := range d.partitions {
		if name := p.String(); slices.Contains(args, name) {
			named = append(named, name)
		} else if d.listing == "" || strings.Contains(d.listing, name+" ") {
			listed = append(listed, name)
		}
	}
	switch {
	case len(named) > 0:
		return append(without(args, named), pick(d, named...))
	case len(listed) > 0:
		return append(args, pick(d, listed...))
	}
	return args
}

func (d *drill) command(ctx context.Context, args ...string) (output string, code int) {
	d.settle()
	output, code = d.run(ctx, args)
	d.logf("$ observer-patch %s\n%s(exit %d)", strings.Join(args, " "), output, code)
	d.unsettled = args[0] != "status"
	return output, code
}
