// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's MetadataLoader.java; see anchors/MetadataLoader.yaml.

// region config: a broker learns the observers before it starts replica fetchers
ObserverConfig.update(
    image.configs().configMapForResource(org.apache.kafka.controller.ConfigurationControlManager.DEFAULT_NODE),
    image.cluster().brokers());
// endregion

// region lease-clock: metadata renews the lease only now that the leaders which it deposes have stepped down
ObserverLeaseClock.onPublished(time, image.offset(), image.provenance().lastContainedLogTimeMs());
// endregion

// region lease-terms: a new lease must count as unconfirmed before anything reports it
ObserverLeaseTerms.onImage(delta, image, manifest.type() == LoaderManifestType.SNAPSHOT);
// endregion
