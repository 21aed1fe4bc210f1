// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's Kafka.scala; see anchors/Kafka.yaml.

// region config-static: all nodes must agree on the observers, so they cannot be configured per node
if (org.apache.kafka.controller.ObserverConfig.hasObserverKey(serverProps.stringPropertyNames))
  warn("Ignoring observer.* in server.properties; set them with --entity-type brokers --entity-default")
// endregion
