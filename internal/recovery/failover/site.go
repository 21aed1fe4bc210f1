package failover

import (
	"context"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/safety"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/errkind"
	"observer-patch/internal/recovery"
	"observer-patch/internal/recovery/rescue"
	"observer-patch/internal/recovery/state"
	"observer-patch/internal/recovery/store"
	"observer-patch/internal/textutil"
)

// sessionTimeout is how long a failover waits for the controller to fence a broker that does not respond. By default,
// fencing takes 9 s (broker.session.timeout.ms), or 18 s with ZooKeeper.
const sessionTimeout = 30 * time.Second

// Site describes the target site of a failover, and the settings that the failover changes.
type Site struct {
	// Racks become the active site. All brokers outside them become observers.
	Racks []string
	// Topics lists the topics that fail over, sorted.
	Topics []string
	// Stranded are the topics that have lost a leader, and have no replica in the racks.
	Stranded []string
	// MinISR lists the topics that are left with fewer replicas than their min.insync.replicas.
	MinISR []operate.MinISR
	// MaxLag lists the observer.max.lag.ms settings that the failover turns off. They would stop writes, because the
	// brokers of the lost site become the observers, and are offline.
	MaxLag []state.ConfigOverride

	// brokers lists the IDs of the brokers in Racks.
	brokers []int32
	// Config sets the new observer lists, and turns off observer.max.lag.ms where necessary.
	Config kafka.ConfigUpdates
}

// awaitSessions waits until the controller has fenced the leaders that do not respond, because an unclean election is
// possible only for a partition without a leader. It returns the snapshot to plan with.
func awaitSessions(
	ctx context.Context, client *kafka.Client, first *kafka.Snapshot, racks []string, selection operate.Selector,
	operator recovery.Operator,
) (*kafka.Snapshot, error) {
	deadline := time.Now().Add(sessionTimeout)
	s := first
	err := safety.Await(ctx, func() (_ string, err error) {
		var silent []int32
		for p := range health.Partitions(s) {
			if selection.Selects(p) && s.Broker(p.Leader).Unresponsive {
				silent = append(silent, p.Leader)
			}
		}

		silent = sortedSet(silent)
		switch {
		case len(silent) == 0:
			return "", nil
		case time.Now().After(deadline):
			return "", advice.Refusef("this host cannot reach %s, but the controller can, so the leaders cannot be "+
				"replaced. If clients cannot reach them either, stop them and run this command again; "+
				"otherwise repair the network, and use %s", textutil.Brokers(silent), switchoverStep(racks, selection))
		}

		operator.Notify(AwaitingSessions{Brokers: silent})
		s, err = client.Snapshot(ctx)
		return "the controller to fence the brokers that do not respond", err
	})
	if err != nil || s == first {
		return s, err
	}
	return client.Inspect(ctx)
}

// awaitShrunkISRs waits while a ZooKeeper controller removes the lost brokers from the ISRs of leaderless partitions.
// Each removal raises the leader epoch, which an election would mistake for a new leader. The last member of an ISR is
// never removed. It returns the snapshot to plan with, after sessionTimeout at the latest.
func awaitShrunkISRs(
	ctx context.Context, client *kafka.Client, first *kafka.Snapshot, operator recovery.Operator,
) (*kafka.Snapshot, error) {
	deadline := time.Now().Add(sessionTimeout)
	s := first
	err := safety.Await(ctx, func() (_ string, err error) {
		shrinking := 0
		for _, p := range s.Partitions() {
			if s.Observers.ZooKeeper && p.Leader == kafka.None && len(p.ISR) > 1 {
				shrinking++
			}
		}
		if shrinking == 0 || time.Now().After(deadline) {
			return "", nil
		}

		operator.Notify(recovery.AwaitingISRs{Partitions: shrinking})
		s, err = client.Snapshot(ctx)
		return "the controller to shrink the ISRs", err
	})
	if err != nil || s == first {
		return s, err
	}
	return client.Inspect(ctx)
}

func switchoverStep(racks, topics []string) advice.Step {
	return advice.Step{Kind: advice.Switchover, Targets: advice.Targets{Racks: racks, Topics: topics}}
}

// supersedes reports whether this run replaces an interrupted command, so that the command need not be resumed. This
// run must select everything that the command selected. If the command was a failover, this run must also be a
// failover.
func (plan *plan) supersedes(running *state.Command) bool {
	selection := plan.options.Selection
	covers := len(selection) == 0 || len(running.Selection) > 0 && lo.Every(selection, running.Selection)
	return covers && (plan.isFailover() || len(running.Racks) == 0)
}

