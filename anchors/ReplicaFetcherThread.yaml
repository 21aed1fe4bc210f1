file: core/src/main/scala/kafka/server/ReplicaFetcherThread.scala
anchors:
- hunk: truncation-guard
  before: "override def doWork("
  older:
  - {releases: "<4.1", from: orElse, to: getOrElse}
  - {releases: "<4.1", from: get.epoch, to: get.leaderEpoch}
  - {releases: "<4.1", from: "java.util.Map.of(tp, request)).get(tp)", to: "Map(tp -> request))(tp)"}
- hunk: truncation-guard/call
  in: "override def truncate("
  before: "partition.truncateTo(offsetTruncationState.offset, isFuture = false)"
- hunk: salvage
  before: "override def doWork("
  older:
  - {releases: "<4.1", from: "toArray(Array.empty[LogSegment])", to: toList}
  - {releases: "<3.7", from: org.apache.kafka.storage.internals.log, to: kafka.log}
