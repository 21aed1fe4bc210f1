// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// The full profile's hunks for upstream's ConfigHelper.scala; see anchors/ConfigHelper.yaml.

// region config-describe: avoid copying all cluster defaults for each entry, as there may be many topic overrides
dynamicConfig.dynamicDefaultConfigsNamed(synonyms)
// endregion
