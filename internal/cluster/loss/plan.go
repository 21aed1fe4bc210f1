// Package loss gives up the records that leaders have lost, on the minimal profile. The replicas that have stopped to
// keep those records then delete them, and follow their leaders again.
package loss

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"

	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/txn"
	"observer-patch/internal/errkind"
	"observer-patch/internal/textutil"

	"github.com/samber/lo"
)

// Replica is a stopped replica.
type Replica struct {
	kafka.PartitionID
	Broker int32 `json:"broker"`
	// The embedded range holds the offsets that the replica deletes. It is empty if the leader has all of its records.
	kafka.OffsetRange
	// MayStartOver is set if the replica may also copy its earlier records from the leader again.
	MayStartOver bool `json:"mayStartOver,omitempty"`
	// Directory is the partition's directory on the broker's host.
	Directory string `json:"directory,omitempty"`
	// Problem is why the replica stays stopped. It is empty if it does not.
	Problem string `json:"problem,omitempty"`

	approval kafka.TruncationApproval
	// fork is the first offset that the leader has lost. It is below From if retention has since deleted it here.
	fork int64
	// lastEpoch is the leader epoch of its last record.
	lastEpoch int32
}

func (r Replica) isAhead() bool { return r.fork < r.Until }

// Plan is what one run of 'observerctl accept-loss' does.
type Plan struct {
	// Replicas will follow their leaders. Blocked lists the selected replicas that cannot.
	Replicas, Blocked []Replica
	// Unchecked lists the partitions that must accept writes first, because groups or transactions depend on them.
	Unchecked []kafka.PartitionID
	// Rewinds is a preview, because the groups can commit until the plan runs.
	Rewinds []group.Rewind
	// Hanging lists the transactions whose markers are lost, and that the run ends.
	Hanging   []txn.Open
	Overruled Overruled
	// SkipGroups are not rewound. The caller sets it before [Plan.ReadDetails].
	SkipGroups []string

	s                *kafka.Snapshot
	endsTransactions bool
	// running lists the groups whose members have to leave.
	running []string
	// lostCommits lists each group and partition with a lost commit, including those that an earlier run has noted.
	// onlyCommits omits the ones that are known to have another commit.
	lostCommits, onlyCommits []group.Key
}

// NewPlan plans to give up the lost records of the selected partitions. The snapshot must come from
// [kafka.Client.Inspect]. It returns an [errkind.Refused] error if none of the stopped replicas can follow a leader, or
// if the groups and transactions could not be repaired.
func NewPlan(s *kafka.Snapshot, selection operate.Selector) (*Plan, error) {
	noted, noteErr := operate.LoadLostCommits(s)
	plan := &Plan{s: s, lostCommits: noted}
	if err := cmp.Or(selection.Validate(s), operate.CheckTopics(s, nil), noteErr); err != nil {
		return plan, err
	}

	var omittedCoordinators []string
	for p := range health.Partitions(s) {
		for _, broker := range slices.Sorted(slices.Values(p.Replicas)) {
			switch {
			case !p.KeepsLostRecords(broker):
			case selection.Selects(p):
				plan.add(p, broker)
			case p.Topic.Name == group.OffsetsTopic: // a later restore would bring back commits that were not rewound
				omittedCoordinators = append(omittedCoordinators, p.Name())
			}
		}
	}

	switch {
	case len(plan.Replicas) == 0 && len(plan.Blocked) > 0:
		first := plan.Blocked[0]
		return plan, advice.Refusef("the replica of %s on broker %d cannot follow a leader: %s; %s shows the next steps",
			first.PartitionID, first.Broker, first.Problem, advice.Step{Kind: advice.Status})
	case plan.Deletes() && len(omittedCoordinators) > 0:
		return plan, errkind.Refused.Errorf("groups cannot be rewound while %s has stopped replicas; add %s to the "+
			"arguments, or restore its records first", textutil.JoinFirst(slices.Compact(omittedCoordinators)),
			group.OffsetsTopic)
	}
	plan.Unchecked = lo.Without(plan.unchecked(s), partitionsOf(plan.Replicas)...)
	if len(plan.Unchecked) > 0 {
		return plan, advice.Refusef(uncheckedText, formatPartitions(plan.Unchecked), advice.Step{Kind: advice.Status})
	}
	return plan, nil
}

const uncheckedText = "groups and transactions cannot be repaired while writes to %s fail. Restore those writes " +
	"first; %s shows the next steps"

