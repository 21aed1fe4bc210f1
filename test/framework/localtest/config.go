package localtest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"observer-patch/internal/localkafka"
	"observer-patch/internal/upstream/versions"
)

// adjust changes the properties that [localkafka] has chosen for a node.
func (c *Cluster) adjust(n *localkafka.Node, p map[string]string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, key := range []string{"listeners", "advertised.listeners"} {
		if n.IsBroker() && p[key] != "" {
			p[key] = strings.Join(append([]string{p[key]}, c.Spec.Listeners...), ",")
		}
	}
	c.adjustToPhase(n, p)
	c.adjustQuorum(n, p)
	maps.Copy(p, c.securityProperties(n))
	maps.Copy(p, c.Spec.Properties)
	maps.Copy(p, c.Spec.NodeProperties[n.ID])
}

// reconfigure applies a change to what [Cluster.adjust] reads, and rewrites the node's configuration.
func (c *Cluster) reconfigure(id int32, change func()) error {
	c.mu.Lock()
	change()
	c.mu.Unlock()
	return c.WriteConfig(c.Node(id))
}

// securityProperties enables SASL/PLAIN and ACLs if the spec has users. Controller listeners stay unauthenticated.
func (c *Cluster) securityProperties(n *localkafka.Node) map[string]string {
	if len(c.Spec.Users) == 0 {
		return nil
	}
	p := map[string]string{
		"listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
		"authorizer.class.name":          "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":                    "User:" + Admin + ";User:ANONYMOUS",
	}
	if c.Spec.Mode == versions.ZK {
		p["authorizer.class.name"] = "kafka.security.authorizer.AclAuthorizer"
	}
	if !n.IsBroker() {
		return p
	}
	p["inter.broker.listener.name"] = "PLAINTEXT"
	p["sasl.enabled.mechanisms"] = "PLAIN"
	p["sasl.mechanism.inter.broker.protocol"] = "PLAIN"
	login := fmt.Sprintf("org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password=%q",
		Admin, c.Spec.Users[Admin])
	for _, user := range slices.Sorted(maps.Keys(c.Spec.Users)) {
		login += fmt.Sprintf(" user_%s=%q", user, c.Spec.Users[user])
	}
	p["listener.name.plaintext.plain.sasl.jaas.config"] = login + ";"
	return p
}
