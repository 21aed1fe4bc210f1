// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's PartitionReassignmentReplicas.java; see anchors/PartitionReassignmentReplicas.yaml.

// region reassignment/before-4.3: wait for the replicas that are added, but not for observers that were there before
(calculateDifference(adding, removing)) ||
    !newTargetIsr.containsAll(observers.exclude(newTargetReplicas))
// endregion

// region reassignment/since-4.3: do not wait for observers that were there before

    !newTargetIsr.containsAll(observers.exclude(newTargetReplicas))
// endregion

// region reassignment/observers: set by PartitionChangeBuilder
ObserverReplicas observers = ObserverReplicas.NONE;
// endregion
