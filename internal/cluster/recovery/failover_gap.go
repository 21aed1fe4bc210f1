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
// estimated is left as [state.EstimatedGap], for [election.sizeGaps] to fill in.
func (e *election) chooseGaps() error {
	if err := checkGapRequest(e.snapshot, e.options.Gaps); err != nil {
		return err
	}

	stored := e.snapshot.Observers.With(originalGapSettings(e.snapshot, e.state.Gaps.Settings))
	e.options.Gaps = lo.Assign(e.inheritedGaps(stored), e.options.Gaps)
	e.gaps.OneSize = stored.ZooKeeper

	topics := lo.Map(e.possible, func(planned operate.Election, _ int) string { return planned.Topic })
	var withGap []string
	for _, topic := range slices.Compact(topics) {
		if !kafka.TakesGap(topic) {
			continue
		}

		gap := chooseGap(topic, e.options.Gaps, stored)
		if gap.Size != kafka.NoGap {
			gap.KeepsMarkers = e.snapshot.Topic(topic).KeepsGapMarkers()
			withGap = append(withGap, topic)
		}
		e.gaps.Topics = append(e.gaps.Topics, gap)
	}

	if len(withGap) == 0 {
		return nil
	}
	if e.gaps.OneSize && len(withGap) < len(e.gaps.Topics) {
		return errkind.Refused.Errorf("with ZooKeeper, either all topics of one run get an offset gap or none. "+
			"First run 'observerctl failover --elect-only %s' with --offset-gap, and then this command without it",
			strings.Join(withGap, " "))
	}
	return e.checkGapSupport()
}

