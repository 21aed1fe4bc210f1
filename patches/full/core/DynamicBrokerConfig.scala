// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// The full profile's hunks for upstream's DynamicBrokerConfig.scala; see anchors/DynamicBrokerConfig.yaml.

// region zk-config: apply the observer configs first, in case Kafka rejects another config of the same update
if (kafkaConfig.requiresZookeeper)
  org.apache.kafka.metadata.observer.ObserverConfig.update(dynamicDefaultConfigs.toMap.asJava, null)
// endregion

// region config-describe: DescribeConfigs looks up defaults by name, to avoid copying all per-topic overrides
private[server] def dynamicDefaultConfigsNamed(names: List[String]): Map[String, String] = {
  def lookUp(): Map[String, String] = names.flatMap(name => dynamicDefaultConfigs.get(name).map(name -> _)).toMap
  inReadLock(lock, () => lookUp())
}

// endregion

// region zk-hold-config: a hold takes effect before the broker reports its configs
if (kafkaConfig.requiresZookeeper)
  org.apache.kafka.metadata.observer.ObserverHold.update(org.apache.kafka.common.utils.Time.SYSTEM)
// endregion
