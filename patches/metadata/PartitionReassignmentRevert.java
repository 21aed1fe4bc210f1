// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's PartitionReassignmentRevert.java; see anchors/PartitionReassignmentRevert.yaml.

// region reassignment-cancel: cancelling a reassignment never makes an observer the leader
ObserverReplicas.exclude(UPSTREAM)
// endregion
