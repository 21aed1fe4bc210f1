# Before 3.8 upstream waits only for the replicas that are added.
file: metadata/src/main/java/org/apache/kafka/controller/PartitionReassignmentReplicas.java
releases: ">=3.8"
modes: [kraft]
anchors:
- hunk: reassignment/before-4.3
  releases: ">=3.8 <4.3"
  in: "Optional<CompletedReassignment> maybeCompleteReassignment("
  at: "if (!newTargetIsr.containsAll(newTargetReplicas)) return"
  replace: (newTargetReplicas)
- hunk: reassignment/since-4.3
  releases: ">=4.3"
  in: "Optional<CompletedReassignment> maybeCompleteReassignment("
  at: "if (adding.size() < removing.size() &&"
  replace: " !newTargetIsr.containsAll(newTargetReplicas)"
- hunk: reassignment/observers
  after: "private final List<Integer> replicas;"
