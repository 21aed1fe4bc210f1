// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's PartitionReassignmentReplicas.java; see anchors/PartitionReassignmentReplicas.yaml.

// region reassignment: the observers that need not join the ISR for the reassignment to complete
List<Integer> notAwaited = new ArrayList<>();

// endregion

// region reassignment/complete: a reassignment can complete while existing observers are outside the ISR
containsAll(calculateDifference(newTargetReplicas, notAwaited))
// endregion
