file: metadata/src/main/java/org/apache/kafka/controller/PartitionChangeBuilder.java
import:
- org.apache.kafka.metadata.observer.ObserverReplicas
- org.apache.kafka.metadata.observer.ObserverRoles
modes: [kraft]
anchors:
- hunk: controller-config
  before: "public PartitionChangeBuilder setElection("
- hunk: leader-preferred
  in: "private ElectionResult electPreferredLeader("
  at: "int preferredReplica ="
  replace: targetReplicas.get(0)
- hunk: leader-preferred/fallback
  in: "private ElectionResult electPreferredLeader("
  at: ".skip(1)"
  replace: .skip(1)
- hunk: reassignment
  releases: ">=3.8"
  in: "private void completeReassignmentIfNeeded("
  before: "Optional<PartitionReassignmentReplicas.CompletedReassignment>"
- hunk: leader-unclean
  in: "private ElectionResult electAnyLeader("
  after: "Optional<Integer> uncleanLeader = targetReplicas.stream()"
- hunk: leader
  after: "private boolean isValidNewLeader("
# Fixes a Kafka defect in eligible leader replicas (ELR), which cannot be enabled in production before 4.0.
- hunk: elr-assignment
  releases: ">=4.0"
  in: "private void maybePopulateTargetElr("
  after: "targetElr = candidateSet.stream()"