// inheritedGaps returns the gap sizes that an interrupted run requested. They must carry over to this run, because the
// command that the tool suggests for resuming does not repeat the --offset-gap flags.
func (e *election) inheritedGaps(stored kafka.Observers) state.GapRequest {
	running := e.state.Running
	if running == nil || e.options.Gaps[kafka.ClusterDefault] == kafka.NoGap {
		return nil
	}

	_, replacesGeneralSize := e.options.Gaps[kafka.ClusterDefault]
	if len(running.Selection) == 0 || replacesGeneralSize {
		return running.Gaps
	}

	// The interrupted run's default size applied only to the topics that it selected. This run may select more, so convert
	// the default to one entry per topic.
	inherited := maps.Clone(running.Gaps)
	delete(inherited, kafka.ClusterDefault)
	for _, t := range e.snapshot.Topics {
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
func (e *election) checkGapSupport() error {
	for _, broker := range slices.Sorted(maps.Keys(e.snapshot.States)) {
		if protocol := e.snapshot.States[broker].OldProtocol; protocol != "" && e.snapshot.Observers.ZooKeeper {
			return errkind.Refused.Errorf("broker %d has inter.broker.protocol.version %s, but an offset gap needs 3.2. "+
				"To continue without a gap, pass --offset-gap off", broker, protocol)
		}
	}
	return nil
}

// sizeGaps gives each topic the largest gap that one of its partitions needs.
func (e *election) sizeGaps(ctx context.Context) {
	byTopic := lo.GroupBy(e.possible, func(planned operate.Election) string { return planned.Topic })

	var estimated []operate.Election
	for _, gap := range e.gaps.Topics {
		if gap.Size != kafka.NoGap && gap.Source != GapRequested {
			estimated = append(estimated, byTopic[gap.Topic]...)
		}
	}
	losses := e.estimateLosses(ctx, estimated)

	largest := kafka.NoGap
	for i, gap := range e.gaps.Topics {
		if gap.Size == kafka.NoGap {
			continue
		}

		var size int64
		for _, planned := range byTopic[gap.Topic] {
			room := doubleUntil(cmp.Or(gap.Size, MinEstimatedGap), gapMargin*losses[planned.PartitionID])
			size = max(size, e.neededGap(planned, room))
		}
		e.gaps.Topics[i].Capped = size > kafka.MaxGap
		e.gaps.Topics[i].Size = min(size, kafka.MaxGap)
		largest = max(largest, e.gaps.Topics[i].Size)
	}

	if e.gaps.OneSize {
		for i := range e.gaps.Topics {
			e.gaps.Topics[i].Size = largest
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

// recordGaps adds the planned gaps and their settings to the state.
func (e *election) recordGaps(gaps *state.Gaps) {
	byTopic := lo.KeyBy(e.gaps.Topics, func(gap TopicGap) string { return gap.Topic })
	for _, planned := range e.possible {
		if size := byTopic[planned.Topic].Size; size > 0 {
			gaps.Ends.Raise(planned.PartitionID, planned.Logs[0].End.Value+size)
		}
	}

	for _, key := range slices.Sorted(maps.Keys(e.gapSettings)) {
		gaps.Settings = append(gaps.Settings, newConfigOverride(e.snapshot, key, e.gapSettings[key]))
	}
}

// readGaps waits until the leaders of the partitions with a planned gap have handled their elections, and returns a
// snapshot with their gaps.
func (r *run) readGaps(ctx context.Context) (*kafka.Snapshot, error) {
	var s *kafka.Snapshot
	err := safety.Await(ctx, func() (_ string, err error) {
		if s, err = r.client.Snapshot(ctx); err != nil {
			return "", err
		}
		r.client.ReadLeaderGaps(ctx, s, r.plannedGapStart)

		for t, p := range s.Partitions() {
			id := kafka.PartitionID{Topic: t.Name, Partition: p.ID}
			_, planned := r.state.Gaps.Ends.Get(id)
			if log := p.Log(p.Leader); planned && p.Leader != kafka.None && !log.End.Known {
				return "the leader of " + id.String() + " to write its offset gap: " + log.Problem, nil
			}
		}
		return "", nil
	})
	return s, err
}

func (r *run) plannedGapStart(id kafka.PartitionID) (offset int64, planned bool) {
	if _, planned := r.state.Gaps.Ends.Get(id); !planned {
		return 0, false
	}
	return r.state.TruncationOffsets.Get(id)
}

// scheduleGapRollback adds the temporary gap settings to the next rollback. The snapshot must come from [run.readGaps].
//
// Nothing is scheduled if a winner has failed since its election, unless the operator is declaring the offline brokers
// permanently lost (writesOffBrokers). The winner may not have written its gap yet. When it returns, Kafka makes it the
// leader again without this tool, and it then needs the settings to write the gap.
func (r *run) scheduleGapRollback(s *kafka.Snapshot, writesOffBrokers bool) {
	gaps := &r.state.Gaps
	winnerFailed := false
	for t, p := range s.Partitions() {
		id := kafka.PartitionID{Topic: t.Name, Partition: p.ID}
		if _, planned := gaps.Ends.Get(id); !planned {
			continue
		}

		// The gaps may end later than planned, because a leader writes a second gap if its leader epoch changes before a
		// follower has joined.
		for _, gap := range p.Log(p.Leader).Gaps {
			gaps.Ends.Raise(id, gap.Until)
		}

		epoch, _ := r.state.Epochs.Get(id)
		if p.Leader == kafka.None && p.HadLeaderSince(int32(epoch)) {
			winnerFailed = true
		}
	}
	if winnerFailed && !writesOffBrokers {
		return
	}

	originals := originalGapSettings(s, gaps.Settings)
	for _, key := range slices.Sorted(maps.Keys(originals)) {
		r.state.TemporaryOverrides.Config = append(r.state.TemporaryOverrides.Config,
			state.ConfigOverride{Key: key, Original: originals[key], Temporary: storedValue(s, key)})
	}
	gaps.Settings = nil
}

// originalGapSettings returns the updates that undo the temporary settings. Several runs may have recorded a change of
// the same key, so the changes are undone from newest to oldest. A change is skipped if the key does not have its
// temporary value: either the run was interrupted before it set the value, or somebody else has changed the key.
func originalGapSettings(s *kafka.Snapshot, settings []state.ConfigOverride) kafka.ConfigUpdates {
	originals := kafka.ConfigUpdates{}
	for _, d := range slices.Backward(settings) {
		current, restored := originals[d.Key]
		if !restored {
			current = storedValue(s, d.Key)
		}
		if lo.FromPtr(current) == lo.FromPtr(d.Temporary) {
			originals[d.Key] = d.Original
		}
	}
	return originals
}

// confirmGaps reports which of the new leaders have written a gap, and schedules the rollback of the gap settings. It
// returns a snapshot with the gaps.
func (e *election) confirmGaps(ctx context.Context) (outcome GapOutcome, s *kafka.Snapshot, err error) {
	s, err = e.readGaps(ctx)
	if err != nil {
		return outcome, nil, err
	}
	if e.supersedes(e.state.Running) || !e.failoverHasCandidates(s) {
		e.scheduleGapRollback(s, false)
	}

	tails := e.snapshot.LostTails(e.store.Settled.Lacks)
	for t, p := range s.Partitions() {
		id := kafka.PartitionID{Topic: t.Name, Partition: p.ID}
		truncatedAt, truncated := e.state.TruncationOffsets.Get(id)
		electedEarlier := e.resuming && truncated && !slices.Contains(e.state.Brokers, p.Leader)
		elected := lo.HasKey(e.winners, id) || electedEarlier
		_, planned := e.plannedGapStart(id)

		resume := Resumption{PartitionID: id, ResumeFrom: e.resumeFrom(t, id, tails[id])}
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
	e.operator.Notify(GapsChecked{Outcome: outcome})

	needsNoRewind := func(id kafka.PartitionID, truncatedAt int64) bool {
		p := s.Partition(id.Topic, id.Partition)
		beginsAtTruncation := func(gap kafka.OffsetRange) bool { return gap.From == truncatedAt }
		return p == nil || !kafka.TakesGap(id.Topic) || slices.ContainsFunc(p.Log(p.Leader).Gaps, beginsAtTruncation)
	}
	e.state.Rewinds.Offsets.DeleteFunc(needsNoRewind)
	e.state.Resume.DeleteFunc(needsNoRewind)
	for _, r := range slices.Concat(outcome.Reusing, outcome.Unchecked) {
		e.state.Resume.Lower(r.PartitionID, r.ResumeFrom)
	}
	return outcome, s, nil
}

// resumeFrom returns the first offset at which the new leader of a partition may differ from what readers have seen.
func (e *election) resumeFrom(t *kafka.Topic, id kafka.PartitionID, tails []kafka.LostTail) int64 {
	offset, _ := e.state.TruncationOffsets.Get(id)
	epoch, _ := e.state.Epochs.Get(id)

	// If the winner never followed the leader of an earlier election, the two logs differ from that election's offset on,
	// which may be below the winner's log end offset.
	offset = min(offset, e.state.Failovers.LostFrom(t, id.Partition, int32(epoch)))
	if reused, found := e.state.Resume.Get(id); found {
		offset = min(offset, reused)
	}
	if _, electedNow := e.winners[id]; electedNow {
		return offset
	}

	// This partition's election was planned by an interrupted run. Kafka may since have elected a replica with a shorter
	// log than planned, so the lost records may begin below the stored truncation offset.
	for _, tail := range tails {
		offset = min(offset, tail.From)
	}
	return offset
}

// restoreGapSettings rolls back the gap settings that an election had to leave in place. The caller must first call
// [state.Store.Save], which waits until every responsive broker has received the new state. The brokers have then also
// received the earlier elections, so their metadata shows the new leaders.
func (r *run) restoreGapSettings(ctx context.Context, writesOffBrokers bool) error {
	if len(r.state.Gaps.Settings) == 0 {
		return nil
	}

	s, err := r.readGaps(ctx)
	if err != nil {
		return err
	}
	r.scheduleGapRollback(s, writesOffBrokers)
	return r.rollBack(ctx)
}

// rewindBeyondGaps schedules a rewind of consumer groups for each gap that has turned out smaller than the range of
// lost offsets. The election relied on the gap and did not rewind the groups, so a group whose position was beyond the
// gap may have skipped new records.
func (r *run) rewindBeyondGaps() {
	for _, reused := range r.state.Outstanding(r.snapshot, r.store.Settled).Offsets.Reused {
		id := reused.PartitionID
		end, planned := r.state.Gaps.Ends.Get(id)
		if planned && reused.Until > end && r.Selection.HasPartition(id) {
			r.state.RequireRewind(id, reused.From)
			r.state.Gaps.Ends.Set(id, reused.Until) // so that the next run does not rewind the groups again
		}
	}
}
