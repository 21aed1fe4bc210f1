// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Minimal-profile versions of hunks in patches/core/ReplicaManager.scala; see patches/series.yaml.

// region state-registry: tools read the stopped replicas from each broker
ObserverState.stoppedReplicas = entries =>
  onlinePartitionsIterator.foreach(p => p.divergence.foreach(entries.accept(s"diverged.${p.topicPartition}", _)))

// endregion
