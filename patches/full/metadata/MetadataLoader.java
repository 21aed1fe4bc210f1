// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// The full profile's hunks for upstream's MetadataLoader.java; see anchors/MetadataLoader.yaml.

// region config: apply the observer configs before the broker starts its replica fetchers; racks need the brokers too
ObserverConfig.update(
    image.configs().configMapForResource(org.apache.kafka.controller.ConfigurationControlManager.DEFAULT_NODE),
    image.cluster().brokers());
// endregion

// region lease-clock: renew the leader lease only after the leader changes in this metadata have taken effect
ObserverLeaseClock.onPublished(time, image.offset(), image.provenance().lastContainedLogTimeMs());
// endregion

// region lease-terms: record lease changes before publishing, or other brokers could appear to have applied them
ObserverLeaseTerms.onImage(delta, image, manifest.type() == LoaderManifestType.SNAPSHOT);
// endregion

// region hold-config: a hold takes effect before the elections that follow it
ObserverHold.update(time);
// endregion
