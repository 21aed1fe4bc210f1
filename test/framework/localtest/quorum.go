package localtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
)

// SetControllers rewrites a node's configuration for its next start, so that it lists only these controllers: as the
// voters of a static quorum, or as the bootstrap servers of a dynamic one.
func (c *Cluster) SetControllers(id int32, controllers ...int32) error {
	return c.reconfigure(id, func() { c.controllers[id] = slices.Clone(controllers) })
}

func (c *Cluster) adjustQuorum(n *localkafka.Node, p map[string]string) {
	const votersKey = "controller.quorum.voters"
	if p[votersKey] == "" {
		return
	}
	controllers, isSet := c.controllers[n.ID]
	if !isSet {
		controllers = c.ControllerIDs()
	}
	var addrs, voters []string
	for _, id := range controllers {
		addr := c.Node(id).QuorumAddr()
		addrs = append(addrs, addr)
		voters = append(voters, fmt.Sprintf("%d@%s", id, addr))
	}
	p[votersKey] = strings.Join(voters, ",")
	if c.Spec.DynamicQuorum {
		delete(p, votersKey)
		p["controller.quorum.bootstrap.servers"] = strings.Join(addrs, ",")
	}
}

// startDynamicQuorum runs StorageTool for every node, because it writes the voters into each controller's snapshot.
func (c *Cluster) startDynamicQuorum(ctx context.Context) error {
	c.ID = localkafka.NewUUID()
	voters := lo.Map(c.ControllerIDs(), func(id int32, _ int) string {
		return fmt.Sprintf("%d@%s:%s", id, c.Node(id).QuorumAddr(), localkafka.NewUUID())
	})
	for _, n := range c.Nodes {
		args := c.Spec.FormatArgs
		if n.IsController() {
			args = slices.Concat(args, []string{"--initial-controllers", strings.Join(voters, ",")})
		}
		if err := c.WriteConfig(n); err != nil {
			return err
		}
		if err := c.Format(ctx, n.ID, args...); err != nil {
			return err
		}
	}

	controllers, brokers := lo.FilterReject(c.Nodes, func(n *localkafka.Node, _ int) bool { return n.IsController() })
	for _, n := range controllers {
		if err := n.Start(); err != nil {
			return err
		}
	}
	if err := c.awaitCommittedVoters(ctx); err != nil {
		return err
	}
	return c.StartNodes(ctx, brokers)
}

// ActiveController returns the ID of the KRaft quorum leader or the ZooKeeper-mode controller, or -1 if there is
// none.
func (c *Cluster) ActiveController(ctx context.Context) (int32, error) {
	if c.Spec.Mode == versions.ZK {
		m, err := c.brokerMetadata(ctx)
		if err != nil {
			return -1, err
		}
		return m.ControllerID, nil
	}
	quorum, err := c.DescribeQuorum(ctx)
	if err != nil {
		return -1, err
	}
	return quorum.Leader, nil
}

// Quorum is the state of the controller quorum, as its leader reports it.
type Quorum struct {
	Leader int32
	// Voters is in ascending order.
	Voters []int32
	// HighWatermark is the offset after the last committed record, or -1 until this leader has committed one.
	HighWatermark int64
}

// DescribeQuorum asks the quorum's leader, through a live broker. It fails if there is no leader.
func (c *Cluster) DescribeQuorum(ctx context.Context) (Quorum, error) {
	resp, _, err := c.requestAny(func(broker int32) (kmsg.Response, error) {
		return c.requestAlone(ctx, broker, forwardTimeout, kafka.DescribeQuorumRequest())
	})
	if err != nil {
		return Quorum{}, err
	}
	return quorumOf(resp.(*kmsg.DescribeQuorumResponse))
}

// awaitCommittedVoters waits until a new dynamic quorum has committed its first records, which list the voters.
//
// Brokers must not start before then. If a broker fetches these records while they are uncommitted and the quorum
// leader changes, the broker truncates them. Kafka's KRaftControlRecordStateMachine does not rewind to read the records
// that replace them, so the broker knows no voters and never registers. This was seen with unpatched Kafka 3.9.2.
func (c *Cluster) awaitCommittedVoters(ctx context.Context) error {
	addrs := lo.Map(c.ControllerIDs(), func(id int32, _ int) string { return c.Node(id).QuorumAddr() })
	client, err := kgo.NewClient(kgo.SeedBrokers(addrs...), kgo.ClientID(localkafka.DiagnosticID))
	if err != nil {
		return fmt.Errorf("client of the controllers: %w", err)
	}
	defer client.Close()

	return c.Await(ctx, c.Patience(), "the quorum has committed its voters", func(ctx context.Context) error {
		var errs []error
		for _, controller := range client.SeedBrokers() {
			err := checkCommitted(ctx, controller)
			if err == nil {
				return nil
			}
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	})
}

// checkCommitted fails unless the controller leads the quorum, and has committed a record.
func checkCommitted(ctx context.Context, controller kmsg.Requestor) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	resp, err := kafka.DescribeQuorumRequest().RequestWith(ctx, controller)
	if err != nil {
		return err
	}

	quorum, err := quorumOf(resp)
	if err != nil {
		return err
	}
	if quorum.HighWatermark <= 0 {
		return fmt.Errorf("leader %d has committed no record", quorum.Leader)
	}
	return nil
}

func quorumOf(r *kmsg.DescribeQuorumResponse) (Quorum, error) {
	if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
		return Quorum{}, fmt.Errorf("describe quorum: %w", err)
	}
	if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return Quorum{}, fmt.Errorf("describe quorum: %d topics in the response, expected one with one partition",
			len(r.Topics))
	}
	p := r.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
		return Quorum{}, fmt.Errorf("describe quorum: %w", err)
	}
	quorum := Quorum{Leader: p.LeaderID, HighWatermark: p.HighWatermark}
	for _, voter := range p.CurrentVoters {
		quorum.Voters = append(quorum.Voters, voter.ReplicaID)
	}
	slices.Sort(quorum.Voters)
	return quorum, nil
}
