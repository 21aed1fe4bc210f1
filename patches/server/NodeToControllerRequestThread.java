// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's NodeToControllerRequestThread.java; see anchors/NodeToControllerRequestThread.yaml.

// region controller-switch: leave a replaced controller now; a silent one would cost controller.socket.timeout.ms
if (ObserverReplicas.ofCluster().isConfigured()) {
    controllerNodeProvider.get().node()
        .flatMap(current -> activeControllerAddress().filter(used -> used.id() != current.id()))
        .ifPresent(replaced -> {
            try {
                networkClient.disconnect(replaced.idString());
            } catch (IllegalStateException e) {
                log.debug("This thread has never sent a request to the replaced controller", e);
            }
            updateControllerAddress(null);
        });
}
// endregion

// region controller-switch/poll: notice a new controller within 500 ms, even while a request is in flight
ObserverReplicas.ofCluster().isConfigured() ? 500 : UPSTREAM
// endregion
