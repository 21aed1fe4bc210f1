package recovery

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/recovery/group"
	"observer-patch/internal/cluster/recovery/state"
	"observer-patch/internal/cluster/recovery/txn"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"
)

// The controller fences a silent broker after broker.session.timeout.ms, 9 s by default, or 18 s with ZooKeeper.
const (
	sessionTimeout = 30 * time.Second
	sessionPoll    = 250 * time.Millisecond
)

// Site is what a failover changes besides the leaders.
type Site struct {
	// Racks become the active site. All brokers outside them become observers.
	Racks []string
	// Topics are sorted.
	Topics []string
	// Stranded are the topics that have lost a leader, and have no replica in the racks.
	Stranded []string
	// MinISR has the topics that are left with fewer replicas than their min.insync.replicas.
	MinISR []state.MinISR
	// MaxLag has the values of observer.max.lag.ms that would stop writes, now that the observers are offline.
	MaxLag []state.ConfigOverride
}

type site struct {
	Site
	// brokers has the IDs of the brokers in Racks.
	brokers []int32
	// Config has the new observer lists, and turns off observer.max.lag.ms where necessary.
	Config kafka.ConfigUpdates
}

// Failover makes the given racks the active site of the selected topics, after the others were lost. It does what
// [Elect] does; lists all other brokers as observers, so that leadership stays until a switchover; and relaxes
// min.insync.replicas and observer.max.lag.ms where they would stop writes, until [Salvage] restores them.
//
// The result is valid even with an error. An [errkind.Refused] error means that no leader was elected.
func Failover(
	ctx context.Context, client *kafka.Client, s *kafka.Snapshot, racks []string, o ElectionOptions, operator Operator,
) (Result, error) {
	r, err := newRun(client, s, o.Options, operator)
	if err != nil {
		return Result{}, err
	}
	if err := operate.CheckSite(s, racks, o.Selection); err != nil {
		return Result{}, err
	}

	e := &election{run: r, options: o}
	if err := e.awaitSessions(ctx, racks); err != nil {
		return Result{}, err
	}

	err = e.perform(ctx, racks)
	return r.result, err
}

// awaitSessions waits until the controller has noticed the loss of the brokers that do not respond. It cannot elect a
// leader for a partition that has one.
func (e *election) awaitSessions(ctx context.Context, racks []string) error {
	deadline := time.Now().Add(sessionTimeout)
	for s := e.snapshot; ; {
		var silent []int32
		for p := range health.Partitions(s) {
			if e.Selection.Selects(p) && s.Broker(p.Leader).Unresponsive {
				silent = append(silent, p.Leader)
			}
		}

		silent = sortedSet(silent)
		switch {
		case len(silent) == 0 && s == e.snapshot:
			return nil
		case len(silent) == 0:
			return e.inspect(ctx)
		case time.Now().After(deadline):
			return advice.Refusef("the controller still hears from %s, so these leaders stay, although they do not respond "+
				"here. If their clients cannot reach them either, stop them and run this command again; otherwise repair "+
				"the network, and use %s", textutil.Brokers(silent), e.switchoverStep(racks))
		}

		e.operator.Notify(AwaitingSessions{Brokers: silent})
		select {
		case <-ctx.Done():
		case <-time.After(sessionPoll):
		}

		var err error
		if s, err = e.client.Snapshot(ctx); err != nil {
			return err
		}
	}
}

func (e *election) switchoverStep(racks []string) advice.Step {
	return advice.Step{Kind: advice.Switchover, Targets: advice.Targets{Racks: racks, Topics: e.Selection}}
}

// supersedes reports whether this run replaces an interrupted command, so that the command need not be resumed. Any run
// replaces an election. A failover is only replaced by a failover that covers all of its topics.
func (e *election) supersedes(running *state.Command) bool {
	if len(running.Racks) == 0 {
		return true
	}
	covers := len(e.Selection) == 0 || len(running.Selection) > 0 && lo.Every(e.Selection, running.Selection)
	return e.isFailover() && covers
}

