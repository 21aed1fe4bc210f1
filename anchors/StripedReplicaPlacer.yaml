file: metadata/src/main/java/org/apache/kafka/metadata/placement/StripedReplicaPlacer.java
modes: [kraft]
anchors:
- hunk: placement/split
  in: "public TopicAssignment place("
  before: "List<List<Integer>> placements ="
- hunk: placement/full-replicas
  in: "public TopicAssignment place("
  at: "placements.add(rackList.place(placement.numReplicas()));"
  replace: placement.numReplicas()
- hunk: placement/observers
  in: "public TopicAssignment place("
  after: "placements.add(rackList.place(placement.numReplicas()));"
