// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's LogLoader.java; see anchors/LogLoader.yaml.

// region recovery-error: an I/O error, such as a full disk, does not mean that the segment is corrupt
// Kafka would empty this segment, and delete the later ones. Before 4.0, it took the log directory offline.
if (IOException.class.isInstance(ioe)) throw ioe; // unlike instanceof, this also compiles once Kafka has its own fix
// endregion
