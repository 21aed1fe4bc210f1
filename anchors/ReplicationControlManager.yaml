file: metadata/src/main/java/org/apache/kafka/controller/ReplicationControlManager.java
import:
- org.apache.kafka.metadata.observer.ObserverConfig
- org.apache.kafka.metadata.observer.ObserverPlacement
- org.apache.kafka.metadata.observer.ObserverProposal
- org.apache.kafka.metadata.observer.ObserverReplicas
- org.apache.kafka.metadata.observer.ObserverRoles
- org.apache.kafka.metadata.placement.ReplicaPlacer
modes: [kraft]
anchors:
- hunk: config-cache
  before: "private static PartitionRegistration buildPartitionRegistration("
- hunk: controller-config/topic
  in: "ControllerResult<AlterPartitionResponseData> alterPartition("
  before: "if (configurationControl.uncleanLeaderElectionEnabledForTopic("
- hunk: controller-config/topic
  in: "void generateLeaderAndIsrUpdates("
  before: "if (configurationControl.uncleanLeaderElectionEnabledForTopic("
- hunk: controller-config/reassignment
  in: "Optional<ApiMessageAndVersion> cancelPartitionReassignment("
  before: "if (configurationControl.uncleanLeaderElectionEnabledForTopic("
- hunk: controller-config/reassignment
  in: "Optional<ApiMessageAndVersion> changePartitionReassignment("
  before: "if (!reassignment.replicas()"
- hunk: controller-config/election
  in: "ApiError electLeader("
  at: ".setElection("
  replace: .setElection
  older: [{releases: "<3.7", from: ".setElection(", to: "builder.setElection("}]
- hunk: controller-config/election
  releases: ">=3.7"
  at: ".setDirectory("
  replace: .setDirectory
- hunk: controller-config/balance
  at: ".setElection(PartitionChangeBuilder.Election.PREFERRED)"
  replace: .setElection
  older: [{releases: "<3.7", from: ".setElection(", to: "builder.setElection("}]
- hunk: isr-check
  in: "private Errors validateAlterPartitionData("
  before: "if (!ineligibleReplicas.isEmpty("
- hunk: placer
  before: "private static PartitionRegistration buildPartitionRegistration("
- hunk: leader-preferred
  in: "ApiError electLeader("
  at: "if ((electionType == ElectionType.PREFERRED"
  replace: " partition.hasPreferredLeader()"
- hunk: initial-isr
  in: "private ApiError createTopic("
  before: ["newParts.put(", "assignment.partitionIndex(),"]
- hunk: initial-isr
  in: "private ApiError createTopic("
  before: ["newParts.put(", "partitionId,"]
- hunk: initial-isr
  in: "void createPartitions(ControllerRequestContext context,"
  before: "records.add("
- hunk: reassignment-add
  in: "Optional<ApiMessageAndVersion> changePartitionReassignment("
  before: "PartitionChangeBuilder builder ="
- hunk: reassignment-cancel
  after: "PartitionReassignmentRevert revert ="
# Fixes a Kafka defect. The hunk goes at the end of the method, because a future fix in Kafka would throw an exception
# if this hunk had already removed the entries.
- hunk: elr-index
  releases: ">=4.0"
  in: "int removeTopicElrs("
  before: "return numRemoved;"
- hunk: placement
  before: "private static PartitionRegistration buildPartitionRegistration("
  older: [{releases: "<3.7", from: "(replicas, cluster)", to: "(replicas)"}]
- hunk: placer/call
  at: "TopicAssignment topicAssignment = clusterControl"
  replace: "clusterControl.replicaPlacer()"
- hunk: placer/call
  at: "partitionAssignments = clusterControl"
  replace: "clusterControl.replicaPlacer()"
# Fixes a defect that Kafka has had since 4.4.0.
- hunk: cordon/declare
  releases: ">=4.4"
  before: "void validateManualPartitionAssignment("
- hunk: cordon/call
  releases: ">=4.4"
  at: "validateManualPartitionAssignment(targetAssignment, OptionalInt.empty());"
  replace: "validateManualPartitionAssignment(targetAssignment, OptionalInt.empty())"
- hunk: cordon
  releases: ">=4.4"
  at: "if (!clusterControl.brokerRegistrations().get(brokerId).hasUncordonedDirs())"
  replace: "!clusterControl.brokerRegistrations().get(brokerId).hasUncordonedDirs()"