// planSite selects the topics that have lost their site, and plans their settings.
func (pl *planner) planSite(racks []string) error {
	s := pl.before
	pl.site.Racks = racks
	pl.site.brokers = s.BrokersWhere(func(b kafka.Broker) bool { return slices.Contains(racks, b.Rack) })
	if !slices.ContainsFunc(pl.site.brokers, func(b int32) bool { return s.Broker(b).Alive }) {
		return advice.Refusef("no broker in %s is online; %s lists the online brokers",
			textutil.JoinAnd(racks), advice.Step{Kind: advice.StatusDetails})
	}

	for i := range s.Topics {
		pl.selectTopic(&s.Topics[i])
	}

	switch {
	case slices.ContainsFunc(pl.site.Topics, pl.Selection.HasTopic) || pl.State.Running != nil:
	case slices.ContainsFunc(pl.site.Stranded, pl.Selection.HasTopic):
		return advice.Refusef("%s has no replica of %s; %s shows the next steps",
			textutil.JoinAnd(racks), textutil.JoinFirst(pl.site.Stranded), advice.Step{Kind: advice.Status})
	case len(pl.site.brokers) == len(s.Brokers):
		return errkind.Refused.Errorf("%w: every broker is in %s. List only the racks that have survived",
			ErrNoSiteLost, textutil.JoinAnd(racks))
	default:
		return advice.Refusef("%w: writes work, and brokers outside %s are online. "+
			"%s moves the leaders without losing a record", ErrNoSiteLost, textutil.JoinAnd(racks),
			switchoverStep(racks, pl.Selection))
	}
	if len(pl.site.Topics) == 0 { // the lost site came back while an earlier run was interrupted
		return nil
	}

	exposed := lo.FilterMap(rescue.ExposedByFailover(s, racks), func(id kafka.PartitionID, _ int) (string, bool) {
		return id.String(), pl.site.moves(id.Topic)
	})
	if len(exposed) > 0 && pl.State.Running == nil {
		return advice.Refusef("the observers of %s have records that the running leaders lack, and would truncate them. "+
			"Stop those leaders and run the command again, or follow %s",
			textutil.JoinFirst(exposed), advice.Step{Kind: advice.Status})
	}

	var err error
	if pl.site.Config, err = planSiteLists(s, racks, pl.site.Topics, len(pl.Selection) == 0); err != nil {
		return err
	}

	moved := *s
	moved.Observers = s.Observers.With(pl.site.Config)
	for _, topic := range pl.site.Topics {
		if err := pl.relax(&moved, moved.Topic(topic)); err != nil {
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

func (pl *planner) selectTopic(t *kafka.Topic) {
	if !movesWith(pl.Selection, t.Name) {
		return
	}

	partitions := health.PartitionsOf(pl.before, t)
	lost := func(p health.Partition) bool {
		outside := lo.Without(p.Replicas, pl.site.brokers...)
		allOffline := len(outside) > 0 && lo.EveryBy(outside, p.IsOffline)
		failing := p.State() == health.Leaderless || p.State() == health.BelowMinISR
		refusesWrites := p.State() == health.Refused && slices.ContainsFunc(outside, p.IsOffline)
		return allOffline || failing || refusesWrites
	}

	onSite := func(p health.Partition) bool { return lo.Some(p.Replicas, pl.site.brokers) }
	switch {
	case !slices.ContainsFunc(partitions, lost):
	case slices.ContainsFunc(partitions, onSite):
		pl.site.Topics = append(pl.site.Topics, t.Name)
	default:
		pl.site.Stranded = append(pl.site.Stranded, t.Name)
	}
}

// relax plans to lower min.insync.replicas and to turn off observer.max.lag.ms, where they would stop a topic's writes
// with the surviving replicas. The snapshot must already contain the observer lists that the failover will store.
func (pl *planner) relax(s *kafka.Snapshot, t *kafka.Topic) error {
	if !t.HasConfig() {
		return errkind.Refused.Errorf("the min.insync.replicas of %s cannot be read: %s",
			t.Name, textutil.JoinFirst(s.Missing))
	}

	lowered := operate.Lowering{}
	unobserved := false
	for _, p := range health.PartitionsOf(s, t) {
		if left := recovery.ExpectedISR(s, p); left > 0 && left < p.MinISR() {
			lowered.Add(t, left)
		}
		fetches := func(broker int32) bool { return recovery.Follows(s, p, broker) }
		unobserved = unobserved || p.MaxLagUnmetAfter(health.Event{}, fetches)
	}

	pl.site.MinISR = append(pl.site.MinISR, lowered.Sorted()...)
	if !unobserved || s.Observers.Of(t.Name).MaxLag.Value == 0 {
		return nil
	}

	scope := t.Name
	if len(pl.Selection) == 0 && !s.Observers.Sets(t.Name, kafka.SettingMaxLag) {
		scope = kafka.ClusterDefault
	}

	key := kafka.SettingMaxLag.Key(scope)
	if !lo.HasKey(pl.site.Config, key) {
		pl.site.Config[key] = new("-1")
		pl.site.MaxLag = append(pl.site.MaxLag, store.NewConfigOverride(s, key, pl.site.Config[key]))
	}
	return nil
}

func (st Site) moves(topic string) bool {
	_, found := slices.BinarySearch(st.Topics, topic)
	return found
}

func (st Site) changesAnything() bool { return len(st.Config)+len(st.MinISR) > 0 }

// loweringFor returns the lower min.insync.replicas that a repair needs for a moment, in order to write to the given
// partitions. It omits the topics that move to the site or still need an election, because [elect] lowers those.
func (plan *plan) loweringFor(s *kafka.Snapshot, ids []kafka.PartitionID) []operate.MinISR {
	waiting := lo.FilterMap(plan.possible, func(e triage.Election, _ int) (string, bool) {
		return e.Topic, s.LeaderOf(e.PartitionID) == kafka.None
	})
	lowered := operate.Lowering{}
	for _, id := range ids {
		isExempt := plan.site.moves(id.Topic) || slices.Contains(waiting, id.Topic)
		if p, exists := health.Find(s, id); exists && p.State() == health.BelowMinISR && !isExempt {
			lowered.Add(p.Topic, len(p.ISR))
		}
	}
	return lowered.Sorted()
}
