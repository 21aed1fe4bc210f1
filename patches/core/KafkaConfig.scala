// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's KafkaConfig.scala; see anchors/KafkaConfig.yaml.

// region config-type: kafka-configs hides the values of configs without a type
if (configName.startsWith(ObserverConfig.PREFIX)) return Some(ConfigDef.Type.STRING)
// endregion
