package elect

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/textutil"
)

// previewTimeout limits the reading of the group coordinators' logs for a plan, because writes are failing meanwhile.
const previewTimeout = 5 * time.Second

// shareStateTopic stores the positions of share groups (KIP-932).
const shareStateTopic = "__share_group_state"

// preview is what a plan knows about the applications.
type preview struct {
	groups []group.Group
	// groupsErr is why the groups are unknown.
	groupsErr error
	// unverified is as in [GroupResult].
	unverified []string

	// transactional lists the partitions in which a transactional producer is known.
	transactional []kafka.PartitionID
	// open lists the open transactions that the elections may affect. openAtInterruption lists those that were open when
	// an unfinished run elected their partitions, or when an old leader of an unsearched partition failed.
	open               []txn.Open
	openAtInterruption []txn.Transaction
	// mayEndTransactions is set if the run examines the transactional producers. Without an open transaction, that is
	// optional, and depends on the permissions.
	mayEndTransactions bool
}

// Examine reads the groups and the open transactions. It changes nothing.
func (plan *Plan) Examine(ctx context.Context, client *kafka.Client) error {
	if missing, err := client.MissingPermissions(ctx, plan.needs()); err != nil || len(missing) > 0 {
		return err // the runner reports them
	}
	search := plan.search(client, plan.s)
	if len(plan.note.Ends) > 0 && !plan.note.IsFinished(plan.s) {
		briefly, cancel := context.WithTimeout(ctx, previewTimeout)
		defer cancel()
		repair := plan.repair(client, plan.s, &plan.preview.unverified)
		// This only finds the missing commits. Writing them would make a group read a quiet partition's whole history.
		repair.Start = func(kafka.PartitionID) int64 { return 0 }
		plan.preview.groups, plan.preview.groupsErr = repair.Preview(briefly, search, plan.SkipGroups)
	}
	if plan.s.Topic(txn.StateTopic) == nil || len(plan.note.Ends) == 0 || plan.wasFinished && len(plan.Elections) == 0 {
		return nil
	}
	return plan.examineTransactions(ctx, search)
}

// Groups returns what a run would do to the groups, unless they commit again before it.
func (plan *Plan) Groups() GroupResult {
	rewinds := lo.Reject(group.Rewinds(plan.preview.groups), func(r group.Rewind, _ int) bool {
		return r.From == group.NoCommit
	})
	return GroupResult{Rewinds: rewinds, Unverified: plan.preview.unverified}
}

func (plan *Plan) examineTransactions(ctx context.Context, search txn.Search) error {
	producers, err := search.List(ctx, search.MayHang())
	if err != nil {
		return err
	}
	plan.preview.transactional = txn.PartitionsOf(producers)
	transactional := lo.Keyify(plan.preview.transactional)
	for _, end := range slices.Concat(plan.note.OpenEnds(), plan.note.Unsearched) {
		if !plan.wasFinished && plan.s.LeaderOf(end.PartitionID) != kafka.None && lo.HasKey(transactional, end.PartitionID) {
			open, err := search.OpenAtEndOf(ctx, end.PartitionID, end.Epoch)
			if err != nil {
				return err
			}
			plan.preview.openAtInterruption = append(plan.preview.openAtInterruption, open...)
		}
	}

	plan.preview.open = slices.DeleteFunc(producers, txn.Open.IsEmpty)
	missing, err := search.Client.MissingPermissions(ctx, kafka.ToEndTransactions(plan.s))
	plan.preview.mayEndTransactions = len(missing) == 0
	return err
}

