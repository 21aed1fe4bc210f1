// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's ReplicaManager.scala; see anchors/ReplicaManager.yaml.

// region read-replica: consumers may read from a caught-up observer in their rack
(UPSTREAM ||
    partition.isCaughtUpObserver(replica.brokerId))
// endregion
