package elect

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/cluster/txn"
)

// TransactionResult describes the transactions after a run.
type TransactionResult struct {
	// Ended lists the transactions whose markers the run has written.
	Ended []txn.Open `json:"endedTransactions,omitempty"`
	// Hanging lists the open transactions that no coordinator will end, and that the run could not end either.
	Hanging []txn.Transaction `json:"hangingTransactions,omitempty"`
	// Fenced and Unfenced list the transactional IDs whose last outcome is in doubt.
	Fenced   []string `json:"fencedProducers,omitempty"`
	Unfenced []string `json:"unfencedProducers,omitempty"`
	// Stuck lists the transactional IDs that are unusable; see [txn.Open.Stuck].
	Stuck []string `json:"stuckProducers,omitempty"`
	// Published lists the transactions that were not committed, but that a later commit has made visible.
	Published []txn.Published `json:"publishedTransactions,omitempty"`
	// Mistaken lists those that a running producer has committed before it was fenced; see [txn.Open.MayBeMistaken].
	Mistaken []txn.Published `json:"doubtfulTransactions,omitempty"`
}

type transactionState struct {
	producers txn.Producers
	// examined lists the open transactions of all rounds.
	examined []txn.Open
}

// search reads each partition from its leader, or else from its best log. That includes the partitions which are not
// selected, because the coordinators have to wait for those that have transactions.
func (plan *Plan) search(client *kafka.Client, s *kafka.Snapshot) txn.Search {
	sources, ends := map[kafka.PartitionID]int32{}, map[kafka.PartitionID]int64{}
	forks := map[kafka.PartitionID][]int64{}
	for _, end := range plan.note.OpenEnds() {
		ends[end.PartitionID] = end.Offset // the latest election is last
		if end.Fork != nil {
			forks[end.PartitionID] = append(forks[end.PartitionID], *end.Fork)
		}
	}
	others := lo.Reject(plan.unselected, func(e triage.Election, _ int) bool {
		return e.Leader == kafka.None || isCoordinators(e.Topic)
	})
	for _, e := range slices.Concat(plan.Elections, others) {
		sources[e.PartitionID], ends[e.PartitionID] = e.Leader, e.Logs[0].End.Value
	}
	for id, offsets := range forks {
		if id.Topic == txn.StateTopic { // another coordinator has since handed out the epochs in these records again
			ends[id] = min(ends[id], slices.Min(offsets))
		}
	}
	return txn.Search{
		Client:   client,
		Snapshot: s,
		Source: func(id kafka.PartitionID) int32 {
			if broker, found := sources[id]; found && s.LeaderOf(id) == kafka.None {
				return broker
			}
			return s.LeaderOf(id)
		},
		TruncationOffset: func(id kafka.PartitionID) (int64, bool) { return ends[id], lo.HasKey(ends, id) },
		Restored:         lo.Keyify(lo.Keys(forks)),
	}
}

// fenceSurvivors fences the producers that have a running coordinator, and a transaction in a partition that is about
// to be elected. They could otherwise commit before the transactions are ended.
func (r *run) fenceSurvivors(ctx context.Context, isDue func(topic string) bool) error {
	due := lo.Filter(r.waiting, func(e triage.Election, _ int) bool { return isDue(e.Topic) })
	if len(due) == 0 || !r.preview.mayEndTransactions {
		return nil
	}
	byID := lo.KeyBy(due, func(e triage.Election) kafka.PartitionID { return e.PartitionID })
	search := txn.Search{Client: r.client, Snapshot: r.now, Source: r.now.LeaderOf}
	search.TruncationOffset = func(id kafka.PartitionID) (int64, bool) { return 0, lo.HasKey(byID, id) }
	open := lo.Filter(r.preview.open, func(o txn.Open, _ int) bool { return lo.HasKey(byID, o.PartitionID) })

	// Their abort markers cannot be written before the election, so do not wait for them.
	return r.fence(ctx, txn.Producers{Pending: search.AskSurvivors(ctx, open).Affected}, 0)
}

func (r *run) fence(ctx context.Context, found txn.Producers, patience time.Duration) (err error) {
	all := &r.transactions.producers
	*all, err = txn.Fence(ctx, r.client, r.now, all.With(found), patience)
	stuck := lo.FilterMap(r.transactions.examined, func(o txn.Open, _ int) (string, bool) {
		return o.Stuck, o.Stuck != ""
	})
	r.result.Fenced = txn.IDs(all.Fenced)
	r.result.Stuck = lo.Uniq(lo.Without(stuck, r.result.Fenced...))
	r.result.Unfenced = lo.Without(txn.IDs(slices.Concat(all.Pending, all.Denied)), stuck...)
	return err
}

// repairTransactions ends the hanging transactions as their coordinators had decided, and then elects those.
func (r *run) repairTransactions(ctx context.Context) error {
	search := r.search(r.client, r.now)
	open, found, err := r.examine(ctx, search)
	if err != nil {
		return err
	}
	left, err := r.endHanging(ctx, search, open)
	if err != nil {
		return err
	}

	if r.mustWithholdCoordinators(left) {
		r.withheld[txn.StateTopic] = true
	}
	urgent := lo.Filter(found.Pending, func(p txn.Producer, _ int) bool {
		mayCommit := func(o txn.Open) bool { return o.ProducerID == p.ProducerID && o.MayBeMistaken() && !o.Hanging }
		return !r.withheld[p.Topic] && slices.ContainsFunc(open, mayCommit)
	})
	if err := r.electTransactionCoordinators(ctx, search, urgent); err != nil {
		return err
	}

	patience := txn.MarkerTimeout
	if len(r.waiting) > 0 { // some markers have to wait for the withheld partitions
		patience = 2 * time.Second
	}
	return r.fence(ctx, found, patience)
}

