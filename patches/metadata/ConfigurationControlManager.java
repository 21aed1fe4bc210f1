// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's ConfigurationControlManager.java; see anchors/ConfigurationControlManager.yaml.

// region config: a controller that has just started knows the observers before it decides anything
if (configResource.equals(ObserverReplicas.CLUSTER)) ObserverReplicas.configure(configs);
// endregion
