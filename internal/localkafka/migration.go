package localkafka

import (
	"context"
	"errors"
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
	m, err := c.metadata(ctx, c.BrokerIDs()[0])
	if err != nil {
		return err
	}
	c.ID = *m.ClusterID
	if err := c.Format(ctx, FirstController); err != nil {
		return err
	}
	return c.Restart(ctx, FirstController)
}

// SetMigrationPhase rewrites a node's configuration for its next start.
func (c *Cluster) SetMigrationPhase(id int32, phase MigrationPhase) error {
	c.byID[id].phase = phase
	return c.writeFiles(c.byID[id])
}

// migrationProperties returns the additional properties of a node in the phase [Migrating].
func (c *Cluster) migrationProperties(n *Node) map[string]string {
	p := c.quorumProperties(n)
	p["zookeeper.metadata.migration.enable"] = "true"
	p["zookeeper.connect"] = c.byID[ZooKeeperID].Addr()
	p["inter.broker.listener.name"] = "PLAINTEXT"
	return p
}
