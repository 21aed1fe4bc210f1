file: core/src/main/scala/kafka/server/ReplicaManager.scala
anchors:
- hunk: read-replica
  in: ["class ReplicaManager(", "def findPreferredReadReplica("]
  at: "if (partition.inSyncReplicaIds.contains(replica.brokerId) &&"
  replace: "partition.inSyncReplicaIds.contains(replica.brokerId)"
