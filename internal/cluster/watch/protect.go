package watch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/layout"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/status"
	"observer-patch/internal/textutil"
)

const (
	// planningTime limits how long one [protector.step] spends on planning. The next step continues with the remaining
	// topics.
	planningTime = time.Second
	// retryDelay is the time to wait after a failed attempt to protect a topic.
	retryDelay = time.Minute
)

// newTopics tracks the topics that have partitions to which the stored [layout.Layout] has not been applied yet. It
// does not need to survive a restart: the layout is updated last, so a topic counts as new until all its moves are
// submitted.
type newTopics struct {
	// cursor is the last topic that was considered.
	cursor string
	// logged maps each topic to its last log entry, to suppress repetitions.
	logged map[string]string
	// failed maps each topic to the time of its last failed attempt. Such a topic is retried in its own batch, so that it
	// cannot make other topics fail.
	failed map[string]time.Time
}

// protector adds observers to new topics. It runs concurrently with the scans, so that it never delays a promotion.
type protector struct {
	options Options
	metrics *Metrics
	journal *Journal
	// client is separate from the client of the scans. A broker serves the requests of a connection in order, so a
	// shared connection would delay the scans.
	client    *kafka.Client
	newTopics newTopics
	changeLog
}

func (p *protector) disconnect() {
	if p.client != nil {
		p.client.Close()
		p.client = nil
	}
}

// step removes the throttles of finished copies, completes reassignments that wait only for observers, and starts the
// copies for new topics. It never waits for a copy.
func (p *protector) step(ctx context.Context, s *kafka.Snapshot) {
	ctx, cancel := context.WithTimeout(ctx, p.options.Timeout)
	defer cancel()
	ongoing := operate.Ongoing(s)
	err := errors.Join(p.unthrottle(ctx, s, ongoing), p.resubmit(ctx, s))
	if p.options.Protect {
		err = errors.Join(err, p.protectNewTopics(ctx, s, ongoing))
	}

	switch {
	case err == nil:
		clear(p.logged)
	case !errors.Is(ctx.Err(), context.Canceled):
		p.logBlocked(err)
	}
}

func (p *protector) logBlocked(err error) {
	p.logChange(string(protect), slog.LevelWarn, "blocked", "reason", fmt.Sprintf("%s: %s", protect, err))
}

func (p *protector) commit(copying []string, e event) error {
	if err := p.journal.commitCopying(copying, e); err != nil {
		return err
	}
	p.log.Warn(e.name, e.attrs()...)
	return nil
}

func topicsOf(moves []operate.Move) []string {
	return lo.Uniq(lo.Map(moves, func(m operate.Move, _ int) string { return m.Topic }))
}

// unthrottle removes the throttles of the watcher's own finished copies. It leaves other topics alone: another command
// sets its throttle before it submits the move, so that throttle could look like a leftover.
func (p *protector) unthrottle(ctx context.Context, s *kafka.Snapshot, ongoing []operate.Move) error {
	finished := lo.Without(p.journal.copying, topicsOf(ongoing)...)
	mayAct := p.journal.writable() && !s.NoController && operate.CheckComplete(s) == nil
	if len(finished) == 0 || !mayAct {
		return nil
	}
	if err := operate.Unthrottle(ctx, p.client, finished); err != nil {
		return fmt.Errorf("cannot remove the throttle: %w", err)
	}
	return p.commit(lo.Without(p.journal.copying, finished...), event{name: "unthrottled", topics: finished})
}

// resubmit completes the reassignments that a change of the observer list has left open.
func (p *protector) resubmit(ctx context.Context, s *kafka.Snapshot) error {
	moves := operate.Resubmissions(s)
	if len(moves) == 0 || !p.journal.writable() {
		return nil
	}

	plan := &operate.Plan{Needs: kafka.OnCluster(kafka.OpAlter)}
	plan.Add("resubmit", func(ctx context.Context) error {
		if err := p.commit(p.journal.copying, event{name: "resubmit", topics: topicsOf(moves), moves: moves}); err != nil {
			return err
		}
		return operate.Resubmit(ctx, p.client, s, moves)
	})
	if err := runUnattended(ctx, p.client, s, plan); err != nil {
		return fmt.Errorf("cannot complete the reassignment of %s: %w", textutil.JoinFirst(topicsOf(moves)), err)
	}
	return nil
}

