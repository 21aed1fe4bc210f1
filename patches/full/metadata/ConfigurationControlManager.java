// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// The full profile's hunks for upstream's ConfigurationControlManager.java; see anchors/ConfigurationControlManager.yaml.

// region config-cache: the controller parses the observer configs once
// The cache is a timeline object, so it is reverted with all other uncommitted state when the controller resigns.
private final TimelineObject<Optional<ObserverConfig>> observerConfig;

ObserverConfig observerConfig(ClusterControlManager cluster) {
    if (!observerConfig.get().isPresent()) {
        observerConfig.set(Optional.of(new ObserverConfig(clusterConfig(), cluster.brokerRegistrations())));
    }
    return observerConfig.get().get();
}

// endregion

// region config-cache/new: the cache starts empty
this.observerConfig = new TimelineObject<>(snapshotRegistry, Optional.empty());
// endregion

// region config-cache/replay: a change of any observer config empties the cache
if (record.name().startsWith(ObserverConfig.PREFIX)) observerConfig.set(Optional.empty());
// endregion
