package status

import (
	"observer-patch/internal/cluster/advice"
	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/textutil"
)

// Observers are promoted when an ISR is smaller than min.insync.replicas. Kafka can lower that setting unnoticed:
//
//  1. The brokers' files set it to 2, and the controllers' files do not mention it.
//  2. The operator finalizes an upgrade, which enables eligible leader replicas (KIP-966).
//  3. The controller stores its own value of 1 as the cluster default, unless there is one already. It also deletes the
//     dynamic values of individual brokers.
//  4. The cluster default overrides the brokers' files.

// checkMinISRNotStored warns before step 2.
func checkMinISRNotStored(f *Facts) *Finding {
	brokers, value := f.brokersWithMinISR(func(b kafka.BrokerState) int32 { return b.MinISR.Value })
	if !f.Snapshot.CanEnableELR || len(brokers) == 0 {
		return nil
	}

	finding := &Finding{Nodes: brokers, Advice: storeMinISRSteps(f, brokers[0], value)}
	return finding.Explain("min.insync.replicas=%d is not the stored cluster default. Store it before you finalize an "+
		"upgrade or enable eligible leader replicas, or Kafka may replace it with a lower value.", value)
}

// checkMinISROverridden finds the result of step 4. An operator who has lowered the default on purpose causes the same
// state, so the finding says how to confirm that. A failover never changes the default, but only single topics.
func checkMinISROverridden(f *Facts) *Finding {
	brokers, value := f.brokersWithMinISR(func(b kafka.BrokerState) int32 {
		if b.StoredMinISR == 0 {
			return 0
		}
		return b.StaticMinISR
	})
	topics := f.topicsWhere(func(p health.Partition) bool {
		return inheritsLowerMinISR(p, value) && !f.exempt(p)
	})
	if len(topics) == 0 {
		return nil
	}

	finding := &Finding{
		Nodes:   brokers,
		Topics:  topics,
		Summary: "a cluster default lowers min.insync.replicas",
		Advice:  storeMinISRSteps(f, brokers[0], value),
	}
	return finding.Explain("The stored cluster default min.insync.replicas=%d overrides the value of %d in the brokers' "+
		"files. Writes to %s can have fewer copies, and observers are promoted later or never. Kafka stores such a default "+
		"when an upgrade is finalized. If it is intended, also set it in the brokers' files, or on these topics.",
		f.Snapshot.States[brokers[0]].StoredMinISR, value, textutil.JoinFirst(topics))
}

// brokersWithMinISR returns the brokers on which the selected value exceeds both 1 and the cluster default. It also
// returns the highest such value, or 0.
func (f *Facts) brokersWithMinISR(valueOf func(kafka.BrokerState) int32) (brokers []int32, highest int32) {
	for id, state := range f.Snapshot.States {
		if value := valueOf(state); value > max(1, state.StoredMinISR) {
			brokers = insert(brokers, id)
			highest = max(highest, value)
		}
	}
	return brokers, highest
}

func inheritsLowerMinISR(p health.Partition, value int32) bool {
	return p.Topic.HasConfig() && !p.Topic.OwnMinISR && p.Topic.MinISR.Value < value
}

// storeMinISRSteps returns the step that stores the default. It returns nothing while the higher value could stop
// writes, and during a recovery, which has planned with the present value.
func storeMinISRSteps(f *Facts, via, value int32) []advice.Step {
	stops := func(p health.Partition) bool {
		needed := int(value)
		if !p.Topic.StrictMinISR {
			needed = min(needed, len(p.Replicas))
		}
		return inheritsLowerMinISR(p, value) && len(p.ISR) < needed
	}
	if f.Extension.IsOpen || len(f.PartitionsWhere(stops)) > 0 {
		return nil
	}

	b := f.Snapshot.Broker(via)
	return []advice.Step{{
		Kind:     advice.StoreMinISR,
		Targets:  advice.Targets{MinISR: value, Via: b.Address()},
		Forecast: advice.Forecast{Effect: advice.KeepsBrokersMinISR},
	}}
}
