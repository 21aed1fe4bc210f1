// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's MetadataLoader.java; see anchors/MetadataLoader.yaml.

// region config/update: brokers and controllers know the observers before they see the partitions
org.apache.kafka.controller.ObserverReplicas.configure(
    image.configs().configMapForResource(org.apache.kafka.controller.ObserverReplicas.CLUSTER));
// endregion

// region config/startup: the same for the first metadata of a node
org.apache.kafka.controller.ObserverReplicas.configure(
    image.configs().configMapForResource(org.apache.kafka.controller.ObserverReplicas.CLUSTER));
// endregion
