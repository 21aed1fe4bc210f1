file: core/src/main/scala/kafka/server/ReplicaManager.scala
import:
- org.apache.kafka.common.config.ConfigResource
- org.apache.kafka.metadata.observer._
anchors:
- hunk: read-replica
  in: ["class ReplicaManager(", "def findPreferredReadReplica("]
  at: "if (partition.inSyncReplicaIds.contains(replica.brokerId) &&"
  replace: "partition.inSyncReplicaIds.contains(replica.brokerId)"
- hunk: read-stopped
  in: ["class ReplicaManager(", "def findPreferredReadReplica("]
  before: "partition.leaderIdIfLocal.flatMap"
- hunk: throttle
  in: ["class ReplicaManager(", "def shouldLeaderThrottle("]
  at: "!isReplicaInSync &&"
  replace: quota.isQuotaExceeded
- hunk: isr-eviction
  after: "onlinePartition(topicPartition).foreach(_.maybeShrinkIsr())"
- hunk: tombstones/declare
  before: "def startup("
- hunk: tombstones
  after: 'scheduler.schedule("isr-expiration"'
- hunk: start-over
  after: 'scheduler.schedule("isr-expiration"'
- hunk: lost-start
  after: 'scheduler.schedule("isr-expiration"'
- hunk: refusal
  before: "def startup("
- hunk: stored-configs
  before: "def startup("
  older:
  - {releases: "<4.3", from: org.apache.kafka.metadata.KRaft, to: kafka.server.metadata.KRaft}
- hunk: stored-configs/zk
  releases: "<4"
  modes: [zk]
  after: 'scheduler.schedule("isr-expiration"'
- hunk: move-files
  releases: ">=3.7.1"
  before: "def startup("
- hunk: set-aside/declare
  before: "def startup("
  older: [{releases: "<4.1", from: logDirs.asScala, to: logDirs}]
- hunk: set-aside/schedule
  after: 'scheduler.schedule("isr-expiration"'
- hunk: set-aside/zk
  releases: "<4"
  modes: [zk]
  after: 'scheduler.schedule("isr-expiration"'
- hunk: set-aside
  before: "if (partitionsToDelete.nonEmpty)"
- hunk: lease-commit
  after: "onlinePartition(topicPartition).foreach(_.maybeShrinkIsr())"
- hunk: gauges/names
  after: "private[server] val GaugeMetricNames = Set("
- hunk: gauges
  after: "metricsGroup.newGauge(ProducerIdCountMetricName"
- hunk: guard-state/names
  after: "private[server] val GaugeMetricNames = Set("
- hunk: guard-state
  after: "metricsGroup.newGauge(ProducerIdCountMetricName"
  older: [{releases: "<4.1", from: logDirs.asScala, to: logDirs}]
- hunk: write-gate-state/names
  after: "private[server] val GaugeMetricNames = Set("
- hunk: write-gate-state
  after: "metricsGroup.newGauge(ProducerIdCountMetricName"
- hunk: abort-markers/list
  releases: ">=4.1"
  after: "metricsGroup.newGauge(ProducerIdCountMetricName"
- hunk: state-registry
  after: "metricsGroup.newGauge(ProducerIdCountMetricName"
- hunk: state-registry/remove
  after: "def removeMetrics("
- hunk: config-static
  before: "metricsGroup.newGauge(LeaderCountMetricName"
- hunk: release
  before: "def startup("
- hunk: release/schedule
  after: 'scheduler.schedule("isr-expiration"'
- hunk: gossip
  after: "metricsGroup.newGauge(ProducerIdCountMetricName"
- hunk: fencing
  after: "metricsGroup.newGauge(ProducerIdCountMetricName"
- hunk: isolation
  after: "metricsGroup.newGauge(ProducerIdCountMetricName"
- hunk: isolation-read
  before: "// If we are the leader, determine the preferred read-replica"
- hunk: recovery-commit
  before: "def startup("
- hunk: recovery-commit/schedule
  after: 'scheduler.schedule("isr-expiration"'
