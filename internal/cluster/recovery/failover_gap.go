package recovery

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/recovery/triage"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/errkind"
)

// This file plans and verifies offset gaps. A gap is a range of offsets that a newly elected leader (the winner) skips,
// so that new records do not reuse the offsets of lost records. A size is "requested" if it comes from --offset-gap,
// and "stored" if it comes from the cluster's observer.offset.gap setting. See docs/maintain/recovery.md.

// GapSource says where the size of an offset gap comes from.
type GapSource string

// The sources of a size.
const (
	GapNotAsked  GapSource = "not-asked" // nobody has asked for a gap, so there is none
	GapRequested GapSource = "requested" // from [ElectionOptions.Gaps]
	GapStored    GapSource = "stored"    // from observer.offset.gap or its override
	GapEstimated GapSource = "estimated" // from the surviving logs
)

// TopicGap is the planned offset gap of each elected partition of a topic.
type TopicGap struct {
	Topic string `json:"topic"`
	// Size is a number of offsets, or -1 if new records reuse the lost offsets. A requested or stored size is increased if
	// offsets beyond a winner's log are known to be in use. A stored size is also increased if the topic's traffic
	// requires that.
	Size   int64     `json:"size"`
	Source GapSource `json:"source"`
	// Capped is set if the topic needs a larger gap than brokers can write.
	Capped bool `json:"capped,omitempty"`
	// KeepsMarkers warns that the control records which form the gap may stay in the topic indefinitely; see
	// [kafka.Topic.KeepsGapMarkers].
	KeepsMarkers bool `json:"keepsMarkers,omitempty"`
}

// GapPlan lists the offset gaps that the new leaders should write.
type GapPlan struct {
	// Topics are sorted, and exclude Kafka's internal ones.
	Topics []TopicGap `json:"topics,omitempty"`
	// OneSize is set with ZooKeeper, where all topics get the largest gap that any of them needs.
	OneSize bool `json:"oneSize,omitempty"`
}

// GapOutcome reports which new leaders have actually written a gap.
type GapOutcome struct {
	// Written counts the partitions that have a gap.
	Written int `json:"written"`
	// Reusing lists the partitions that may reuse lost offsets, either because they have no gap, or because the lost
	// records begin below the gap.
	Reusing []Resumption `json:"reusing,omitempty"`
	// Unchecked are the partitions whose leader's log could not be read.
	Unchecked []Resumption `json:"unchecked,omitempty"`
}

// Resumption is the offset to which a consumer that stores its own offsets must seek, if it has read further.
type Resumption struct {
	kafka.PartitionID
	ResumeFrom int64 `json:"resumeFrom"`
}

// chooseGaps decides which topics get a gap, and refuses if the cluster cannot write the gaps. A size that must be
// estimated is left as [state.EstimatedGap], for [planner.sizeGaps] to fill in.
func (pl *planner) chooseGaps() error {
	if err := checkGapRequest(pl.snapshot, pl.options.Gaps); err != nil {
		return err
	}

	stored := pl.snapshot.Observers.With(pl.plannedUndo().Config)
	pl.options.Gaps = lo.Assign(pl.inheritedGaps(stored), pl.options.Gaps)
	pl.gaps.OneSize = stored.ZooKeeper

	topics := lo.Map(pl.possible, func(planned triage.Election, _ int) string { return planned.Topic })
	var withGap []string
	for _, topic := range slices.Compact(topics) {
		if !kafka.TakesGap(topic) {
			continue
		}

		gap := chooseGap(topic, pl.options.Gaps, stored)
		if gap.Size != kafka.NoGap {
			gap.KeepsMarkers = pl.snapshot.Topic(topic).KeepsGapMarkers()
			withGap = append(withGap, topic)
		}
		pl.gaps.Topics = append(pl.gaps.Topics, gap)
	}

	if len(withGap) == 0 {
		return nil
	}
	if pl.gaps.OneSize && len(withGap) < len(pl.gaps.Topics) {
		return errkind.Refused.Errorf("with ZooKeeper, either all topics of one run get an offset gap or none. "+
			"First run 'observerctl failover --elect-only %s' with --offset-gap, and then this command without it",
			strings.Join(withGap, " "))
	}
	return pl.checkGapSupport()
}

// inheritedGaps returns the gap sizes that an interrupted run requested. They must carry over to this run, because the
// command that the tool suggests for resuming does not repeat the --offset-gap flags.
func (pl *planner) inheritedGaps(stored kafka.Observers) state.GapRequest {
	running := pl.state.Running
	if running == nil || pl.options.Gaps[kafka.ClusterDefault] == kafka.NoGap {
		return nil
	}

	_, replacesGeneralSize := pl.options.Gaps[kafka.ClusterDefault]
	if len(running.Selection) == 0 || replacesGeneralSize {
		return running.Gaps
	}

	// The interrupted run's default size applied only to the topics that it selected. This run may select more, so convert
	// the default to one entry per topic.
	inherited := maps.Clone(running.Gaps)
	delete(inherited, kafka.ClusterDefault)
	for _, t := range pl.snapshot.Topics {
		gap := chooseGap(t.Name, running.Gaps, stored)
		byFlag := gap.Source == GapRequested || gap.Source == GapEstimated
		if byFlag && operate.Selector(running.Selection).HasTopic(t.Name) {
			inherited[t.Name] = gap.Size
		}
	}
	return inherited
}

