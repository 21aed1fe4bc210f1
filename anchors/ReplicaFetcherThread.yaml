file: core/src/main/scala/kafka/server/ReplicaFetcherThread.scala
anchors:
- hunk: latch
  in: "override def truncate("
  before: "partition.truncateTo(offsetTruncationState.offset, isFuture = false)"
