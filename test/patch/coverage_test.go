package patch_test

import (
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	observerpatch "observer-patch"
	"observer-patch/internal/patch/anchor"
	"observer-patch/test/framework/maventest"
	"observer-patch/test/framework/tier"
)

// A PartitionChangeBuilder that is not given the topic's observers could elect an observer. This test fails when a new
// Kafka version creates a builder in a place that the patch does not cover.
func TestEveryPartitionChangeGetsTheObservers(t *testing.T) {
	tier.CI(t)
	for version := range maventest.Lock(t).Releases {
		t.Run(version, func(t *testing.T) {
			plan, sources := planOf(t, minimal(version))
			sites := 0
			require.NoError(t, fs.WalkDir(sources, ".", func(name string, _ fs.DirEntry, err error) error {
				if ext := path.Ext(name); err != nil || ext != ".java" && ext != ".scala" {
					return err
				}
				text, err := fs.ReadFile(sources, name)
				for _, f := range plan.Tree.Files {
					if f.Path == name {
						text = f.After
					}
				}
				for _, rest := range strings.Split(string(text), "new PartitionChangeBuilder(")[1:] {
					sites++
					setup, _, _ := strings.Cut(rest, "build()")
					assert.Contains(t, setup, ".setObservers(", name)
				}
				return err
			}))
			require.Positive(t, sites)
		})
	}
}

// upstreamTests maps each patched file to a pattern for the simple names of upstream's test classes in its module,
// without the suffix "Test". 'make upstream-tests' runs them.
var upstreamTests = map[string]string{
	"ConfigurationControlManager.java":   `ConfigurationControlManager`,
	"ConfigurationsDelta.java":           `ConfigurationsImage`,
	"Cleaner.java":                       `LogCleaner`,
	"TimeIndex.java":                     `TimeIndex|LogSegment`,
	"LogLoader.java":                     `UnifiedLog|LocalLog`,
	"MetadataLoader.java":                `MetadataLoader`,
	"PartitionChangeBuilder.java":        `PartitionChangeBuilder`,
	"PartitionReassignmentReplicas.java": `PartitionReassignmentReplicas`,
	"ReplicationControlManager.java": `(Replication|Cluster)ControlManager|PartitionReassignment\w+|` +
		`StripedReplicaPlacer|(Partition|Topic)Assignment`,
	"TopicDelta.java":  `TopicsImage`,
	"TopicsDelta.java": `TopicsImage`,

	"AbstractFetcherThread.scala":   `AbstractFetcherThread\w*`,
	"AdminZkClient.scala":           `AdminZkClient|AdminRackAware`,
	"BrokerMetadataPublisher.scala": `BrokerMetadataPublisher`,
	"ConfigHelper.scala":            `ControllerApis|KafkaApis`,
	"DynamicBrokerConfig.scala":     `DynamicBrokerConfig`,
	"KafkaApis.scala":               `KafkaApis`,
	"KafkaController.scala":         `KafkaController|ControllerIntegration|ReplicaStateMachine`,
	"LogCleaner.scala":              `LogCleaner`,
	"Partition.scala":               `Partition(Lock|With\w+)?|Replica|AssignmentState|IsrExpiration|AlterPartition\w*`,
	"PartitionStateMachine.scala":   `PartitionStateMachine|PartitionLeaderElectionAlgorithms`,
	"RemoteLeaderEndPoint.scala":    `RemoteLeaderEndPoint`,
	"ReplicaFetcherThread.scala":    `ReplicaFetch\w*`,
	"ReplicaManager.scala":          `ReplicaManager\w*`,
	"TransactionCoordinator.scala":  `TransactionCoordinator`,
	"ZkAdminManager.scala":          `ZkAdminManager|CreateTopicsRequest`,

	"ReplicaAlterLogDirsThread.scala":    `ReplicaAlterLogDirsThread`,
	channelManager:                       `\w+ToControllerRequestThread`,
	"NodeToControllerRequestThread.java": `NodeToControllerRequestThread`,
}

// Kafka 3.7 renamed this file. No older version has pinned test jars.
const (
	channelManager    = "NodeToControllerChannelManager.scala"
	oldChannelManager = "BrokerToControllerChannelManager.scala"
)

// The tests of the renamed file cover the old one only if both get the same code.
func TestARenamedFileHasTheSameHunks(t *testing.T) {
	hunks := func(name string) string {
		text, err := fs.ReadFile(observerpatch.Data(), "patches/core/"+name)
		require.NoError(t, err)
		return strings.ReplaceAll(string(text), strings.TrimSuffix(name, ".scala"), "")
	}
	assert.Equal(t, hunks(channelManager), hunks(oldChannelManager))
}

func TestEveryPatchedFileHasUpstreamTests(t *testing.T) {
	catalog, err := anchor.ReadCatalog(observerpatch.Data())
	require.NoError(t, err)
	patchedFiles := func(versions []string) []string {
		var names []string
		for _, version := range versions {
			for _, f := range catalog.For(maventest.Target(t, version)) {
				if f.New == nil {
					names = append(names, strings.Replace(path.Base(f.Path), oldChannelManager, channelManager, 1))
				}
			}
		}
		slices.Sort(names)
		return slices.Compact(names)
	}
	mapped := slices.Sorted(maps.Keys(upstreamTests))
	assert.Equal(t, mapped, patchedFiles(slices.Collect(maps.Keys(maventest.Lock(t).Releases))), "update upstreamTests")
	assert.Equal(t, mapped, patchedFiles(withTestJars), "each file must be patched in a version with test jars")
}
