package localtest

import (
	"context"
	"errors"
	"maps"
	"strings"

	"observer-patch/internal/localkafka"
)

// MigrationPhase is a node's configuration during a migration from ZooKeeper to KRaft (KIP-866).
type MigrationPhase int

// The phases, in order.
const (
	NotMigrated MigrationPhase = iota
	Migrating                  // connected to both ZooKeeper and the controller quorum
	Migrated                   // KRaft only
)

// StartMigration formats and starts the KRaft controller of a cluster with Spec.Migratable. Once that controller is
// active, [Cluster.ActiveController] returns an arbitrary live broker, because Kafka's Metadata response does.
func (c *Cluster) StartMigration(ctx context.Context) error {
	if !c.Spec.Migratable {
		return errors.New("the cluster has no controller to migrate to: set Spec.Migratable")
	}
	m, err := c.brokerMetadata(ctx)
	if err != nil {
		return err
	}
	c.ID = *m.ClusterID
	if err := c.Format(ctx, localkafka.FirstController, c.Spec.FormatArgs...); err != nil {
		return err
	}
	return c.Restart(ctx, localkafka.FirstController)
}

// SetMigrationPhase rewrites a node's configuration for its next start.
func (c *Cluster) SetMigrationPhase(id int32, phase MigrationPhase) error {
	return c.reconfigure(id, func() { c.phases[id] = phase })
}

func (c *Cluster) adjustToPhase(n *localkafka.Node, p map[string]string) {
	switch phase := c.phases[n.ID]; {
	case phase == Migrating:
		maps.Copy(p, c.QuorumProperties())
		p["zookeeper.metadata.migration.enable"] = "true"
		p["zookeeper.connect"] = c.Node(localkafka.ZooKeeperID).Addr()
		p["inter.broker.listener.name"] = "PLAINTEXT"
	case phase == Migrated && n.IsBroker():
		maps.Copy(p, c.QuorumProperties())
		p["node.id"], p["process.roles"] = p["broker.id"], "broker"
		maps.DeleteFunc(p, func(key, _ string) bool { return key == "broker.id" || strings.HasPrefix(key, "zookeeper.") })
	}
}
