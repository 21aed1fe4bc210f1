// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's TimeIndex.java; see anchors/TimeIndex.yaml.

// region time-index: a power loss can leave zeros at the end of this file, which retention takes for the year 1970
// Without entries, Kafka uses the time at which the segment was last written.
if (writable && lastEntryFromIndexFile().equals(new TimestampOffset(0, baseOffset))) truncateToEntries0(0);
// endregion
