package localkafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/samber/lo"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
)

// IsController reports whether the node is a KRaft controller, dedicated or combined.
func (n *Node) IsController() bool { return n.role == roleController || n.role == roleCombined }

// QuorumAddr returns the host:port of a controller's listener.
func (n *Node) QuorumAddr() string {
	if n.role == roleCombined {
		return fmt.Sprintf("%s:%d", n.host, n.QuorumPort)
	}
	return n.Addr()
}

// ControllerIDs returns the IDs of all KRaft controllers, running or not.
func (c *Cluster) ControllerIDs() []int32 { return c.ids((*Node).IsController) }

// SetControllers rewrites a node's configuration for its next start, so that it lists only these controllers: as the
// voters of a static quorum, or as the bootstrap servers of a dynamic one.
func (c *Cluster) SetControllers(id int32, controllers ...int32) error {
	n := c.byID[id]
	n.controllers = slices.Clone(controllers)
	return c.writeFiles(n)
}

// quorumProperties returns the properties with which a node finds the controller quorum.
func (c *Cluster) quorumProperties(n *Node) map[string]string {
	controllers := n.controllers
	if controllers == nil {
		controllers = c.ControllerIDs()
	}
	var addrs, voters []string
	for _, id := range controllers {
		addr := c.byID[id].QuorumAddr()
		addrs = append(addrs, addr)
		voters = append(voters, fmt.Sprintf("%d@%s", id, addr))
	}
	p := map[string]string{
		"controller.listener.names":      "CONTROLLER",
		"listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
	}
	if c.Spec.DynamicQuorum {
		p["controller.quorum.bootstrap.servers"] = strings.Join(addrs, ",")
	} else {
		p["controller.quorum.voters"] = strings.Join(voters, ",")
	}
	return p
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
	resp, _, err := c.requestAny(ctx, c.forwards, forwardTimeout, kafka.DescribeQuorumRequest())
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
	addrs := lo.Map(c.ControllerIDs(), func(id int32, _ int) string { return c.byID[id].QuorumAddr() })
	client, err := kgo.NewClient(kgo.SeedBrokers(addrs...), diagnostic)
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
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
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
