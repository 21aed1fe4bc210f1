// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's ZkAdminManager.scala; see anchors/ZkAdminManager.yaml.

// region zk-placement: new topics avoid observer brokers
adminZkClient.placeable(UPSTREAM.toSeq,
  resolvedReplicationFactor.toInt, adminZkClient.knownBrokers(brokers.toSeq))
// endregion

// region zk-config-check: reject invalid observer configs when they are set
ObserverConfig.validate(resource, configProps.asScala.filter(c => configEntriesMap.contains(c._1)).asJava, false)
if (!perBrokerConfig)
  ObserverConfig.validateRetained(config.dynamicConfig.currentDynamicDefaultConfigs.keySet.asJava,
    configProps.stringPropertyNames, configEntriesMap.keySet.asJava)
// endregion