func checkGapRequest(s *kafka.Snapshot, request state.GapRequest) error {
	for _, topic := range slices.Sorted(maps.Keys(request)) {
		switch {
		case topic == kafka.ClusterDefault:
		case s.Topic(topic) == nil:
			return errkind.Invalid.Errorf("--offset-gap: %w", &kafka.NoTopicError{Topic: topic})
		case !kafka.TakesGap(topic):
			return errkind.Invalid.Errorf("--offset-gap: the internal topic %s never gets a gap; leave it out", topic)
		}
	}
	return nil
}

// chooseGap picks a topic's gap from the first of these that exists: the request for the topic, its stored setting, the
// request for all topics, the stored cluster default. Without any of them, the topic gets no gap.
//
// The request for all topics overrides a topic's stored setting in two cases. The first is "--offset-gap off", which
// lets the operator fail over with brokers that cannot write a gap. The second is a requested size above the stored
// size, because a stored size is only a minimum.
func chooseGap(topic string, request state.GapRequest, stored kafka.Observers) TopicGap {
	general := request[kafka.ClusterDefault]
	for _, scope := range []string{topic, kafka.ClusterDefault} {
		size, requested := request[scope]
		own := stored.Own(scope).OffsetGap
		isRaised := own.Value > 0 && general > own.Value

		switch {
		case requested && size == state.EstimatedGap:
			return TopicGap{Topic: topic, Source: GapEstimated}
		case requested:
			return TopicGap{Topic: topic, Size: size, Source: GapRequested}
		case own.Known && general != kafka.NoGap && !isRaised:
			return TopicGap{Topic: topic, Size: own.Value, Source: GapStored}
		}
	}
	return TopicGap{Topic: topic, Size: kafka.NoGap, Source: GapNotAsked}
}

// checkGapSupport refuses if the cluster cannot write offset gaps.
func (pl *planner) checkGapSupport() error {
	for _, broker := range slices.Sorted(maps.Keys(pl.snapshot.States)) {
		if protocol := pl.snapshot.States[broker].OldProtocol; protocol != "" && pl.snapshot.Observers.ZooKeeper {
			return errkind.Refused.Errorf("broker %d has inter.broker.protocol.version %s, but an offset gap needs 3.2. "+
				"To continue without a gap, pass --offset-gap off", broker, protocol)
		}
	}
	return nil
}

// sizeGaps gives each topic the largest gap that one of its partitions needs.
func (pl *planner) sizeGaps(ctx context.Context) {
	byTopic := lo.GroupBy(pl.possible, func(planned triage.Election) string { return planned.Topic })

	var estimated []triage.Election
	for _, gap := range pl.gaps.Topics {
		if gap.Size != kafka.NoGap && gap.Source != GapRequested {
			estimated = append(estimated, byTopic[gap.Topic]...)
		}
	}
	losses := pl.estimateLosses(ctx, estimated)

	largest := kafka.NoGap
	for i, gap := range pl.gaps.Topics {
		if gap.Size == kafka.NoGap {
			continue
		}

		var size int64
		for _, planned := range byTopic[gap.Topic] {
			room := doubleUntil(cmp.Or(gap.Size, MinEstimatedGap), gapMargin*losses[planned.PartitionID])
			size = max(size, pl.neededGap(planned, room))
		}
		pl.gaps.Topics[i].Capped = size > kafka.MaxGap
		pl.gaps.Topics[i].Size = min(size, kafka.MaxGap)
		largest = max(largest, pl.gaps.Topics[i].Size)
	}

	if pl.gaps.OneSize {
		for i := range pl.gaps.Topics {
			pl.gaps.Topics[i].Size = largest
		}
	}
}

// updates returns the settings that put the plan into effect. It uses topic overrides, because the cluster default
// would also apply to Kafka's own unclean elections in other topics. ZooKeeper mode supports only the default.
func (p GapPlan) updates(current kafka.Observers) kafka.ConfigUpdates {
	updates := kafka.ConfigUpdates{}
	for _, gap := range p.Topics {
		scope := gap.Topic
		if p.OneSize {
			scope = kafka.ClusterDefault
		}

		if gap.Size != cmp.Or(current.Of(scope).OffsetGap.Value, kafka.NoGap) {
			updates[kafka.SettingOffsetGap.Key(scope)] = new(strconv.FormatInt(gap.Size, 10))
		}
	}
	return updates
}

