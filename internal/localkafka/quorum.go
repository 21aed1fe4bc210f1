package localkafka

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"observer-patch/internal/cluster/kafka"
)

// IsController reports whether the node is a KRaft controller, dedicated or combined.
func (n *Node) IsController() bool { return n.role == roleController || n.role == roleCombined }

// QuorumAddr returns the host:port of a controller's listener.
func (n *Node) QuorumAddr() string {
	if n.role == roleCombined {
		return fmt.Sprintf("%s:%d", n.host, n.quorumPort)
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
}

// DescribeQuorum asks the quorum's leader, through a live broker. It fails if there is no leader.
func (c *Cluster) DescribeQuorum(ctx context.Context) (Quorum, error) {
	resp, _, err := c.requestAny(ctx, c.forwards, forwardTimeout, kafka.DescribeQuorumRequest())
	if err != nil {
		return Quorum{}, err
	}
	r := resp.(*kmsg.DescribeQuorumResponse)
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
	quorum := Quorum{Leader: p.LeaderID}
	for _, voter := range p.CurrentVoters {
		quorum.Voters = append(quorum.Voters, voter.ReplicaID)
	}
	slices.Sort(quorum.Voters)
	return quorum, nil
}
