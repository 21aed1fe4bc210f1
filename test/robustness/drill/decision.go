package drill

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/state"
)

// owners decide about the lost records of their topics.
type owners struct {
	// decided has the decisions about the present incident, by topic.
	decided map[string]state.Decision
	// sideTopics has the partitions that receive copies, by the topic that has lost the records.
	sideTopics map[string][]Partition
	// withheld are the lost records that their owners do not want in their topics.
	withheld recordSets
	// postponed is the advice of an export by hand, which someone follows after the recovery.
	postponed []procedure
}

func newOwners() owners {
	return owners{decided: map[string]state.Decision{}, sideTopics: map[string][]Partition{}, withheld: recordSets{}}
}

// decide reads the incident report, and makes a decision for each topic that it asks about.
func (d *drill) decide(ctx context.Context, s step) (outcome, error) {
	d.note("step", string(s.Kind))
	output := d.command(ctx, slices.Concat(s.Args, []string{"-o", "json"})...)

	var incident state.Report
	if err := json.Unmarshal([]byte(output.Stdout), &incident); err != nil {
		return outcome{}, fmt.Errorf("%w: it prints no incident report: %w", ErrBadAdvice, err)
	}

	var flags [][]string
	for _, row := range incident.Topics {
		for _, r := range row.Published {
			d.acceptPublished(row.Topic, r)
		}
		if row.Decision == state.Undecided {
			flags = append(flags, d.decideAbout(row))
		}
	}
	if len(flags) == 0 {
		return outcome{}, nil
	}

	// A wildcard also covers the topics in which the same run finds lost records, so it waits until none can turn up.
	if last := flags[len(flags)-1]; last[0] != "--copy" && incident.Phase == state.Deciding {
		if d.vary(3, "operator", "decides for all other topics") {
			last[1] = "*"
		}
	}

	args := append([]string{"salvage"}, slices.Concat(flags...)...)
	o, err := d.runDisturbed(ctx, step{Step: advice.Step{Kind: advice.Salvage}, Args: args})
	o.Advice = nil // status tells whether anything is left
	return o, err
}

// decideAbout returns a flag of salvage and its value. An owner who is asked again gives the same answer.
func (d *drill) decideAbout(row state.TopicReport) []string {
	topic := row.Topic
	if row.Deleted {
		return []string{"--keep", topic}
	}
	if d.decided[topic] == "" {
		d.decided[topic] = pick(d, state.Replayed, state.Replayed, state.Copied, state.Kept)
		d.note("operator", "lost records are "+string(d.decided[topic]))
	}

	switch {
	case d.decided[topic] == state.Kept:
		d.withhold(topic)
		return []string{"--keep", topic}
	case d.decided[topic] == state.Copied:
		d.withhold(topic)
		return []string{"--copy", topic + "=" + d.sideTopicOf(topic)}
	case row.Kind != export.Plain:
		return []string{"--force-replay", topic}
	}
	return []string{"--replay", topic}
}

// withhold notes the lost records of a topic that no election can bring back.
func (d *drill) withhold(topic string) {
	for _, p := range d.partitionsOf(topic) {
		d.withheld[p] = lo.Union(d.withheld[p], d.missingFrom(p, d.acknowledged[p], brokers...))
	}
}

func (d *drill) partitionsOf(topic string) []Partition {
	return slices.DeleteFunc(slices.Clone(d.partitions), func(p Partition) bool { return p.Topic != topic })
}

// sideTopicOf creates the side topic at its first use, on the same brokers.
func (d *drill) sideTopicOf(topic string) string {
	if d.sideTopics[topic] == nil {
		replicas := d.cluster.Partition(topic, 0).Replicas
		d.sideTopics[topic] = d.createTopic("lost-"+topic, len(d.partitionsOf(topic)), nil, replicas)
		d.cluster.SetTopicConfig(d.sideTopics[topic][0].Topic, "retention.ms", "-1")
	}
	return d.sideTopics[topic][0].Topic
}

// exportByHand takes a copy before the salvage.
func (d *drill) exportByHand(ctx context.Context) error {
	s := advice.Step{Kind: advice.Export, Targets: advice.Targets{Path: d.root + "/by-hand"}}
	o, err := d.runStep(ctx, step{Step: s, Args: s.Args(advice.Connection{})})
	d.postponed = o.Advice
	return err
}

// checkReadable requires that each survivor is where its owner wants it. Unless the owner has decided otherwise, a
// consumer of its topic must get it.
func (d *drill) checkReadable() error {
	for _, p := range d.partitions {
		values, err := d.readAll(p)
		if err != nil {
			return err
		}
		if unwanted := lo.Intersect(d.withheld[p], values); len(unwanted) > 0 {
			return fmt.Errorf("%w: %d of %s, such as %.20q", ErrUnwanted, len(unwanted), p, unwanted[0])
		}

		elsewhere, err := d.readElsewhere(p)
		if err != nil {
			return err
		}
		unproven, err := d.readUnproven(p)
		if err != nil {
			return err
		}
		if absent := lo.Without(d.survivors[p], slices.Concat(values, elsewhere, unproven)...); len(absent) > 0 {
			return fmt.Errorf("%w: %d of %s, such as %.20q", ErrUnreadable, len(absent), p, absent[0])
		}
	}
	return nil
}

// readElsewhere returns the values in the place that an owner has chosen instead of the partition.
func (d *drill) readElsewhere(p Partition) ([]string, error) {
	switch d.decided[p.Topic] {
	case state.Copied:
		d.fire(CheckCopied)
		return d.readAll(d.sideTopics[p.Topic][p.Index])
	case state.Kept:
		d.fire(CheckKept)
		exported, err := readExports(d.root)
		return lo.Keys(exported), err
	}
	return nil, nil
}

// readUnproven returns the exported values whose commit cannot be proven. The drill knows that they were committed, but
// the tool must not guess. They count only if the report warns the partition's owner about an unknown outcome.
func (d *drill) readUnproven(p Partition) ([]string, error) {
	isAmbiguous := func(t state.Tail) bool { return t.Partition == p.Index && t.Ambiguous }
	isReported := slices.ContainsFunc(d.reported.Topics, func(row state.TopicReport) bool {
		return row.Topic == p.Topic && slices.ContainsFunc(row.Tails, isAmbiguous)
	})
	if !isReported {
		return nil, nil
	}

	d.note("operator", "is told of a transaction with an unknown outcome")
	exported, err := readExports(d.root)
	return slices.DeleteFunc(lo.Keys(exported), d.canProveCommit), err
}