// readGaps waits until the leaders of the partitions with a planned gap have handled their elections, and returns a
// snapshot with their gaps.
//
// It also reports whether a winner has failed since its election, and so may not have written its gap. When it returns,
// Kafka makes it the leader again without this tool, and it then still needs the temporary settings.
func (r *run) readGaps(ctx context.Context) (s *kafka.Snapshot, winnerFailed bool, err error) {
	err = safety.Await(ctx, func() (_ string, err error) {
		if s, err = r.client.Snapshot(ctx); err != nil {
			return "", err
		}
		r.client.ReadLeaderGaps(ctx, s, r.plannedGapStart)

		winnerFailed = false
		for id := range r.state.GapEnds.All() {
			epoch, _ := r.state.Epochs.Get(id)
			p, log := s.Partition(id.Topic, id.Partition), leaderLog(s, id)
			switch {
			case p == nil:
			case p.Leader == kafka.None:
				winnerFailed = winnerFailed || p.HadLeaderSince(int32(epoch))
			case !log.End.Known:
				return "the leader of " + id.String() + " to write its offset gap: " + log.Problem, nil
			}

			// A leader writes a second gap if its leader epoch changes before a follower has joined.
			for _, gap := range log.Gaps {
				r.state.GapEnds.Raise(id, gap.Until)
			}
		}
		return "", nil
	})
	return s, winnerFailed, err
}

func (r *run) plannedGapStart(id kafka.PartitionID) (offset int64, planned bool) {
	if _, planned := r.state.GapEnds.Get(id); !planned {
		return 0, false
	}
	return r.state.TruncationOffsets.Get(id)
}

// confirmGaps reports which of the new leaders have written a gap, cancels the rewinds that those gaps make
// unnecessary, and rolls back the temporary settings.
func (f *failover) confirmGaps(ctx context.Context) error {
	s, winnerFailed, err := f.readGaps(ctx)
	if err != nil {
		return err
	}

	outcome := &f.result.GapOutcome
	tails := f.plan.before.LostTails(f.store.Settled.Lacks)
	for t, p := range s.Partitions() {
		id := kafka.PartitionID{Topic: t.Name, Partition: p.ID}
		truncatedAt, truncated := f.state.TruncationOffsets.Get(id)
		electedEarlier := f.plan.resuming && truncated && !slices.Contains(f.state.Brokers, p.Leader)
		elected := lo.HasKey(f.plan.winners, id) || electedEarlier
		_, planned := f.plannedGapStart(id)

		resume := Resumption{PartitionID: id, ResumeFrom: f.resumeFrom(t, id, tails[id])}
		switch log := p.Log(p.Leader); {
		case !elected || !kafka.TakesGap(t.Name):
		case planned && log.GapsFrom != kafka.Known(truncatedAt):
			outcome.Unchecked = append(outcome.Unchecked, resume)
		case len(log.Gaps) > 0 && log.Gaps[0].From == resume.ResumeFrom:
			outcome.Written++
		default:
			outcome.Reusing = append(outcome.Reusing, resume)
		}
	}
	f.operator.Notify(GapsChecked{Outcome: *outcome})

	needsNoRewind := func(id kafka.PartitionID, truncatedAt int64) bool {
		p := s.Partition(id.Topic, id.Partition)
		beginsAtTruncation := func(gap kafka.OffsetRange) bool { return gap.From == truncatedAt }
		return p == nil || !kafka.TakesGap(id.Topic) || slices.ContainsFunc(p.Log(p.Leader).Gaps, beginsAtTruncation)
	}
	f.state.Rewinds.Held.DeleteFunc(needsNoRewind)
	f.state.Rewinds.Late.DeleteFunc(needsNoRewind)
	f.state.Resume.DeleteFunc(needsNoRewind)
	for _, r := range slices.Concat(outcome.Reusing, outcome.Unchecked) {
		f.state.Resume.Lower(r.PartitionID, r.ResumeFrom)
	}

	if winnerFailed || !f.plan.supersedes(f.state.Running) && f.failoverHasCandidates(s) {
		return f.rollBack(ctx, onlyRoles)
	}
	return f.rollBack(ctx, everything)
}

// resumeFrom returns the first offset at which the new leader of a partition may differ from what readers have seen.
func (f *failover) resumeFrom(t *kafka.Topic, id kafka.PartitionID, tails []kafka.LostTail) int64 {
	offset, _ := f.state.TruncationOffsets.Get(id)
	epoch, _ := f.state.Epochs.Get(id)

	// If the winner never followed the leader of an earlier election, the two logs differ from that election's offset on,
	// which may be below the winner's log end offset.
	offset = min(offset, f.state.Failovers.LostFrom(t, id.Partition, int32(epoch)))
	if reused, found := f.state.Resume.Get(id); found {
		offset = min(offset, reused)
	}
	if _, electedNow := f.plan.winners[id]; electedNow {
		return offset
	}

	// This partition's election was planned by an interrupted run. Kafka may since have elected a replica with a shorter
	// log than planned, so the lost records may begin below the stored truncation offset.
	for _, tail := range tails {
		offset = min(offset, tail.From)
	}
	return offset
}
