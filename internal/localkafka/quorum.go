package localkafka

import (
	"fmt"
	"strings"
)

// IsController reports whether the node is a KRaft controller, dedicated or combined.
func (n *Node) IsController() bool { return n.role == roleController || n.role == roleCombined }

// QuorumAddr returns the host:port of a controller's listener.
func (n *Node) QuorumAddr() string {
	if n.role == roleCombined {
		return fmt.Sprintf("%s:%d", n.Host, n.QuorumPort)
	}
	return n.Addr()
}

// ControllerIDs returns the IDs of all KRaft controllers, running or not.
func (c *Cluster) ControllerIDs() []int32 { return c.ids((*Node).IsController) }

// QuorumProperties returns the properties with which a node finds the controllers.
func (c *Cluster) QuorumProperties() map[string]string {
	var voters []string
	for _, id := range c.ControllerIDs() {
		voters = append(voters, fmt.Sprintf("%d@%s", id, c.byID[id].QuorumAddr()))
	}
	return map[string]string{
		"controller.listener.names":      "CONTROLLER",
		"controller.quorum.voters":       strings.Join(voters, ","),
		"listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
	}
}
