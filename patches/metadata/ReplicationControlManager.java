// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's ReplicationControlManager.java; see anchors/ReplicationControlManager.yaml.

// region initial-isr/registration: a new partition starts without observers in its ISR
isr = ObserverReplicas.exclude(isr);
// endregion

// region initial-isr/before-3.7: a new partition starts without observers in its ISR
isr = ObserverReplicas.exclude(isr);
// endregion
