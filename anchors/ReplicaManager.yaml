file: core/src/main/scala/kafka/server/ReplicaManager.scala
anchors:
- hunk: read-replica
  in: ["class ReplicaManager(", "def findPreferredReadReplica("]
  at: "if (partition.inSyncReplicaIds.contains(replica.brokerId) &&"
  replace: "partition.inSyncReplicaIds.contains(replica.brokerId)"
- hunk: throttle
  in: ["class ReplicaManager(", "def shouldLeaderThrottle("]
  at: "!isReplicaInSync &&"
  replace: quota.isQuotaExceeded
- hunk: gauges/names
  after: "private[server] val GaugeMetricNames = Set("
- hunk: gauges
  after: "metricsGroup.newGauge(ProducerIdCountMetricName"
- hunk: config-static
  before: "metricsGroup.newGauge(LeaderCountMetricName"
