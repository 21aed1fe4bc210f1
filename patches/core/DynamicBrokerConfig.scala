// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's DynamicBrokerConfig.scala; see anchors/DynamicBrokerConfig.yaml.

// region zk-config: the observers have to be known even if the next line refuses another config
if (kafkaConfig.requiresZookeeper)
  org.apache.kafka.metadata.observer.ObserverConfig.update(dynamicDefaultConfigs.toMap.asJava, null)
// endregion

// region config-describe: a lookup that does not depend on the number of overrides
private[server] def dynamicDefaultConfigsNamed(names: List[String]): Map[String, String] = {
  def lookUp(): Map[String, String] = names.flatMap(name => dynamicDefaultConfigs.get(name).map(name -> _)).toMap
  inReadLock(lock, () => lookUp())
}

// endregion
