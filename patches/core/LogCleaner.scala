// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's LogCleaner.scala; see anchors/LogCleaner.yaml.

// region epoch-starts/declare: the last leader epoch that this pass over a log has read
private var lastLeaderEpoch = 0

private def startsLeaderEpoch(batch: RecordBatch): Boolean = {
  val isNew = batch.partitionLeaderEpoch > lastLeaderEpoch
  if (isNew) lastLeaderEpoch = batch.partitionLeaderEpoch
  isNew
}

// endregion

// region epoch-starts/reset: every pass begins at the start of the log
lastLeaderEpoch = 0
// endregion

// region epoch-starts: keep an empty batch where an epoch starts, or a copy of this log could not reveal a fork there
startsLeaderEpoch(batch) || UPSTREAM
// endregion

// region abort-markers/declare: a replica that missed such a marker would take the producer's next commit for it
private def isRecentAbort(batch: RecordBatch, nowMs: Long): Boolean =
  batch.isControlBatch && nowMs - batch.maxTimestamp <= java.time.Duration.ofDays(365).toMillis &&
    batch.iterator.asScala.exists(marker => ControlRecordType.parse(marker.key) == ControlRecordType.ABORT)

// endregion

// region abort-markers: that replica would publish the aborted records, and compact committed ones away in their favor
UPSTREAM && !(isRecentAbort(batch, this.currentTime) && org.apache.kafka.metadata.observer.ObserverConfig.hasList)
// endregion
