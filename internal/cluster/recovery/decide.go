package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/recovery/export"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// AllUndecided stands for each undecided topic that no other decision names. It is not a legal topic name.
const AllUndecided = "*"

const (
	// minCopyLifetime is how long the retention of a side topic must leave the copies to their readers.
	minCopyLifetime = time.Hour
	// progressInterval limits how often the decisions are stored. Each write has the report of all topics.
	progressInterval = time.Second
)

var (
	errUnknownKind  = errors.New("its configuration cannot be read")
	errEarlierTopic = errors.New("its lost records belong to an earlier topic of that name; use --copy or --keep")
)

// Decisions name topics, and say what becomes of their lost records.
type Decisions struct {
	// Replay appends the records to their topics. ForceReplay also does so despite [export.Kind.ReplayHazard].
	Replay, ForceReplay []string
	// Copy maps a topic to the side topic that receives its lost records.
	Copy map[string]string
	// Keep leaves the records in the export, and writes nothing.
	Keep []string
}

// Order is the decision about one topic.
type Order struct {
	Topic    string
	Decision state.Decision
	// SideTopic is set for [state.Copied].
	SideTopic string
	// Hazard is the [export.Kind.ReplayHazard] that the owner overrides, if any.
	Hazard string
	// named is false if the order comes from [AllUndecided].
	named bool
	// forced permits a replay despite a hazard.
	forced bool
}

// Replay accounts for the distinct records of one partition; see [export.Result].
type Replay struct {
	kafka.PartitionID
	// SideTopic has received the records, if the partition has not.
	SideTopic string `json:"sideTopic,omitempty"`
	export.Counts
}

// requests returns the decisions in the order in which [AllUndecided] applies them.
func (d Decisions) requests() []Order {
	var all []Order
	add := func(topics []string, decision state.Decision, forced bool) {
		for _, topic := range lo.Uniq(topics) {
			all = append(all, Order{Topic: topic, Decision: decision, forced: forced})
		}
	}

	add(d.Replay, state.Replayed, false)
	add(d.ForceReplay, state.Replayed, true)
	for _, topic := range slices.Sorted(maps.Keys(d.Copy)) {
		all = append(all, Order{Topic: topic, Decision: state.Copied, SideTopic: d.Copy[topic]})
	}
	add(d.Keep, state.Kept, false)
	return all
}

// resolveDecisions checks the decisions, and returns an order for each topic that they apply to.
func (s *salvaging) resolveDecisions() (map[string]Order, error) {
	wildcards, named := lo.FilterReject(s.options.Decisions.requests(), func(r Order, _ int) bool {
		return r.Topic == AllUndecided
	})

	// A name has more than one loss if the topic has been deleted and created again.
	losses := lo.GroupBy(s.incident.Sorted(), func(l *state.TopicLoss) string { return l.Topic })

	orders := map[string]Order{}
	for _, r := range named {
		if lo.HasKey(orders, r.Topic) {
			return nil, errkind.Invalid.Errorf("there are two decisions about %s; choose one", r.Topic)
		}

		order, err := s.check(r, losses[r.Topic])
		if err != nil {
			return nil, err
		}
		order.named = true
		orders[r.Topic] = order
	}

	for _, r := range wildcards {
		for _, topic := range lo.Without(s.mayBeUndecided(), append(lo.Keys(orders), r.SideTopic)...) {
			r.Topic = topic
			order, err := s.check(r, losses[r.Topic])
			switch {
			case err == nil:
				orders[topic] = order
			case r.Decision == state.Copied || errors.Is(err, errUnknownKind):
				return nil, err
			}
		}
	}
	return orders, nil
}

// mayBeUndecided returns the selected topics that are undecided, or in which this run can find lost records.
func (s *salvaging) mayBeUndecided() []string {
	mayNeedDecision := func(topic string, _ int) bool {
		t := s.snapshot.Topic(topic)
		return t != nil && !export.KindOf(t).IsManaged()
	}
	interrupted := lo.Map(s.state.Transactions.Interrupted, func(t state.Interrupted, _ int) string { return t.Topic })
	affected := lo.Filter(lo.Union(lo.Keys(s.state.TruncationOffsets), s.sources.topics(), interrupted), mayNeedDecision)

	selected := func(topic string, _ int) bool { return s.Selection.HasTopic(topic) }
	return lo.Filter(lo.Union(s.incident.Undecided(), affected), selected)
}

