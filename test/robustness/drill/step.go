package drill

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cli/exit"
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/test/framework/segment"
)

func (d *drill) perform(ctx context.Context, s step) (outcome, error) {
	switch s.Kind {
	case advice.StartBrokers, advice.StartControllers:
		if d.damaged && s.Forecast.Condition == advice.AfterCopyingLogs {
			if err := d.copyFullReplicas(); err != nil {
				return outcome{}, err
			}
		}
		d.start(d.shuffled(d.inReach(d.nodesOf(s.Step)))...)
	case advice.StopBrokers, advice.RestartBrokers:
		d.stop(d.shuffled(s.Targets.Brokers)...)
		if !d.hasQuorum() {
			return outcome{}, fmt.Errorf("%w: it stops a majority of the controllers", ErrBadAdvice)
		}
		if s.Kind == advice.RestartBrokers {
			d.start(s.Targets.Brokers...)
		}
	case advice.LiftThrottle:
		d.liftThrottles(s.Targets.Topics)
	case advice.ChooseObserver:
		s.Kind = advice.Protect
		s.Targets.Brokers = []int32{4}
		s.Args = s.Step.Args(advice.Connection{})
		return d.performCommand(ctx, s)
	case advice.Report:
		return d.decide(ctx, s)
	case advice.RecoverQuorum:
		d.recoverQuorum()
	case advice.CheckServerLog:
	default:
		if s.Args == nil {
			return outcome{}, fmt.Errorf("%w: the operator does not understand it", ErrBadAdvice)
		}
		return d.performCommand(ctx, s)
	}
	d.note("step", string(s.Kind)+" (manual)")
	return outcome{}, nil
}

// decide reads the incident report, and then acts as owners who want all their records back.
func (d *drill) decide(ctx context.Context, s step) (outcome, error) {
	d.note("step", string(s.Kind))
	output := d.command(ctx, slices.Concat(s.Args, []string{"-o", "json"})...)

	var incident state.Report
	if err := json.Unmarshal([]byte(output.Stdout), &incident); err != nil {
		return outcome{}, fmt.Errorf("%w: it prints no incident report: %w", ErrBadAdvice, err)
	}
	for _, row := range incident.Topics {
		for _, r := range row.Published {
			d.acceptPublished(row.Topic, r)
		}
	}

	replay := step{Step: advice.Step{Kind: advice.Salvage}, Args: []string{"salvage", "--force-replay", "*"}}
	o, err := d.runInterrupted(ctx, replay)
	o.Advice = nil // status tells whether anything is left
	return o, err
}

// liftThrottles undoes the foreign throttles of the topics, and raises the brokers' rates.
func (d *drill) liftThrottles(topics []string) {
	for _, topic := range topics {
		if d.foreignThrottles[topic] != "" {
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
		for _, id := range d.inReach(fullBrokers) {
			records = append(records, d.cluster.Records(p.Topic, p.Index, id)...)
		}
	}
	return os.WriteFile(fmt.Sprintf("copy-%d.log", len(d.events)), segment.Encode(time.Now(), records...), 0o600)
}

// performCommand does what a command presumes, and sometimes narrows an election to one partition.
func (d *drill) performCommand(ctx context.Context, s step) (outcome, error) {
	d.note("step", string(s.Kind))
	if s.Kind == advice.Elect && d.vary(5, "operator", "one partition first") {
		s.Args = append(lo.Without(s.Args, s.Targets.Partitions...), d.narrow(s.Targets.Partitions)...)
		d.followed = nil
	}
	if slices.Contains(s.Args, fencedFlag) {
		d.fence()
	}
	switch s.Kind {
	case advice.Switchover:
		d.failedOver = false
	case advice.WriteOff:
		d.writeOff()
	case advice.Salvage:
		if hosts := d.inReach(s.Targets.Brokers); len(hosts) > 0 {
			host := pick(d, hosts...)
			d.logf("# on the host of broker %d", host)
			defer d.cluster.Visit(host)()
		} else if d.listing == nil && d.vary(3, "operator", "a dry run of salvage") {
			s.Args = append(slices.Clone(s.Args), "--dry-run") // it can offer to restore the offsets
			d.followed = nil
		}
	}
	return d.runInterrupted(ctx, s)
}

// runInterrupted sometimes kills the first attempt, and then repeats it from the same or from another directory.
func (d *drill) runInterrupted(ctx context.Context, s step) (outcome, error) {
	if d.random.IntN(4) > 0 {
		return d.runStep(ctx, s)
	}
	d.settle()
	attempt, cancel := context.WithCancel(ctx)
	defer cancel()
	points := lo.Ternary(s.recovers(), 60, 10)
	point := d.random.IntN(1 + d.random.IntN(points)) // early points are more likely, because most commands are short
	disarm := d.cluster.Interrupt(point, cancel)
	o, err := d.runStep(attempt, s)
	disarm()
	if attempt.Err() == nil {
		return o, err
	}
	d.heedWarnings(o)
	if s.Kind == advice.Failover && len(d.stranded) == 0 && len(d.leaderless()) == 0 {
		return outcome{code: exit.Failed}, nil // it may have ended, and would then rightly refuse; status tells
	}
	if s.Kind == advice.Failover && d.vary(3, "operator", "the old site returns during a failover") {
		d.mayPublish = true
		d.bringBack()
		d.start(d.down...)
		return outcome{code: exit.Failed}, nil
	}
	d.note("operator", "interrupted and repeated")
	if s.recovers() && s.Targets.Path == "" && d.vary(2, "operator", "resumed from another directory") {
		dir := filepath.Join(d.root, fmt.Sprint("elsewhere-", len(d.events)))
		if err := cmp.Or(os.Mkdir(dir, 0o700), os.Chdir(dir)); err != nil {
			return outcome{}, err
		}
		d.logf("# cd %s", dir)
	}
	return d.runStep(ctx, s)
}

// narrow picks one of the partitions that a step names or, failing that, that elect last listed.
func (d *drill) narrow(selected []string) []string {
	var named, listed []string
	for _, p := range d.partitions {
		argument := fmt.Sprintf("%s:%d", p.Topic, p.Index)
		if slices.Contains(selected, argument) {
			named = append(named, argument)
		} else if d.listing == nil || d.listing.listed(p) {
			listed = append(listed, argument)
		}
	}
	switch {
	case len(named) > 0:
		return []string{pick(d, named...)}
	case len(listed) > 0:
		return []string{pick(d, listed...)}
	}
	return selected
}
