file: metadata/src/main/java/org/apache/kafka/controller/PartitionReassignmentRevert.java
modes: [kraft]
anchors:
- hunk: reassignment-cancel
  in: "PartitionReassignmentRevert(PartitionRegistration registration)"
  at: "isr.add(replicas.get(0));"
  replace: replicas
