// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's ZkAdminManager.scala; see anchors/ZkAdminManager.yaml.

// region zk-placement: new topics avoid observer brokers, too
adminZkClient.placeable(UPSTREAM.toSeq,
  resolvedReplicationFactor.toInt)
// endregion

// region zk-config-check: refuse bad values when they are set
ObserverReplicas.validate(resource.name, configProps.asScala.asJava)
// endregion
