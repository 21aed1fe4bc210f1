// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's DynamicBrokerConfig.scala; see anchors/DynamicBrokerConfig.yaml.

// region zk-config: the observers have to be known even if the next line refuses another config
if (kafkaConfig.requiresZookeeper) ObserverConfig.update(dynamicDefaultConfigs.toMap.asJava, null)
// endregion
