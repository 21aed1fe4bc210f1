// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's ReplicaAlterLogDirsThread.scala; see anchors/ReplicaAlterLogDirsThread.yaml.

// region move-restart: these records, and some of the copy's, may be from before a truncation of the log
if (partition.invalidatesCopy()) {
  markPartitionsForTruncation(topicPartition, futureLog.logEndOffset)
  return None
}

// endregion
