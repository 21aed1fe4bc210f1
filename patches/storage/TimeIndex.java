// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's TimeIndex.java; see anchors/TimeIndex.yaml.

// region time-index: a power loss can leave zeros at the end of this file, which retention takes for the year 1970
// The segment then counts as of the time when it was last written, as it does without an index.
if (writable && lastEntry.equals(new TimestampOffset(0, baseOffset))) {
    File segment = new File(file.getParent(), file.getName().replace(".timeindex", ".log"));
    truncateToEntries(0);
    maybeAppend(segment.lastModified(), baseOffset, true);
}
// endregion