// planSite selects the topics that have lost their site, and plans their settings.
func (e *election) planSite(racks []string) error {
	s := e.snapshot
	e.site.Racks = racks
	e.site.brokers = s.BrokersWhere(func(b kafka.Broker) bool { return slices.Contains(racks, b.Rack) })
	if !slices.ContainsFunc(e.site.brokers, func(b int32) bool { return s.Broker(b).Alive }) {
		return advice.Refusef("no broker in %s is online; %s shows which are",
			textutil.JoinAnd(racks), advice.Step{Kind: advice.StatusDetails})
	}

	for i := range s.Topics {
		e.selectTopic(&s.Topics[i])
	}

	requested := func(topic string) bool { return e.Selection.HasTopic(topic) }
	switch {
	case slices.ContainsFunc(e.site.Topics, requested) || e.state.Running != nil:
	case slices.ContainsFunc(e.site.Stranded, requested):
		return advice.Refusef("%s has no replica of %s; %s shows the next steps",
			textutil.JoinAnd(racks), textutil.JoinFirst(e.site.Stranded), advice.Step{Kind: advice.Status})
	default:
		return advice.Refusef("%w: writes work, and brokers outside %s are online. "+
			"%s moves the leaders without losing a record", ErrNoSiteLost, textutil.JoinAnd(racks), e.switchoverStep(racks))
	}
	if len(e.site.Topics) == 0 { // the site has returned before an interrupted run got far
		return nil
	}

	var err error
	if e.site.Config, err = operate.PlanSiteLists(s, racks, e.site.Topics, len(e.Selection) == 0); err != nil {
		return err
	}

	moved := *s
	moved.Observers = s.Observers.With(e.site.Config)
	for _, topic := range e.site.Topics {
		if err := e.relax(&moved, moved.Topic(topic)); err != nil {
			return err
		}
	}
	return nil
}

// movesWith reports whether a failover of the selection includes a topic. The topics of the group and transaction
// coordinators are always included, because applications do not work without them.
func movesWith(selection operate.Selector, topic string) bool {
	return selection.HasTopic(topic) || topic == group.OffsetsTopic || topic == txn.StateTopic
}

func (e *election) selectTopic(t *kafka.Topic) {
	if !movesWith(e.Selection, t.Name) {
		return
	}

	partitions := health.PartitionsOf(e.snapshot, t)
	lost := func(p health.Partition) bool {
		outside := lo.Without(p.Replicas, e.site.brokers...)
		allOffline := len(outside) > 0 && lo.EveryBy(outside, p.IsOffline)
		failing := p.State() == health.Leaderless || p.State() == health.BelowMinISR
		refusesWrites := p.State() == health.Refused && slices.ContainsFunc(outside, p.IsOffline)
		return allOffline || failing || refusesWrites
	}

	onSite := func(p health.Partition) bool { return lo.Some(p.Replicas, e.site.brokers) }
	switch {
	case !slices.ContainsFunc(partitions, lost):
	case slices.ContainsFunc(partitions, onSite):
		e.site.Topics = append(e.site.Topics, t.Name)
	default:
		e.site.Stranded = append(e.site.Stranded, t.Name)
	}
}

// failback returns what a later switchover needs to undo this failover: the brokers whose full replicas become
// observers, and which topics to move back. A topic that had no full replica on these brokers does not move back,
// unless the operator named it.
func (e *election) failback() state.Failback {
	back := state.Failback{Topics: e.Selection}
	for _, topic := range e.site.Topics {
		var left []int32
		for _, p := range health.PartitionsOf(e.snapshot, e.snapshot.Topic(topic)) {
			left = lo.Union(left, lo.Reject(lo.Without(p.Replicas, e.site.brokers...), func(b int32, _ int) bool {
				return p.Lists(b)
			}))
		}

		back.Brokers = sortedSet(slices.Concat(back.Brokers, left))
		switch {
		case len(e.Selection) == 0 && len(left) == 0:
			back.IgnoredTopics = append(back.IgnoredTopics, topic)
		case len(e.Selection) > 0 && len(left) > 0:
			back.Topics = lo.Union(back.Topics, []string{topic})
		}
	}

	// The failover left some topics alone, and they may have no replica on these brokers. Name the moved topics
	// explicitly.
	if len(e.Selection) == 0 && len(e.site.Topics)+len(e.site.Stranded) < len(e.snapshot.Topics) {
		back.Topics = lo.Without(e.site.Topics, back.IgnoredTopics...)
		back.IgnoredTopics = nil
	}
	return back
}

