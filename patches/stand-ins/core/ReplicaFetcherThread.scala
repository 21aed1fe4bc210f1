// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Minimal-profile versions of hunks in patches/core/ReplicaFetcherThread.scala; see patches/series.yaml.

// region truncation-guard/call: check first whether this would truncate the last copy of acknowledged records
partition.guardTruncation(offsetTruncationState.offset, fetchState(tp).fold(-1)(_.currentLeaderEpoch),
  log.config.compact && leaderSkips(tp, offsetTruncationState.offset, log.highWatermark))
// endregion