func (p *protector) protectNewTopics(ctx context.Context, s *kafka.Snapshot, ongoing []operate.Move) error {
	l, err := layout.NewPlanner(s)
	if err != nil {
		return err
	}

	topics := p.findNewTopics(s, l.Layout)
	if len(topics) == 0 {
		return nil
	}
	if err := checkNoIncident(s, p.options.Status.Extension(s).Unfinished); err != nil {
		return err
	}
	promoted := l.PromotedFrom()
	if len(promoted) == 0 && !hasObserver(s, l.Layout) {
		return errNoObserver
	}

	pl := topicPlanner{
		s:        s,
		draining: l.Drain.Brokers(),
		promoted: promoted,
		ongoing:  ongoing,
		disks:    sync.OnceValue(func() kafka.Disks { return p.client.Disks(ctx, s) }),
	}
	plans := p.chooseBatch(pl, topics)
	if len(plans) == 0 {
		return nil
	}

	r, err := pl.plan(lo.FlatMap(plans, func(r operate.Reassignment, _ int) []string { return r.Topics })...)
	if err != nil { // there is disk space for each topic, but not for all of them together
		r = plans[0]
	}
	// Submit only the first WaveSize moves, and do not store the layout yet. The topic then still counts as new, so a
	// later step submits its remaining moves.
	if len(r.Moves) > operate.WaveSize {
		r.Moves = r.Moves[:operate.WaveSize]
		r.Config = nil
	}

	plan := &operate.Plan{Needs: r.Needs(s, r.Topics, p.options.Throttle), Safety: new(r.Plan())}
	plan.Add(string(protect), func(ctx context.Context) error { return p.submit(ctx, s, r) })
	err = runUnattended(ctx, p.client, s, plan)
	if isDeletion(err) || errors.Is(err, errObsolete) || errors.Is(ctx.Err(), context.Canceled) {
		return nil
	}

	p.metrics.recordAction(protect, err)
	if err != nil {
		for _, topic := range r.Topics {
			p.newTopics.failed[topic] = time.Now()
		}
		return fmt.Errorf("%s: %w", textutil.JoinFirst(r.Topics), err)
	}
	return nil
}

// errNoObserver applies before the first protect, and once the last observers are being drained. There is no layout
// then, so every topic counts as new, and would be reported as lacking an observer that nobody has asked for.
var errNoObserver = errors.New("no broker is an observer; choose one with 'observerctl protect --all --observer ID', " +
	"or run watch without --protect")

// hasObserver reports whether an observer list has a broker that is not drained.
func hasObserver(s *kafka.Snapshot, l *layout.Layout) bool {
	listed := s.Observers.Union()
	return !lo.Every(l.Drained, lo.Union(listed.IDs, s.BrokersWhere(listed.MayContain)))
}

// isDeletion reports whether err means that a topic was deleted. That is no reason to delay the other topics of its
// batch.
func isDeletion(err error) bool {
	_, unlisted := errors.AsType[*kafka.NoTopicError](err)
	return unlisted || errors.Is(err, kerr.UnknownTopicOrPartition)
}

// findNewTopics returns the topics with partitions to which the layout has not been applied, starting after the cursor.
// It also drops all other topics from p.newTopics.
func (p *protector) findNewTopics(s *kafka.Snapshot, l *layout.Layout) []string {
	var names []string
	for i, t := range s.Topics {
		isNew := l.Shaped(&s.Topics[i]) < len(t.Partitions)
		if isNew && !s.Observers.Exempt(t.Name) && !slices.Contains(p.options.Status.IgnoreTopics, t.Name) {
			names = append(names, t.Name)
		}
	}

	waiting := lo.Keyify(names)
	topics := &p.newTopics
	topics.logged = lo.PickBy(topics.logged, func(name, _ string) bool { return lo.HasKey(waiting, name) })
	topics.failed = lo.PickBy(topics.failed, func(name string, _ time.Time) bool { return lo.HasKey(waiting, name) })

	after, before := lo.FilterReject(names, func(name string, _ int) bool { return name > p.newTopics.cursor })
	return slices.Concat(after, before)
}

