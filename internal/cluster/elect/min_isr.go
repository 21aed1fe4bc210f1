package elect

import (
	"context"
	"fmt"
	"slices"

	"github.com/samber/lo"

	"observer-patch/internal/cluster/group"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/cluster/operate"
	"observer-patch/internal/cluster/triage"
	"observer-patch/internal/cluster/txn"
)

// KeptMinISR is a topic that needs a lower min.insync.replicas to accept writes, but does not get it.
type KeptMinISR struct {
	Topic  string `json:"topic"`
	Reason string `json:"reason"`
}

// lowerMinISR finds the topics that need a lower min.insync.replicas. That includes partitions which a promoted
// observer already leads, because the full replicas have failed one after the other.
func (plan *Plan) lowerMinISR(selection operate.Selector) {
	elected := lo.KeyBy(plan.Elections, func(e triage.Election) kafka.PartitionID { return e.PartitionID })
	lowering := operate.Lowering{}
	plan.tooFew = map[string]bool{}
	wouldStrand := map[string]string{}
	for p := range health.Partitions(plan.s) {
		isObserver := func(id int32) bool { return p.Lists(id) || slices.Contains(plan.note.Unlisted, id) }
		hasOnlyObservers := p.State() == health.BelowMinISR && lo.EveryBy(p.ISR, isObserver)
		switch {
		case lo.HasKey(elected, p.PartitionID()) || hasOnlyObservers && selection.Selects(p):
			plan.stranded = append(plan.stranded, p.PartitionID())
			if running := len(p.Replicas) - lo.CountBy(p.Replicas, p.IsOffline); running < p.MinISR() {
				lowering.Add(p.Topic, running)
				plan.tooFew[p.Topic.Name] = true
			}
			// A new coordinator completes the decided transactions at once, while it is alone in the ISR. If it cannot
			// record that, their producers are stuck until it sends another marker.
			if p.Topic.Name == txn.StateTopic && !p.HasLeader() && p.MinISR() > 1 {
				lowering.Add(p.Topic, 1)
			}
		case len(elected) > 0 && p.Topic.Name == group.OffsetsTopic && p.State() == health.BelowMinISR:
			// A rewind is a write, and no topic is elected before its groups are rewound.
			plan.stranded = append(plan.stranded, p.PartitionID())
			lowering.Add(p.Topic, len(p.ISR))
			plan.tooFew[p.Topic.Name] = true
		case needsELR(p):
			wouldStrand[p.Topic.Name] = fmt.Sprintf("%s would then stay without a leader when its brokers return; "+
				"elect it too, or start them", p.Name())
		}
	}
	plan.MinISR = lowering.Sorted()
	plan.keepMinISR(wouldStrand)
}

// needsELR reports whether lowering the topic's setting would strand a partition. That clears the eligible leader
// replicas of the whole topic, so that its intact brokers are not elected when they return.
func needsELR(p health.Partition) bool { return !p.HasLeader() && len(p.ELR)+len(p.LastLeader) > 0 }

// Validate asks the cluster whether it would accept the lower settings, and leaves out those that it rejects, for
// example because of an AlterConfigPolicy.
func (plan *Plan) Validate(ctx context.Context, client *kafka.Client) error {
	rejected, err := client.ValidateConfigs(ctx, operate.LoweringChanges(plan.MinISR)...)
	plan.keepMinISR(rejected)
	return err
}

// keepMinISR moves topics from MinISR to Kept. reasons is keyed by topic.
func (plan *Plan) keepMinISR(reasons map[string]string) {
	plan.MinISR = slices.DeleteFunc(plan.MinISR, func(m operate.MinISR) bool {
		reason, isKept := reasons[m.Topic]
		if isKept && plan.tooFew[m.Topic] {
			plan.Kept = append(plan.Kept, KeptMinISR{Topic: m.Topic, Reason: reason})
		}
		return isKept
	})
}

// expectWrites returns the stranded partitions that have enough running replicas for their new setting.
func (plan *Plan) expectWrites() []kafka.PartitionID {
	kept := lo.KeyBy(plan.Kept, func(k KeptMinISR) string { return k.Topic })
	return lo.Filter(plan.stranded, func(id kafka.PartitionID, _ int) bool {
		p, _ := health.Find(plan.s, id)
		return !lo.HasKey(kept, id.Topic) || len(p.Replicas)-lo.CountBy(p.Replicas, p.IsOffline) >= p.MinISR()
	})
}
