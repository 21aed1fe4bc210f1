// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's ReplicaFetcherThread.scala; see anchors/ReplicaFetcherThread.yaml.

// region latch: an observer keeps its committed records when the leader has lost them
val observerLog = partition.localLogOrException
if (offsetTruncationState.offset < observerLog.highWatermark && partition.isObserver(brokerConfig.brokerId) &&
    !observerLog.config.uncleanLeaderElectionEnable)
  throw new IllegalStateException(s"The leader of $tp has lost records after ${offsetTruncationState.offset}. " +
    s"This observer keeps its own up to ${observerLog.highWatermark}, and stops fetching. To give them up, " +
    "set unclean.leader.election.enable=true on the topic and restart this broker.")
// endregion
