# Upstream changed this line in 4.3.
file: metadata/src/main/java/org/apache/kafka/controller/PartitionReassignmentReplicas.java
releases: ">=3.8"
anchors:
- hunk: reassignment
  in: "Optional<CompletedReassignment> maybeCompleteReassignment("
  at: "if (!newTargetIsr.containsAll(newTargetReplicas)) return"
  replace: (newTargetReplicas)
