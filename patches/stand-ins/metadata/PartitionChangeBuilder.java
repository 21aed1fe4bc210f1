// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Minimal-profile versions of hunks in patches/metadata/PartitionChangeBuilder.java; see patches/series.yaml.

// region controller-config: read the observer list once, so that it cannot change during an election
private final ObserverReplicas observers = ObserverReplicas.ofCluster();

// endregion
