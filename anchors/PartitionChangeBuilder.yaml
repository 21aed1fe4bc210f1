file: metadata/src/main/java/org/apache/kafka/controller/PartitionChangeBuilder.java
modes: [kraft]
anchors:
- hunk: leader-unclean
  in: "private ElectionResult electAnyLeader("
  after: "Optional<Integer> uncleanLeader = targetReplicas.stream()"
- hunk: leader
  after: "private boolean isValidNewLeader("
# Upstream's own defect. Before 4.0 no released feature level turns the ELR on.
- hunk: elr-assignment
  releases: ">=4"
  in: "private void maybePopulateTargetElr("
  after: "targetElr = candidateSet.stream()"
