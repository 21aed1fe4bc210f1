// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's PartitionChangeBuilder.java; see anchors/PartitionChangeBuilder.yaml.

// region leader-unclean: an unclean election never picks an observer
.filter(ObserverReplicas.exclude(targetReplicas)::contains)
// endregion

// region leader: an observer leads only while no other in-sync replica can
if (ObserverReplicas.contains(replica) && targetReplicas.stream().anyMatch(other ->
    !ObserverReplicas.contains(other) && isValidNewLeader(other))) return false;
// endregion

// region elr-assignment: a replica that has left the assignment, and may be empty when it returns, is not eligible
.filter(targetReplicas::contains)
// endregion