func (s *salvaging) check(r Order, losses []*state.TopicLoss) (Order, error) {
	t := s.snapshot.Topic(r.Topic)
	switch {
	case textutil.IsInternal(r.Topic):
		return Order{}, errkind.Refused.Errorf("%s takes no decision: %s", r.Topic, export.Internal.ReplayHazard())
	case t == nil && len(losses) == 0:
		return Order{}, errkind.Invalid.Wrap(advice.Errorf("%w; %s lists the topics that have lost records",
			&kafka.NoTopicError{Topic: r.Topic}, advice.Step{Kind: advice.Report}))
	case r.Decision == state.Copied:
		return r, s.checkSideTopic(r)
	case r.Decision == state.Kept:
		return r, nil
	case t == nil:
		return Order{}, errkind.Refused.Errorf("%s has been deleted; use --copy or --keep", r.Topic)
	case s.hasOnlyEarlierLosses(t, losses):
		return Order{}, errkind.Refused.Errorf("%s is not replayed: %w", r.Topic, errEarlierTopic)
	case !t.HasConfig():
		return Order{}, errkind.Refused.Errorf("%s is not replayed: %w: %s",
			r.Topic, errUnknownKind, textutil.JoinFirst(s.snapshot.Missing))
	}

	r.Hazard = export.KindOf(t).ReplayHazard()
	if r.Hazard != "" && !r.forced {
		return Order{}, errkind.Refused.Errorf("%s is not replayed: %s. Use --keep or --copy; if its owner is sure, "+
			"use --force-replay", r.Topic, r.Hazard)
	}
	return r, nil
}

func (s *salvaging) checkSideTopic(o Order) error {
	side := s.snapshot.Topic(o.SideTopic)
	switch {
	case side == nil:
		return errkind.Refused.Errorf("the side topic %q does not exist; create it first, with retention.ms=-1, because "+
			"the copies keep their timestamps", o.SideTopic)
	case o.SideTopic == o.Topic:
		return errkind.Invalid.Errorf("%s cannot be its own side topic; use --replay", o.Topic)
	case !side.HasConfig():
		return errkind.Refused.Errorf("%s cannot be a side topic: %w: %s",
			o.SideTopic, errUnknownKind, textutil.JoinFirst(s.snapshot.Missing))
	case export.KindOf(side) != export.Plain:
		return errkind.Refused.Errorf("%s cannot be a side topic, because its kind is %q; create a new one without "+
			"compaction", o.SideTopic, export.KindOf(side))
	}
	return nil
}

// hasOnlyEarlierLosses reports whether all that was lost under the name of a topic belongs to deleted topics.
func (s *salvaging) hasOnlyEarlierLosses(t *kafka.Topic, losses []*state.TopicLoss) bool {
	return len(losses) > 0 && s.incident.Find(t.Name, t.EncodedID()) == nil &&
		!slices.ContainsFunc(s.sources.tails, func(tail lostTail) bool { return tail.Topic == t.Name })
}

// scope returns a predicate for the lost tails that an order applies to: the undecided tails of the selected
// partitions. If the order names its topic explicitly, it also revises the decisions of the latest incident.
// Repeating an order never widens its scope.
func (s *salvaging) scope(loss *state.TopicLoss, order Order) func(state.Tail) bool {
	hasTarget := order.Decision != state.Replayed || s.snapshot.TopicOfFile(loss.Topic, loss.TopicID) != nil
	revises := order.named && hasTarget && loss.Incident == s.incident.Number

	return func(tail state.Tail) bool {
		id := kafka.PartitionID{Topic: loss.Topic, Partition: tail.Partition}
		isOpen := tail.IsUndecided() && !loss.Managed || revises
		return isOpen && s.Selection.HasPartition(id)
	}
}

// decided is the result of carrying out orders.
type decided struct {
	replays []Replay
	// unused has the topics of [Result.NothingToDecide].
	unused   []string
	problems []Problem
}

