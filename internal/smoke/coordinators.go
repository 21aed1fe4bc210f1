package smoke

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// checkCoordinators commits a transaction, and reads it in a consumer group. The coordinators load libraries that a
// broker does not need in order to start.
func (t *clusterTest) checkCoordinators(ctx context.Context) error {
	const name = "coordinators"
	if err := t.cluster.CreateTopic(ctx, name, [][]int32{{leader, follower}}); err != nil {
		return err
	}
	patience := t.runtime.patience()
	client, err := kgo.NewClient(kgo.SeedBrokers(t.cluster.Addrs()...), kgo.TransactionalID(name),
		kgo.ConsumerGroup(name), kgo.ConsumeTopics(name), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.TransactionTimeout(patience), kgo.RetryTimeout(patience), kgo.RequestTimeoutOverhead(patience),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.DisableAutoCommit())
	if err != nil {
		return err
	}
	defer client.Close()

	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	context.AfterFunc(ctx, client.Close) // some of the client's calls take no context
	if err := client.BeginTransaction(); err != nil {
		return fmt.Errorf("begin a transaction: %w", err)
	}
	err = client.ProduceSync(ctx, &kgo.Record{Topic: name}).FirstErr()
	if err := cmp.Or(err, client.EndTransaction(ctx, kgo.TryCommit)); err != nil {
		return fmt.Errorf("commit a transaction: %w", err)
	}

	for isEmpty := true; isEmpty && err == nil; {
		fetched := client.PollFetches(ctx)
		isEmpty, err = fetched.Empty(), fetched.Err()
	}
	if err := cmp.Or(err, client.CommitUncommittedOffsets(ctx)); err != nil {
		return fmt.Errorf("read in a consumer group: %w", err)
	}

	if strings.HasPrefix(t.runtime.subject.Kafka, "3.") {
		return nil
	}
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group, req.MemberID, req.SubscribedTopicNames = name+"-848", name, []string{name}
	req.RebalanceTimeoutMillis, req.Topics = 60_000, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	resp, err := req.RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("join a group with the protocol of KIP-848: %w", err)
	}
	return nil
}
