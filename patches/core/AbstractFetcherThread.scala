// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's AbstractFetcherThread.scala; see anchors/AbstractFetcherThread.yaml.

// region salvage-wait: a truncation waits, without holding the lock, until the records have been saved
case _: ObserverSavedRecords.InProgressException =>
  delayPartitions(List(topicPartition), fetchBackOffMs)
  false
// endregion

// region read-stopped/declare: reports the partitions of a fetch session, and for which of them the fetch succeeded
protected def onFetchResponse(partitions: util.Set[TopicPartition], succeeded: TopicPartition => Boolean): Unit = {}

// endregion

// region read-stopped/call: see onFetchResponse
onFetchResponse(sessionPartitions.keySet, tp => !partitionsWithError(tp) && !divergingEndOffsets.contains(tp))
// endregion
