package demo

import (
	"context"
	"fmt"
	"time"

	"observer-patch/internal/cluster/health"
	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/errkind"
)

// settle waits until the brokers have finished all automatic changes: fencing, catching up, promotion and demotion. A
// settled cluster is not necessarily healthy. If the sample topic accepts writes, settle also waits until a new record
// is acknowledged.
func (p *practice) settle(ctx context.Context) error {
	if len(p.cluster.LiveBrokers()) == 0 {
		return errkind.Refused.Errorf("all brokers are stopped; start some with 'observer-patch demo start'")
	}
	if err := p.cluster.AwaitConvergence(ctx); err != nil {
		return err
	}

	client, err := kafka.Connect(kafka.Settings{Bootstrap: p.cluster.Addrs()}, func(string) {})
	if err != nil {
		return err
	}
	defer client.Close()

	sent := p.producer.Sent()
	err = p.cluster.Await(ctx, waitTimeout, "the cluster has settled", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		snapshot, err := client.InspectHealth(ctx)
		if err != nil {
			return err
		}

		for partition := range health.Partitions(snapshot) {
			if err := checkSettled(partition); err != nil {
				return fmt.Errorf("%s: %w", partition.Name(), err)
			}
		}

		sample, exists := health.Find(snapshot, kafka.PartitionID{Topic: topic})
		if !exists || sample.WritesFail() {
			return nil
		}
		return p.producer.CheckAcknowledged(sent + 1)
	})
	if err != nil {
		return err
	}

	return p.cluster.AwaitConvergence(ctx)
}

// checkSettled returns an error if the state of one of the partition's replicas is still expected to change.
func checkSettled(p health.Partition) error {
	if !p.HasLeader() {
		return nil
	}

	promotionDue := p.AlwaysPromotes() || p.AutoPromotes() && len(p.ISR) < p.MinISR()
	for _, broker := range p.Replicas {
		switch condition := p.Replica(broker).Condition; condition {
		case health.Offline:
		case health.InSync:
			if p.IsSurplus(broker) {
				return fmt.Errorf("observer %d has yet to leave the ISR", broker)
			}
		case health.CaughtUp:
			if !p.TreatsAsObserver(broker) || promotionDue {
				return fmt.Errorf("broker %d has yet to join the ISR", broker)
			}
		case health.Diverged:
			if _, stopped := p.Stopped(broker); !stopped {
				return fmt.Errorf("broker %d has yet to notice that its log has diverged", broker)
			}
		default:
			return fmt.Errorf("the replica on broker %d is %s", broker, condition)
		}
	}
	return nil
}