// decide carries out the orders. It stores their progress as it goes, also if the run is interrupted.
func (s *salvaging) decide(ctx context.Context, sec *secured) (done decided, err error) {
	// A decision also accepts a loss of unknown size, so that must be on record first.
	s.settle(sec)
	s.incident.Account(s.snapshot, s.state, s.store.Settled)

	segments := lo.GroupBy(s.reachable(sec).Segments, func(e export.Segment) string { return e.TopicID })
	unused := lo.PickBy(s.orders, func(_ string, order Order) bool { return order.named })
	var stored time.Time

	for _, loss := range s.incident.Sorted() {
		order, isOrdered := s.orders[loss.Topic]
		if !isOrdered {
			continue
		}

		applies := s.acknowledges(loss) || slices.ContainsFunc(loss.Tails, s.scope(loss, order))
		if !applies {
			continue
		}
		delete(unused, loss.Topic)

		replays, problems, err := s.carryOut(ctx, sec, loss, order, export.Export{Segments: segments[loss.TopicID]})
		done.replays = append(done.replays, replays...)
		done.problems = append(done.problems, problems...)
		if errors.Is(err, state.ErrTakenOver) {
			return done, err
		}
		if err == nil && time.Since(stored) < progressInterval {
			continue
		}

		if err := errors.Join(err, s.store.Save(context.WithoutCancel(ctx))); err != nil {
			return done, err
		}
		stored = time.Now()
	}

	if len(unused) > 0 {
		done.unused = slices.Sorted(maps.Keys(unused))
		s.operator.Notify(NothingToDecide{Topics: done.unused})
	}
	if len(done.replays) == 0 {
		return done, nil
	}

	s.operator.Notify(Replayed{Partitions: done.replays})
	return done, s.store.Save(context.WithoutCancel(ctx))
}

// acknowledges reports whether an order confirms findings that concern the topic as a whole.
func (s *salvaging) acknowledges(loss *state.TopicLoss) bool {
	return loss.Unacknowledged && s.Selection.HasTopic(loss.Topic)
}

// carryOut applies an order to one topic's loss. reachable has the exported segments that this machine can read.
func (s *salvaging) carryOut(
	ctx context.Context, sec *secured, loss *state.TopicLoss, order Order, reachable export.Export,
) (replays []Replay, problems []Problem, err error) {
	if order.writes() {
		err = s.store.Exclusively(ctx, func(ctx context.Context) (err error) {
			replays, problems, err = s.replay(ctx, sec, loss, order, reachable)
			return err
		})
	} else {
		loss.Keep(s.scope(loss, order))
	}

	succeeded := err == nil && len(problems) == 0
	if succeeded && s.acknowledges(loss) {
		loss.Unacknowledged = false
		loss.Acknowledged = true
	}
	return replays, problems, err
}

// replay writes the lost records of one topic to that topic, or to a side topic.
func (s *salvaging) replay(
	ctx context.Context, sec *secured, loss *state.TopicLoss, order Order, reachable export.Export,
) (replays []Replay, problems []Problem, err error) {
	exported, problems, err := s.segmentsOf(ctx, loss, order, reachable)
	if len(exported.Segments) == 0 {
		return nil, problems, err
	}

	evidence, err := s.evidence(ctx, sec, exported, s.incident.Find(loss.Topic, loss.TopicID))
	if err != nil {
		return nil, problems, err
	}

	inScope := s.scope(loss, order)
	options := export.ReplayOptions{Evidence: evidence, SideTopic: order.SideTopic, LostAt: loss.Since}
	options.Only = func(partition, epoch int32, offset int64) bool {
		return loss.HasTail(partition, epoch, offset, inScope)
	}

	results, err := exported.Replay(ctx, s.client, s.snapshot, options)
	s.recordTails(exported, results, map[*state.TopicLoss]state.Decision{loss: order.Decision})
	for _, r := range results {
		id := s.partitionOf(r.Origin)
		replays = append(replays, Replay{PartitionID: id, SideTopic: order.SideTopic, Counts: r.Counts})
		if reason := whyUnfinished(r); reason != nil {
			problems = append(problems, newProblem(id, reason))
		}
	}
	return replays, problems, err
}

// checkOrders returns, for a dry run, the first reason why an order would fail.
func (s *salvaging) checkOrders(ctx context.Context) error {
	for _, loss := range s.incident.Sorted() {
		order := s.orders[loss.Topic]
		if !order.writes() {
			continue
		}

		ofTopic := func(e export.Segment) bool { return e.TopicID == loss.TopicID }
		reachable := s.sources.reported.Where(ofTopic).With(s.sources.unreported.Where(ofTopic))
		_, obstacles, err := s.segmentsOf(ctx, loss, order, reachable)
		if err != nil {
			return err
		}
		if len(obstacles) > 0 {
			return errkind.Refused.Errorf("%s: %w", obstacles[0].PartitionID, obstacles[0].err)
		}
	}

	for _, topic := range s.sources.topics() {
		limits, err := s.limitsOf(ctx, s.orders[topic])
		if err != nil {
			return err
		}
		if limits.LimitsAge() {
			return advice.Refusef("%s rejects old timestamps, and the lost records can be checked only in an export; "+
				"first run %s without a decision", s.orders[topic].target(), advice.Step{Kind: advice.Salvage})
		}
	}
	return nil
}