// checkNoIncident returns an error during an incident, or if the snapshot is incomplete. Protecting a topic derives its
// numbers of full replicas and observers from the brokers' current roles, and stores them permanently. During an
// incident, those roles may be temporary.
func checkNoIncident(s *kafka.Snapshot, recovery status.Unfinished) error {
	switch {
	case s.NoController:
		return errors.New("no controller responds")
	case recovery.IsOpen:
		return errors.New("a recovery is open")
	}
	return cmp.Or(recovery.Err, operate.CheckComplete(s), layoutUnsettled(s))
}

// layoutUnsettled is like configUnsettled, but also requires the brokers to have the patch, and to agree on the
// stored layout and on their files.
func layoutUnsettled(s *kafka.Snapshot) error {
	if err := cmp.Or(configUnsettled(s), operate.CheckPatch(s)); err != nil {
		return err
	}
	if s.Observers.FilesDiffer() {
		return errors.New("the observer.ids files differ")
	}
	if ids := s.BrokersWhere(func(b kafka.Broker) bool { return b.Outdated }); len(ids) > 0 {
		return fmt.Errorf("the stored layout may differ on %s", textutil.Brokers(ids))
	}
	return nil
}

// chooseBatch returns plans for as many topics as [operate.WaveSize] allows, and logs the topics that cannot be
// protected. In a dry run, it logs the plans instead of returning them.
func (p *protector) chooseBatch(pl topicPlanner, topics []string) (plans []operate.Reassignment) {
	deadline := time.Now().Add(planningTime)
	moving := topicsOf(pl.ongoing)
	moves := 0
	for _, topic := range topics {
		failedAt, retry := p.newTopics.failed[topic]
		ownCopy := slices.Contains(moving, topic) && slices.Contains(p.journal.copying, topic)
		backsOff := retry && time.Since(failedAt) < retryDelay
		if ownCopy || backsOff {
			continue
		}

		r, err := pl.plan(topic)
		needsNextBatch := retry || moves+len(r.Moves) > operate.WaveSize
		if len(plans) > 0 && err == nil && needsNextBatch {
			break
		}

		p.newTopics.cursor = topic
		switch {
		case errors.Is(err, errNoRoom):
			// The sizes in this error change with every scan. Deduplicate on a fixed key, so that it is logged only once.
			p.logTopic(topic, errNoRoom.Error(), "blocked", "reason", err.Error())
		case err != nil:
			p.logTopic(topic, err.Error(), "blocked", "reason", err.Error())
		case !p.journal.writable():
			p.logTopic(topic, string(protect), "would-protect", "moves", r.Moves)
		default:
			plans = append(plans, r)
			moves += len(r.Moves)
		}
		goesAlone := retry && err == nil
		if goesAlone || time.Now().After(deadline) {
			break
		}
	}
	return plans
}

// logTopic logs an event unless the last one on the topic had the same key.
func (p *protector) logTopic(topic, key, name string, attrs ...any) {
	if p.newTopics.logged[topic] != key {
		p.newTopics.logged[topic] = key
		p.log.Warn(name, append([]any{"topics", []string{topic}}, attrs...)...)
	}
}

var errNoRoom = errors.New("cannot add the topic's new replicas")

// topicPlanner plans for the new topics of one snapshot.
type topicPlanner struct {
	s        *kafka.Snapshot
	draining []int32
	// promoted contains the observer lists from which a broker seems to have been promoted.
	promoted []kafka.ObserverList
	ongoing  []operate.Move
	disks    func() kafka.Disks
}

