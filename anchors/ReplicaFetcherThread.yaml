file: core/src/main/scala/kafka/server/ReplicaFetcherThread.scala
import:
- org.apache.kafka.common.message.OffsetForLeaderEpochResponseData.EpochEndOffset
- org.apache.kafka.metadata.observer.ObserverTruncationGuard.Truncation
- org.apache.kafka.metadata.observer.{ObserverLineage, ObserverReplicas, ObserverSavedRecords}
anchors:
- hunk: tombstones
  before: "// Append the leader's messages to the log"
- hunk: gaps
  before: "// Append the leader's messages to the log"
- hunk: start-over
  after: "val logAppendInfo = partition.appendRecordsToFollowerOrFutureReplica("
- hunk: lost-start
  after: "val logAppendInfo = partition.appendRecordsToFollowerOrFutureReplica("
- hunk: lost-start/skip
  at: "partition.truncateFullyAndStartAt(offset, isFuture = false)"
  replace: "partition.truncateFullyAndStartAt(offset, isFuture = false)"
- hunk: divergence
  before: "override def doWork("
  older:
  - {releases: "<4.1", from: get.epoch, to: get.leaderEpoch}
  - {releases: "<4.1", from: "java.util.Map.of(tp, request)).get(tp)", to: "Map(tp -> request))(tp)"}
- hunk: lineage/declare
  before: "override def doWork("
- hunk: lineage-fetch
  after: "val logAppendInfo = partition.appendRecordsToFollowerOrFutureReplica("
- hunk: stored-configs
  before: "override def doWork("
- hunk: truncation-guard
  before: "override def doWork("
  older: [{releases: "<4.1", from: .orElse, to: .getOrElse}]
- hunk: release
  before: "override def doWork("
- hunk: truncation-guard/call
  in: "override def truncate("
  before: "partition.truncateTo(offsetTruncationState.offset, isFuture = false)"
- hunk: truncation-guard/prepare
  before: "override def doWork("
- hunk: salvage
  before: "override def doWork("
  older: [{releases: "<4.1", from: forEach, to: foreach}]
- hunk: read-stopped
  before: "override def doWork("
