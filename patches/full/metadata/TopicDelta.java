// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// The full profile's hunks for upstream's TopicDelta.java; see anchors/TopicDelta.yaml.

// region lease-terms-assignment: track reassignments, which change whose fetches renew a leader's lease
ObserverLeaseTerms.onAssignment(image.name(), prevPartition.replicas, record.replicas());
// endregion