// applicationRisks returns what the order of the elections cannot prevent.
func (plan *Plan) applicationRisks() (risks []string) {
	add := func(format string, names []string) {
		if len(names) > 0 {
			risks = append(risks, fmt.Sprintf(format, textutil.Sanitize(textutil.JoinFirst(lo.Uniq(names)))))
		}
	}
	groupsWhere := func(match func(g group.Group) bool) []string {
		return group.Names(lo.Filter(plan.preview.groups, func(g group.Group, _ int) bool { return match(g) }))
	}
	search, ends := plan.search(nil, plan.s), operate.GroupEnds(plan.note.OpenEnds())
	partitionsWhere := func(match func(p health.Partition) bool) (names []string) {
		for p := range health.Partitions(plan.s) {
			if match(p) {
				names = append(names, p.Name())
			}
		}
		return names
	}

	add("These groups cannot be repaired until their members have left, so stop their consumers: %s. Killed ones leave "+
		"after session.timeout.ms, which is 45 s by default. No topic that they read is elected before that.",
		groupsWhere(func(g group.Group) bool { return len(g.Reads) > 0 && !plan.isRepaired(g, ends) }))
	add("These groups are neither awaited nor rewound, and can skip new records: %s.", plan.SkipGroups)
	add("These groups have read records that differ from the elected logs. They will skip records unless you reset "+
		"them: %s.", plan.preview.unverified)
	if plan.preview.groupsErr != nil {
		risks = append(risks, fmt.Sprintf("The groups could not be listed in advance: %s. Stop the consumers that call "+
			"assign(), or they can skip new records.", kafka.Reason(plan.preview.groupsErr, "READ on "+group.OffsetsTopic)))
	}
	if len(plan.Elections) == 0 {
		return risks
	}

	add("These groups have no members, because their consumers call assign(). Stop those first, or they can skip new "+
		"records: %s.", groupsWhere(func(g group.Group) bool { return !g.Subscribed && len(g.Affected) > 0 }))
	if slices.ContainsFunc(plan.Elections, func(e triage.Election) bool { return e.Topic == group.OffsetsTopic }) {
		isFirst := func(c group.Change) bool { return !c.From.Known }
		risks = append(risks, "A group that has lost its only commit of a partition starts there at auto.offset.reset, "+
			"which by default skips all existing records.")
		add("These groups lack such a commit: %s.", groupsWhere(func(g group.Group) bool {
			return g.Subscribed && (!g.HasCommits || slices.ContainsFunc(g.Changes, isFirst))
		}))
	}
	if plan.s.Topic(shareStateTopic) != nil {
		risks = append(risks, "Share groups are not rewound, and can skip new records.")
	}
	add("The groups and transactions of %s cannot be checked, because those partitions will not accept writes. Such "+
		"groups can skip records, and aborted records can become visible.", partitionsWhere(func(p health.Partition) bool {
		isKept := func(k KeptMinISR) bool { return k.Topic == p.Topic.Name }
		return isCoordinators(p.Topic.Name) &&
			(slices.ContainsFunc(plan.Kept, isKept) || search.Source(p.PartitionID()) == kafka.None)
	}))
	add("Kafka may elect %s before the groups and transactions are repaired, because it allows unclean elections there.",
		partitionsWhere(func(p health.Partition) bool {
			return p.Topic.UncleanElection && !p.HasLeader() && search.Source(p.PartitionID()) != kafka.None
		}))

	if plan.elects(txn.StateTopic) {
		elected := lo.KeyBy(plan.Elections, func(e triage.Election) kafka.PartitionID { return e.PartitionID })
		add("The offline replicas of %s can return with open transactions. Aborted records can become visible there, "+
			"unless their producers stay stopped until the brokers are back and this command has run again.",
			partitionsWhere(func(p health.Partition) bool {
				id := p.PartitionID()
				return !isCoordinators(id.Topic) && plan.s.LeaderOf(id) == kafka.None && !lo.HasKey(elected, id)
			}))
	}

	open := lo.Map(plan.preview.open, func(o txn.Open, _ int) string { return o.String() })
	add("Transactions are open in %s. Each is ended as its coordinator has decided, and aborted if that is unknown. One "+
		"that was committed stays incomplete if the elected logs lack a part of it. Stop their producers first, or one may "+
		"commit before it is fenced. A producer whose latest epochs are lost may need another transactional.id.", open)
	if len(open) > 0 {
		add("The coordinators of %s are running, so they can commit before that. Aborted records then become visible if "+
			"their marker is lost.", partitionsWhere(func(p health.Partition) bool {
			return p.Topic.Name == txn.StateTopic && p.HasLeader()
		}))
	}
	return risks
}
