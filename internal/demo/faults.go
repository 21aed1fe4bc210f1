package demo

import (
	"context"
	"errors"

	"github.com/samber/lo"
	"golang.org/x/sync/errgroup"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/localkafka/traffic"
)

// forEachNode applies an action to all given nodes, even if it fails for some.
func forEachNode(cluster *localkafka.Cluster, ids []int32, action func(*localkafka.Node) error) error {
	var errs []error
	for _, id := range ids {
		errs = append(errs, action(cluster.Node(id)))
	}
	return errors.Join(errs...)
}

// killWithUnreplicatedRecords makes the victims acknowledge records that no other broker receives, and then kills them.
// The victims must include the whole ISR. On a single machine, observers have almost no lag, so the surviving brokers
// are paused for about half a second to simulate a distant site.
func killWithUnreplicatedRecords(
	ctx context.Context, cluster *localkafka.Cluster, producer *traffic.Producer, victims []int32,
) (err error) {
	survivors := lo.Without(cluster.LiveBrokers(), victims...)
	defer func() { err = errors.Join(err, forEachNode(cluster, survivors, (*localkafka.Node).Resume)) }()
	if err := forEachNode(cluster, survivors, (*localkafka.Node).Pause); err != nil {
		return err
	}

	// A paused broker still receives the response to its pending fetch request, so the first record may be replicated.
	if err := producer.AwaitNewRecords(ctx, 1); err != nil {
		return err
	}
	const unreplicatedRecords = 50
	if err := producer.AwaitNewRecords(ctx, unreplicatedRecords); err != nil {
		return err
	}

	return forEachNode(cluster, victims, (*localkafka.Node).Kill)
}

// restart starts stopped brokers in parallel, and waits until they appear in every broker's metadata.
func restart(ctx context.Context, cluster *localkafka.Cluster, brokers []int32) error {
	var restarts errgroup.Group
	for _, id := range brokers {
		restarts.Go(func() error { return cluster.Restart(ctx, id) })
	}
	if err := restarts.Wait(); err != nil {
		return err
	}

	return cluster.AwaitConvergence(ctx)
}