// plan plans the protection of the topics. It fails where the protect command would refuse or warn of a risk.
func (pl topicPlanner) plan(topics ...string) (r operate.Reassignment, err error) {
	if lo.Some(topicsOf(pl.ongoing), topics) {
		return r, errors.New("another client is reassigning it")
	}

	draining := func(partition kafka.Partition) bool { return lo.Some(partition.Replicas, pl.draining) }
	for _, topic := range topics {
		if slices.ContainsFunc(pl.s.Topic(topic).Partitions, draining) {
			return r, errors.New("it has a replica on a drained broker; finish the drain")
		}
		// A promoted observer looks like a full replica, so the plan would choose the wrong brokers. These replicas would
		// remain after the promotion is reverted.
		if slices.ContainsFunc(pl.promoted, pl.s.Observers.Of(topic).List.Value.Equal) {
			return r, errors.New("an observer seems to be promoted; once the incident is over, demote it, " +
				"or run 'observerctl protect' to replace it")
		}
	}

	protection, err := operate.PlanProtection(pl.s, operate.ProtectRequest{
		Topics:  operate.TopicSelection{Named: topics},
		AddOnly: true,
		NewOnly: true,
	})
	r = protection.Reassignment
	if err != nil {
		return r, err
	}
	if len(operate.PausedWrites(pl.s, r.Moves)) > 0 {
		return r, errors.New("writes would fail during the copy, because min.insync.replicas exceeds the " +
			"replication factor; run 'observerctl protect' at a quiet time")
	}

	if len(r.Moves) > 0 {
		space, err := operate.CheckSpace(pl.s, slices.Concat(pl.ongoing, r.Moves), pl.disks())
		if err != nil {
			return r, fmt.Errorf("%w: %w", errNoRoom, err)
		}
		if len(space.NeedSeparateDisks) > 0 {
			return r, fmt.Errorf("%w: it fits on %s only if the log directories are on separate disks; if they are, "+
				"run 'observerctl protect'", errNoRoom, textutil.Brokers(space.NeedSeparateDisks))
		}
	}
	return r, safety.Refuse(safety.Losses(pl.s, r.Plan()))
}

// submit writes the action to the journal, starts the moves, and then updates the stored layout.
func (p *protector) submit(ctx context.Context, s *kafka.Snapshot, r operate.Reassignment) error {
	copying := p.journal.copying
	if len(r.Moves) > 0 && p.options.Throttle > 0 {
		copying = lo.Union(copying, topicsOf(r.Moves))
	}
	if err := p.checkUnchanged(ctx, s, r.Moves); err != nil {
		return err
	}
	if err := p.commit(copying, event{name: string(protect), topics: r.Topics, moves: r.Moves}); err != nil {
		return err
	}

	err := p.moveAndStore(ctx, s, r)
	outcome := event{name: "submitted", topics: r.Topics}
	if err != nil {
		outcome.name = eventFailed
		outcome.Reason = err.Error()
	}
	return errors.Join(err, p.commit(copying, outcome))
}

func (p *protector) moveAndStore(ctx context.Context, s *kafka.Snapshot, r operate.Reassignment) error {
	mover := operate.Mover{Client: p.client, Before: s, Topics: topicsOf(r.Moves), Rate: p.options.Throttle}
	movesUnchanged := func(*kafka.Snapshot) error { return p.checkUnchanged(ctx, s, r.Moves) }
	if err := mover.Start(ctx, r.Moves, movesUnchanged); err != nil {
		return err
	}
	if len(r.Config) == 0 {
		return nil
	}

	configUnchanged := func(*kafka.Snapshot) error { return p.checkUnchanged(ctx, s, nil) }
	if err := safety.ApplyIf(ctx, p.client, safety.Plan{Config: r.Config}, nil, configUnchanged); err != nil {
		return err
	}
	_, err := safety.AwaitConfig(ctx, p.client, r.Config)
	return err
}

// checkUnchanged returns errObsolete if the observer configuration, the layout or one of the moves' partitions has
// changed since s. Kafka has no compare-and-set, and planning can take seconds, so it is called just before each write.
func (p *protector) checkUnchanged(ctx context.Context, s *kafka.Snapshot, moves []operate.Move) error {
	latest, err := p.client.Snapshot(ctx)
	if err != nil {
		return err
	}

	changed := func(m operate.Move) bool {
		now := latest.Partition(m.Topic, m.Partition)
		return now == nil || latest.Topic(m.Topic).ID != s.Topic(m.Topic).ID || !slices.Equal(now.Replicas, m.From) ||
			len(now.Adding)+len(now.Removing) > 0
	}

	configChanged := layoutUnsettled(latest) != nil || !maps.Equal(latest.Observers.Configs, s.Observers.Configs) ||
		!latest.Observers.Union().Equal(s.Observers.Union())
	if configChanged || slices.ContainsFunc(moves, changed) {
		return errObsolete
	}
	return nil
}
