// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's ConfigurationControlManager.java; see anchors/ConfigurationControlManager.yaml.

// region config-check: reject invalid observer configs when they are set
ObserverConfig.validate(configResource, alteredConfigsForAlterConfigPolicyCheck, true);
ObserverConfig.validateRetained(getConfigs(configResource).keySet(), allConfigs.keySet(),
    alteredConfigsForAlterConfigPolicyCheck.keySet());
// endregion
