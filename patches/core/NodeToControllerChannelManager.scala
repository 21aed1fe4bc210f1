// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's NodeToControllerChannelManager.scala; see anchors/NodeToControllerChannelManager.yaml.

// region controller-switch: leave a replaced controller now; a silent one would cost controller.socket.timeout.ms
val isReplaced = controllerInformation.node.exists(node => activeControllerAddress().exists(_.id != node.id))
if (isReplaced && ObserverReplicas.ofCluster.isConfigured) {
  // disconnect throws if this thread has never sent a request to that controller.
  activeControllerAddress().foreach(node => scala.util.Try(networkClient.disconnect(node.idString)))
  updateControllerAddress(null)
}
// endregion

// region controller-switch/poll: notice a new controller within 500 ms, even while a request is in flight
if (ObserverReplicas.ofCluster.isConfigured) 500 else UPSTREAM
// endregion
