// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Minimal-profile versions of hunks in patches/metadata/ReplicationControlManager.java; see patches/series.yaml.

// region controller-config: the controller reads the observers from its own observer.ids file
private ObserverReplicas observers(String topic) {
    return ObserverReplicas.of(topic);
}

// endregion

// region isr-hold/controller: the controller applies the same rules as the leader
private ObserverIsr observerIsr(int leaderId, ObserverIsr.Leader leader) {
    return new ObserverIsr(leaderId, leader);
}

// endregion
