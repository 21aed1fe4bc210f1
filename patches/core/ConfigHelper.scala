// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's ConfigHelper.scala; see anchors/ConfigHelper.yaml.

// region state: add this broker's read-only observer.state.* entries to the response; see ObserverState
ObserverState.describe(resource, configResult)
// endregion

// region config-type: give observer configs a type, because DescribeConfigs hides the values of untyped configs
if (ObserverConfig.isObserverKey(name)) Some(ConfigDef.Type.STRING) else UPSTREAM
// endregion