// extendFailback merges this failover's failback with the failback of earlier failovers. If this failover returns to
// brokers that an earlier failover left, the earlier failback is dropped.
func (e *election) extendFailback(earlier state.Failback) state.Failback {
	back := e.failback()
	switch {
	case len(earlier.Brokers) == 0 || lo.Some(earlier.Brokers, e.site.brokers):
		return back
	case len(earlier.Topics) == 0 || len(back.Brokers) == 0:
		return earlier
	case len(back.Topics) > 0:
		back.Topics = lo.Union(earlier.Topics, back.Topics)
	}

	back.IgnoredTopics = lo.Without(back.IgnoredTopics, earlier.Topics...)
	back.Brokers = sortedSet(slices.Concat(earlier.Brokers, back.Brokers))
	return back
}

// relax plans to lower min.insync.replicas and to turn off observer.max.lag.ms, where they would stop a topic's writes
// with the surviving replicas. s must already have the observer lists that the failover will store.
func (e *election) relax(s *kafka.Snapshot, t *kafka.Topic) error {
	if !t.MinISR.Known {
		return errkind.Refused.Errorf("the min.insync.replicas of %s cannot be read: %s",
			t.Name, textutil.JoinFirst(s.Missing))
	}

	lowered := t.MinISR.Value
	unobserved := false
	for _, p := range health.PartitionsOf(s, t) {
		if left := e.joining(p); left > 0 && left < p.MinISR() {
			lowered = min(lowered, int32(left))
		}
		follows := func(broker int32) bool { return e.follows(p, broker) }
		unobserved = unobserved || p.LacksBoundedCopyAfter(health.Event{}, follows)
	}

	if lowered < t.MinISR.Value {
		e.site.MinISR = append(e.site.MinISR,
			state.MinISR{Topic: t.Name, Original: t.MinISR.Value, Inherited: !t.OwnMinISR, Lowered: lowered})
	}
	if !unobserved || s.Observers.Of(t.Name).MaxLag.Value == 0 {
		return nil
	}

	scope := t.Name
	if len(e.Selection) == 0 && !s.Observers.Sets(t.Name, kafka.SettingMaxLag) {
		scope = kafka.ClusterDefault
	}

	key := kafka.SettingMaxLag.Key(scope)
	if !lo.HasKey(e.site.Config, key) {
		e.site.Config[key] = lo.ToPtr("-1")
		e.site.MaxLag = append(e.site.MaxLag, newConfigOverride(s, key, e.site.Config[key]))
	}
	return nil
}

func (st site) moves(topic string) bool {
	_, found := slices.BinarySearch(st.Topics, topic)
	return found
}

func (st site) changesAnything() bool { return len(st.Config)+len(st.MinISR) > 0 }

// record adds the relaxed settings to the state. If a setting was relaxed before, the state keeps the original value
// from the first time.
func (st site) record(stored *state.State) {
	byTopic := lo.KeyBy(stored.MinISR, func(m state.MinISR) string { return m.Topic })
	for _, m := range st.MinISR {
		if earlier, found := byTopic[m.Topic]; found {
			earlier.Lowered = m.Lowered
			earlier.Original = max(earlier.Original, m.Lowered) // somebody may have raised it in between
			m = earlier
		}
		byTopic[m.Topic] = m
	}

	stored.MinISR = nil
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		stored.MinISR = append(stored.MinISR, byTopic[topic])
	}

	stored.MaxLag = lo.UniqBy(slices.Concat(stored.MaxLag, st.MaxLag),
		func(d state.ConfigOverride) string { return d.Key })
}

// lowerMinISR changes the topics, never the cluster default: on stock Kafka 4.0.1 to 4.1.2, that can keep nodes from
// starting.
func (st site) lowerMinISR(ctx context.Context, client *kafka.Client) error {
	values := map[string]kafka.Value[int32]{}
	for _, m := range st.MinISR {
		values[m.Topic] = kafka.Known(m.Lowered)
	}
	return operate.SetMinISR(ctx, client, values)
}
