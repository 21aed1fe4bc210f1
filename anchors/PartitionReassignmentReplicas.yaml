# These hooks are not needed before Kafka 3.8, where a reassignment waits only for the replicas that it adds.
file: metadata/src/main/java/org/apache/kafka/controller/PartitionReassignmentReplicas.java
releases: ">=3.8"
modes: [kraft]
anchors:
- hunk: reassignment
  before: "List<Integer> removing()"
- hunk: reassignment/complete
  in: "Optional<CompletedReassignment> maybeCompleteReassignment("
  at: "if (adding.size() < removing.size() &&"
  replace: "containsAll(newTargetReplicas)"
  older: [{releases: "<4.3", from: "adding.size() < removing.size() &&", to: "!newTargetIsr.containsAll("}]
