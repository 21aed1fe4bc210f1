// This file checks that a Debezium connector can still read its schema history after a failover.

package applications

import (
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/assert"

	"observer-patch/internal/upstream/versions"
	"observer-patch/test/framework/maventest"
)

// schemaHistory is an [application] that runs Debezium's KafkaSchemaHistory. A connector reads the history topic up to
// its end offset at every start. The topic loses no records in this test, and needs no action from its owner.
type schemaHistory struct{}

const (
	historyTopic  = "schema-history"
	schemaChanges = 3
)

func (schemaHistory) start(s *sites) {
	// Debezium would create the topic with this retention, but without observers.
	s.create(topic{name: historyTopic, settings: []string{fmt.Sprint("retention.ms=", int64(math.MaxInt64))}})
	for i := range schemaChanges {
		s.java.send("change-schema", historyTopic, fmt.Sprintf("CREATE TABLE t%d (id INT)", i))
	}
}

// work simulates a restart of the connector. The schema does not change, so no record is written after the failover.
func (h schemaHistory) work(s *sites, _ phase) { h.verify(s) }

func (schemaHistory) destinations() map[string]string { return nil }

func (schemaHistory) verify(s *sites) {
	s.java.do("recover-schema", historyTopic)

	results := s.java.values(s, schemaRecovered)
	assert.Equal(s, fmt.Sprint(schemaChanges), results[len(results)-1], "the schema changes that Debezium has recovered")
}

func debeziumJars(t testing.TB) (paths []string) {
	artifact := func(name string, size int64, sha256 string) versions.LockedArtifact {
		return versions.LockedArtifact{
			Coordinates: versions.Coordinates{Group: "io.debezium", Artifact: name, Version: "3.3.2.Final"},
			Digest:      versions.Digest{SHA256: sha256, Size: size},
		}
	}

	wanted := []versions.LockedArtifact{
		artifact("debezium-api", 30969, "e5f097ed018e0f1970080643f57fee87a793a1bc6c6281a6179678a741fb119b"),
		artifact("debezium-common", 14827, "921a56c3f38340eecc5cc920bfb9f8cff713c4e39c3ccb08370fa5ea6b98720d"),
		artifact("debezium-core", 1321130, "cebfb79e74b5ebc7154c6384976dc9bc11ba2bdcd6c97d6d2c62aa61252d8c77"),
		artifact("debezium-storage-kafka", 16282, "faf791bdc72eb7840f004b1a8bd6bd5a77dbf5ffdaea66ecc13e1ba8142d29d9"),
	}
	for _, jar := range maventest.Fetch(t.Context(), t, wanted) {
		paths = append(paths, jar.Path)
	}
	return paths
}
