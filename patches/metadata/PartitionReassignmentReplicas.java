// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's PartitionReassignmentReplicas.java; see anchors/PartitionReassignmentReplicas.yaml.

// region reassignment: the observers that were there before never join the ISR; set by PartitionChangeBuilder
private List<Integer> notAwaited = new ArrayList<>();

void setNotAwaited(List<Integer> notAwaited) {
    this.notAwaited = notAwaited;
}

// endregion

// region reassignment/complete: do not wait for those observers
containsAll(calculateDifference(newTargetReplicas, notAwaited))
// endregion
