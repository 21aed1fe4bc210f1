// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's ControllerConfigurationValidator.scala; see anchors/ControllerConfigurationValidator.yaml.

// region config-check: refuse bad values when they are set
if (resource.`type`() == BROKER) ObserverReplicas.validate(resource.name(), newConfigs)
// endregion