// mustWithholdCoordinators reports whether a producer's next commit could publish aborted records. That is so while an
// abort marker cannot be written. It is also so while a partition with transactions has no leader:
//
//  1. The coordinators are elected, and lose a producer's last transactions.
//  2. The partition's old leader returns. One of those transactions is open in its log.
//  3. The producer's next commit ends that transaction too.
func (r *run) mustWithholdCoordinators(hanging []txn.Open) bool {
	isLeaderless := func(id kafka.PartitionID) bool { return r.now.LeaderOf(id) == kafka.None }
	return slices.ContainsFunc(r.waiting, func(e triage.Election) bool { return e.Topic == txn.StateTopic }) &&
		(slices.ContainsFunc(hanging, txn.Open.MustAbort) || slices.ContainsFunc(r.preview.transactional, isLeaderless))
}

// examine returns the open transactions, and the producers whose next commit could be wrong.
func (r *run) examine(ctx context.Context, search txn.Search) (open []txn.Open, found txn.Producers, err error) {
	if !r.preview.mayEndTransactions {
		return nil, found, nil
	}
	if open, err = search.Find(ctx, search.MayHang()); err != nil {
		return nil, found, err
	}
	r.transactions.examined = append(r.transactions.examined, open...)
	found, err = search.FindProducers(ctx, open, nil)
	return open, txn.Producers{Pending: found.Pending}, err
}

// endHanging returns the hanging transactions that it could not end.
func (r *run) endHanging(ctx context.Context, search txn.Search, open []txn.Open) ([]txn.Open, error) {
	ended, err := txn.End(ctx, r.client, r.now, open)
	r.result.Ended = append(r.result.Ended, slices.DeleteFunc(ended.Transactions, txn.Open.IsEmpty)...)
	r.result.Hanging = nil
	if err != nil || ended.Left == 0 {
		return nil, err
	}

	hanging := lo.Filter(open, func(o txn.Open, _ int) bool { return o.Hanging && !o.IsEmpty() })
	stillOpen, err := search.List(ctx, txn.PartitionsOf(hanging))
	left := lo.Filter(hanging, func(o txn.Open, _ int) bool {
		return slices.ContainsFunc(stillOpen, func(now txn.Open) bool { return now.Is(o.Transaction) })
	})
	for _, o := range left {
		if r.now.LeaderOf(o.PartitionID) != kafka.None {
			r.result.Hanging = append(r.result.Hanging, o.Transaction)
		}
	}
	return left, err
}

// electTransactionCoordinators fences the urgent producers as early as it can. It gets a head start by lowering
// min.insync.replicas only once the coordinators have loaded. That needs an urgent producer on each of their brokers,
// whose abort marker makes the broker retry the completions that it could not record.
func (r *run) electTransactionCoordinators(ctx context.Context, search txn.Search, urgent []txn.Producer) error {
	isDue := func(topic string) bool { return topic == txn.StateTopic && !r.withheld[topic] }
	brokers := lo.Map(urgent, func(p txn.Producer, _ int) int32 { return search.Source(p.PartitionID) })
	lacksUrgent := func(e triage.Election) bool { return isDue(e.Topic) && !slices.Contains(brokers, e.Leader) }
	if slices.ContainsFunc(r.waiting, lacksUrgent) {
		if err := r.lower(ctx, isDue); err != nil {
			return err
		}
	}

	awaitLoaded, stop := search.Preempt(ctx, urgent)
	defer stop()
	if err := r.elect(ctx, func(id kafka.PartitionID) bool { return isDue(id.Topic) }); err != nil {
		return err
	}
	awaitLoaded()
	if err := r.lower(ctx, isDue); err != nil {
		return err
	}
	return r.awaitWrites(ctx, isDue)
}

// findPublished checks whether a commit has been faster than the run.
func (r *run) findPublished(ctx context.Context) (err error) {
	search := r.search(r.client, r.now)
	if !r.preview.mayEndTransactions || !search.IsComplete() {
		return nil
	}

	watched := r.preview.openAtInterruption
	for _, o := range r.preview.open {
		// A transaction that has vanished since the plan was ended by a running coordinator.
		truncatedAt, truncated := search.TruncationOffset(o.PartitionID)
		isExamined := slices.ContainsFunc(r.transactions.examined, func(e txn.Open) bool { return o.Is(e.Transaction) })
		if !isExamined && truncated && o.FirstOffset < truncatedAt {
			watched = append(watched, o.Transaction)
		}
	}
	for _, o := range r.transactions.examined {
		if o.MustAbort() || o.MayBeMistaken() {
			watched = append(watched, o.Transaction)
		}
	}
	watched = lo.UniqBy(watched, func(t txn.Transaction) string { return fmt.Sprint(t.PartitionID, "@", t.FirstOffset) })

	r.result.Published, r.result.Mistaken, err = search.Audit(ctx, watched)
	return err
}
