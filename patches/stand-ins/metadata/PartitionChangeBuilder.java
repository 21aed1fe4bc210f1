// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Stand-ins for hunks of patches/metadata/PartitionChangeBuilder.java; see patches/series.yaml.

// region controller-config: one decision uses one list of observers, even if the file changes meanwhile
private final ObserverReplicas observers = ObserverReplicas.ofCluster();

// endregion
