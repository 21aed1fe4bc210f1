// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Minimal-profile versions of hunks in patches/core/ConfigHelper.scala; see patches/series.yaml.

// region config-type: show the replica counts that observerctl stores; DescribeConfigs hides untyped configs
if (name.startsWith("observer.note.layout.")) Some(ConfigDef.Type.STRING) else UPSTREAM
// endregion
