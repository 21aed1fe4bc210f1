package drill

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"observer-patch/test/framework/segment"
)

func (d *drill) perform(ctx context.Context, s step) (outcome, error) {
	words := strings.Fields(s.instruction)
	switch {
	case s.is("observer-patch "):
		return d.performCommand(ctx, words[1:]), nil
	case s.startsNodes():
		if d.damaged && strings.Contains(s.forecast, "first copy the log directories") {
			if err := d.copyFullReplicas(); err != nil {
				return outcome{}, err
			}
		}
		d.start(d.shuffled(without(d.nodesOf(s), d.stranded))...)
	case s.is("stop broker"), s.is("restart broker"):
		d.stop(d.shuffled(d.nodesOf(s))...)
		if !d.hasQuorum() {
			return outcome{}, fmt.Errorf("%w: it stops a majority of the controllers", ErrBadAdvice)
		}
		if s.is("restart") {
			d.start(d.nodesOf(s)...)
		}
	case s.is("remove or raise the replication throttle of "):
		d.liftThrottles(words)
	case s.is("choose or add an observer broker"):
		return d.performCommand(ctx, []string{"protect", "--all", "--observer", "4"}), nil
	case s.is("check the server log"):
	default:
		return outcome{}, fmt.Errorf("%w: the operator does not understand it", ErrBadAdvice)
	}
	d.note("step", words[0]+" (manual)")
	return outcome{}, nil
}

// liftThrottles undoes the foreign throttles of the topics among the words, and raises the brokers' rates.
func (d *drill) liftThrottles(words []string) {
	for _, word := range words {
		if topic := strings.TrimSuffix(word, ","); d.foreignThrottles[topic] != "" {
			d.logf("# lift the throttle of %s", topic)
			d.throttle(topic, "", ampleRate, brokers...)
			d.unsettled = true
		}
	}
}

// copyFullReplicas saves the logs of the full replicas, in the format of an export.
func (d *drill) copyFullReplicas() error {
	d.note("step", "copy log directories (manual)")
	var records []segment.Record
	for _, p := range d.partitions {
		for _, id := range without(fullBrokers, d.stranded) {
			records = append(records, d.cluster.Records(p.Topic, p.Index, id)...)
		}
	}
	return os.WriteFile(fmt.Sprintf("copy-%d.log", len(d.events)), segment.Encode(time.Now(), records...), 0o600)
}

// performCommand sometimes narrows an election to one partition, and sometimes interrupts the first attempt.
func (d *drill) performCommand(ctx context.Context, args []string) outcome {
	name := args[0]
	if len(args) > 1 && (name == "salvage" || args[1] == "--discard-diverged") {
		name += " " + args[1]
	}
	d.note("step", name)
	if args[0] == "elect" && d.vary(5, "operator", "one partition first") {
		args = d.narrow(args)
		d.followed = nil
	}
	if d.random.IntN(4) == 0 {
		d.settle()
		attempt, cancel := context.WithCancel(ctx)
		defer cancel()
		disarm := d.cluster.Interrupt(d.random.IntN(1+d.random.IntN(10)), cancel)
		output, code := d.command(attempt, args...)
		disarm()
		if attempt.Err() == nil {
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