// unchecked returns the partitions of the group coordinators that reject writes, and those without a leader that are
// needed to find the hanging transactions.
func (plan *Plan) unchecked(s *kafka.Snapshot) (ids []kafka.PartitionID) {
	if !plan.repairsGroups() {
		return nil
	}
	mayHangAnywhere := plan.search(nil, s).CoordinatorsLostRecords()
	for p := range health.Partitions(s) {
		if p.Topic.Name == group.OffsetsTopic && p.State() != health.Writable ||
			!p.HasLeader() && (p.Topic.Name == txn.StateTopic || mayHangAnywhere) {
			ids = append(ids, p.PartitionID())
		}
	}
	return ids
}

func formatPartitions(ids []kafka.PartitionID) string {
	return textutil.JoinFirst(lo.Map(ids, func(id kafka.PartitionID, _ int) string { return id.String() }))
}

func (plan *Plan) add(p health.Partition, broker int32) {
	log := p.Log(broker)
	r := Replica{
		PartitionID: p.PartitionID(),
		Broker:      broker,
		lastEpoch:   log.LastEpoch.Value,
		approval: kafka.TruncationApproval{
			Broker: broker, TopicID: p.Topic.ID, Partition: p.ID, LeaderEpoch: p.LeaderEpoch,
		},
	}

	compacts := plan.s.RetentionOf(p.Topic, broker).Value.Compacts
	_, leaderStartsLate := plan.s.States[p.Leader].LostStart[r.PartitionID]
	switch leader := p.Log(p.Leader); {
	case !p.HasLeader():
		r.Problem = "the partition has no leader"
	case !plan.s.Broker(broker).Guarded.Known:
		r.Problem = "the broker needs newer jars"
	case p.Topic.ID == [16]byte{}:
		r.Problem = "the topic has no ID, which needs inter.broker.protocol.version 2.8"
	case compacts && leaderStartsLate:
		r.Problem = "it would copy the log again, but the leader has also lost its oldest records"
	case !log.LastEpoch.Known || !leader.LastEpoch.Known:
		r.Problem = fmt.Sprintf("the logs cannot be compared (%s)", cmp.Or(log.Problem, leader.Problem))
	}
	if r.Problem != "" {
		plan.Blocked = append(plan.Blocked, r)
		return
	}

	r.fork, r.Until = log.Common.Value, log.End.Value
	r.From = min(max(r.fork, log.Start.Value), r.Until)
	r.MayStartOver = r.From < r.Until && compacts
	plan.Replicas = append(plan.Replicas, r)
}

// Deletes reports whether a replica has records that its leader lacks.
func (plan *Plan) Deletes() bool { return slices.ContainsFunc(plan.Replicas, Replica.isAhead) }

func (plan *Plan) repairsGroups() bool { return plan.Deletes() || len(plan.lostCommits) > 0 }

// offlineReplicas returns the brokers with an offline replica of the plan's partitions.
func (plan *Plan) offlineReplicas() (brokers []int32) {
	for _, id := range partitionsOf(plan.Replicas) {
		p, _ := health.Find(plan.s, id)
		brokers = lo.Union(brokers, lo.Filter(p.Replicas, func(id int32, _ int) bool { return p.IsOffline(id) }))
	}
	slices.Sort(brokers)
	return brokers
}

// IsEmpty reports whether no selected replica is stopped, and no earlier run has left its decisions behind.
func (plan *Plan) IsEmpty() bool { return len(plan.Replicas) == 0 && !IsUnfinished(plan.s) }

// IsUnfinished reports whether a run has stored decisions, and has not removed them yet.
func IsUnfinished(s *kafka.Snapshot) bool {
	return len(s.Observers.NoteConfigs(kafka.AcceptedNote))+len(s.Observers.NoteConfigs(operate.LostCommitsNote)) > 0
}

// ReadDetails fills in the directories, and the previews. It omits what the principal may not read, because the
// runner reports missing permissions.
func (plan *Plan) ReadDetails(ctx context.Context, client *kafka.Client) error {
	disks := client.Disks(ctx, plan.s)
	for i, r := range plan.Replicas {
		if dir, found := disks[r.Broker].Dirs[r.PartitionID]; found {
			plan.Replicas[i].Directory = path.Join(dir, r.String())
		}
	}
	plan.previewTransactions(ctx, client)
	if !plan.repairsGroups() {
		return nil
	}

	return plan.previewGroups(ctx, client)
}

func (plan *Plan) ends() operate.LogEnds {
	ends := operate.LogEnds{}
	for _, r := range plan.Replicas {
		if r.isAhead() {
			ends[r.PartitionID] = append(ends[r.PartitionID], operate.LogEnd{Offset: r.fork, Epoch: r.lastEpoch})
		}
	}
	return ends
}
