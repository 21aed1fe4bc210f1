// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Minimal-profile versions of hunks in patches/core/ReplicaFetcherThread.scala; see patches/series.yaml.

// region truncation-guard/call: check first whether this would truncate the last copy of acknowledged records
try partition.guardTruncation(offsetTruncationState.offset, fetchState(tp).fold(-1)(_.currentLeaderEpoch),
  partition.log.exists(log => log.config.compact && leaderSkips(tp, offsetTruncationState.offset, log.highWatermark)))
// If the leader has not answered, keep the log. The next fetch reports the divergence again.
catch { case _: Exception if partition.divergence.isEmpty => return }
// endregion
