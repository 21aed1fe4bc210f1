// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's ReplicaAlterLogDirsThread.scala; see anchors/ReplicaAlterLogDirsThread.yaml.

// region move-restart: these records, and some of the copy's, may be from before a truncation of the log
if (partition.invalidatesCopy()) {
  markPartitionsForTruncation(topicPartition, futureLog.logEndOffset)
  return None
}

// endregion

// region move-files: a move that waits for an old copy must let the other moves go on
if (records.sizeInBytes == 0 && partition.keepsOldCopy) backOff(topicPartition)

// endregion