func (o Order) target() string { return cmp.Or(o.SideTopic, o.Topic) }

func (o Order) writes() bool { return o.Decision == state.Replayed || o.Decision == state.Copied }

// limitsOf returns the limits of the topic that an order writes to, if there is one.
func (s *salvaging) limitsOf(ctx context.Context, order Order) (kafka.Limits, error) {
	if !order.writes() {
		return nil, nil
	}

	limits, err := s.client.ReadLimits(ctx, order.target())
	if err != nil {
		return nil, fmt.Errorf("read the configuration of %s: %w", order.target(), err)
	}
	return limits, nil
}

// segmentsOf returns the segments of the partitions that an order is about. It leaves out a whole partition if one of
// its tails cannot be written, because the order of its records would be wrong. obstacles says why.
func (s *salvaging) segmentsOf(
	ctx context.Context, loss *state.TopicLoss, order Order, reachable export.Export,
) (exported export.Export, obstacles []Problem, err error) {
	limits, err := s.limitsOf(ctx, order)
	if err != nil {
		return exported, nil, err
	}

	found := lo.Keyify(reachable.IDs())
	inScope := s.scope(loss, order)
	isUndecided := loss.IsUndecided()

	ready := map[int32]bool{}
	for _, tail := range loss.Tails {
		if !inScope(tail) {
			continue
		}

		// When exports are spread over several machines, the operator runs the command on each in turn. A tail that is
		// already finished need not be readable on this machine.
		needsNoWrite := tail.Decision != state.Copied && tail.Missing+tail.Uncertain == 0
		isFinished := tail.Decision == order.Decision || needsNoWrite
		mayBeLeftOut := isFinished && isUndecided

		err := cmp.Or(s.checkTail(loss, tail, order, found), checkLimits(tail, order, limits))
		if err != nil && mayBeLeftOut {
			continue
		}

		if err != nil {
			obstacles = append(obstacles, newProblem(kafka.PartitionID{Topic: loss.Topic, Partition: tail.Partition}, err))
		}
		wasReady, seen := ready[tail.Partition]
		if wasReady || !seen {
			ready[tail.Partition] = err == nil
		}
	}

	wanted := lo.Keyify(loss.Segments())
	exported = reachable.Where(func(e export.Segment) bool { return ready[e.Partition] && lo.HasKey(wanted, e.ID()) })
	return exported, obstacles, nil
}

func checkLimits(tail state.Tail, order Order, limits kafka.Limits) error {
	err := limits.Check(tail.MaxBatchBytes, tail.Oldest, tail.Newest)
	if err == nil || tail.Decision == state.Replayed {
		return nil
	}
	return fmt.Errorf("%s would reject the lost records: %w. Raise that setting for now, or --copy them to a topic "+
		"without that limit", order.target(), err)
}

// checkTail returns why a tail cannot be written. found has the IDs of the segments within reach.
func (s *salvaging) checkTail(loss *state.TopicLoss, tail state.Tail, order Order, found map[string]struct{}) error {
	if order.SideTopic == "" && s.snapshot.TopicOfFile(loss.Topic, loss.TopicID) == nil {
		return errEarlierTopic
	}

	if absent, isAbsent := lo.Find(tail.Segments, func(id string) bool { return !lo.HasKey(found, id) }); isAbsent {
		return s.incident.Exports.ExplainAbsent(absent)
	}

	side := s.snapshot.Topic(order.SideTopic)
	if side != nil && !tail.Oldest.IsZero() && !side.Retains(time.Since(tail.Oldest)+minCopyLifetime) {
		return fmt.Errorf("the copies keep their timestamps, from %s on, so %s could delete them before they are read; "+
			"set retention.ms=-1 on that topic", tail.Oldest.Format(time.RFC3339), side.Name)
	}
	return nil
}

func whyUnfinished(r export.Result) error {
	switch {
	case r.Err != nil:
		return r.Err
	case r.Blocked > 0:
		return errors.New("a transaction is still open, until at most its transaction.timeout.ms; running this " +
			"command again duplicates nothing")
	case slices.ContainsFunc(r.Tails, func(t export.Tail) bool { return t.Uncertain > 0 }):
		return advice.Errorf("the commit of a transaction may be on a broker that is not salvaged yet, or in an export "+
			"on another machine. Do what %s shows, copy all exports into one --export-dir, and run this command again; or "+
			"leave these records out with --keep", advice.Step{Kind: advice.Status})
	}
	return nil
}
