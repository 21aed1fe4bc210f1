file: core/src/main/scala/kafka/cluster/Partition.scala
import: org.apache.kafka.metadata.observer._
anchors:
- hunk: isr/roles
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
  older: [{releases: "<4.2", from: .asScala.map(_.toInt), to: ""}]
- hunk: isr-rules
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
- hunk: isr
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
- hunk: isr/demotion
  before: "private def needsShrinkIsr("
  older: [{releases: "<4.3", from: "Lock, () => ", to: "Lock)("}]
- hunk: start-over
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
- hunk: gaps
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
- hunk: tombstones
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
- hunk: lost-start/declare
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
  older:
  - {releases: "<4", from: Option(log.leaderEpochCache), to: log.leaderEpochCache}
  - {releases: "<4.1", from: .asScala.exists, to: .exists}
- hunk: lost-start
  at: "val initialLogStartOffset ="
  replace: localLog.logStartOffset
- hunk: lost-start/leader
  before: "leaderEpochStartOffsetOpt = Some(leaderEpochStartOffset)"
- hunk: lost-start/delete
  after: "leaderLog.maybeIncrementLogStartOffset(convertedOffset,"
  older:
  - {releases: "<4", from: Option(leaderLog.leaderEpochCache), to: leaderLog.leaderEpochCache}
  - {releases: "<3.8", from: AsyncFlush, to: ""}
- hunk: empty-log/declare
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
  older:
  - {releases: "<4.3", from: org.apache.kafka.metadata.KRaft, to: kafka.server.metadata.KRaft}
  - {releases: "<4", from: "&& guardsStart", to: "&& interBrokerProtocolVersion.isTruncationOnFetchSupported && guardsStart"}
  - {releases: "<3.7", from: _.elr.contains(replicaId), to: _ => false}
- hunk: empty-log
  at: "val logReadInfo = readFromLocalLog(localLog)"
  replace: readFromLocalLog(localLog)
- hunk: empty-log/checkpoint
  at: "logManager.truncateTo("
  replace: "logManager.truncateTo(util.Map.of(topicPartition, offset), isFuture)"
  older:
  - {releases: "<4.4", from: "util.Map.of(topicPartition, offset), isFuture", to: "Map(topicPartition -> offset), isFuture = isFuture"}
- hunk: move-files
  at: "if (log.exists(_.logEndOffset == futurePartitionLog.logEndOffset))"
  replace: log.exists(_.logEndOffset == futurePartitionLog.logEndOffset)
- hunk: move-restart/declare
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
- hunk: release/move
  before: "if (log.exists(_.logEndOffset == futurePartitionLog.logEndOffset))"
- hunk: lag
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
- hunk: lag/epoch
  before: "leaderEpochStartOffsetOpt = Some(leaderEpochStartOffset)"
- hunk: stored-configs
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
- hunk: succession/declare
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
- hunk: succession/leader
  before: "leaderEpochStartOffsetOpt = Some(leaderEpochStartOffset)"
  older:
  - {releases: "<4.2", from: partitionRegistration, to: partitionState}
  - {releases: "<4.2", from: .RECOVERING, to: .RECOVERING.value}
- hunk: succession/follower
  before: "// We must restart the fetchers when the leader epoch changed"
  older: [{releases: "<4.2", from: partitionRegistration, to: partitionState}]
- hunk: lineage/declare
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
- hunk: lineage/kraft
  releases: ">=4"
  before: "leaderEpochStartOffsetOpt = Some(leaderEpochStartOffset)"
- hunk: lineage/zk
  releases: "<4"
  before: "leaderEpochStartOffsetOpt = Some(leaderEpochStartOffset)"
- hunk: lineage/leader
  before: "leaderEpochStartOffsetOpt = Some(leaderEpochStartOffset)"
  older: [{releases: "<4.2", from: partitionRegistration, to: partitionState}]
- hunk: lineage/follower
  before: "// We must restart the fetchers when the leader epoch changed"
  older: [{releases: "<4.2", from: partitionRegistration, to: partitionState}]
- hunk: lineage-truncate
  before: "logManager.truncateTo("
- hunk: failover-offset/declare
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
  older: [{releases: "<4.1", from: .asScala.exists, to: .exists}]
- hunk: failover-offset
  before: "// If fetch offset is less than log start"
- hunk: lost-start/fork
  before: "// If fetch offset is less than log start"
- hunk: failover-offset/range
  at: "if (fetchOffset < initialLogStartOffset)"
  replace: "fetchOffset < initialLogStartOffset"
- hunk: restore-epochs/declare
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
  older:
  - {releases: "<4", from: Option(log.leaderEpochCache), to: log.leaderEpochCache}
  - {releases: "<4.1", from: forEach, to: foreach}
- hunk: empty-tail
  after: "updateHighWatermark(log)"
  older: [{releases: "<4.1", from: .asScala.filter, to: .filter}]
- hunk: restore-epochs
  after: "updateHighWatermark(log)"
- hunk: write-gate/declare
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
- hunk: write-gate-epoch
  before: "leaderEpochStartOffsetOpt = Some(leaderEpochStartOffset)"
- hunk: write-gate-epoch
  before: "// We must restart the fetchers when the leader epoch changed"
- hunk: write-gate-fetch
  in: "def updateFollowerFetchState("
  before: "val newLeaderLW ="
- hunk: write-gate
  before: "val info = leaderLog.appendAsLeader("
- hunk: lease-commit
  after: "private def maybeIncrementLeaderHW("
- hunk: lease-pending
  in: "def checkEnoughReplicasReachOffset("
  before: "case Some(leaderLog) =>"
- hunk: lease-commit/resume
  before: "private def needsShrinkIsr("
  older: [{releases: "<4.3", from: "Lock, () => ", to: "Lock)("}]
- hunk: isr-prompt-eviction
  in: "def updateFollowerFetchState("
  after: "maybeExpandIsr(replica)"
- hunk: isr-hold
  in: "private def prepareIsrExpand("
  before: "partitionState = updatedState"
- hunk: under-replicated
  in: "class Partition(val topicPartition"
  at: "def isUnderReplicated: Boolean ="
  replace: "partitionState.isr.size"
- hunk: isr-admission
  in: "private def canAddReplicaToIsr("
  before: "isReplicaIsrEligible(followerReplicaId)"
- hunk: hw-wait
  in: ["private def maybeIncrementLeaderHW(", "def shouldWaitForReplicaToJoinIsr: Boolean ="]
  before: "replicaState.isCaughtUp("
- hunk: isr-check-min-isr
  in: "private def addBrokerEpochToIsr("
  before: "brokerState.setBrokerEpoch(localBrokerEpochSupplier("
- hunk: isr-backoff
  in: "private def handleAlterPartitionError("
  after: "partitionState = proposedIsrState.lastCommittedState"
- hunk: read-stopped
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
- hunk: read-stopped/epoch
  before: "// We must restart the fetchers when the leader epoch changed"
- hunk: delete-records
  in: "def lowWatermarkIfLeader: Long ="
  at: "remoteReplicas.foreach { replica =>"
  replace: remoteReplicas
- hunk: release
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
- hunk: fencing/declare
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
- hunk: fencing/leader
  before: "leaderEpochStartOffsetOpt = Some(leaderEpochStartOffset)"
- hunk: fencing/follower
  before: "// We must restart the fetchers when the leader epoch changed"
- hunk: hold-fetch
  before: "def readFromLocalLog(log: UnifiedLog)"
