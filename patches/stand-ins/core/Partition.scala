// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Minimal-profile versions of hunks in patches/core/Partition.scala; see patches/series.yaml.

// region isr-hold/declare: ObserverIsr decides who may be in the ISR
private val observerIsr = new ObserverIsr(localBrokerId, new IsrView)

// endregion
