// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Stand-ins for hunks of patches/core/Partition.scala; see patches/series.yaml.

// region isr-hold/declare: ObserverIsr decides who may be in the ISR
private val observerIsr = new ObserverIsr(localBrokerId, new IsrView)

// endregion
