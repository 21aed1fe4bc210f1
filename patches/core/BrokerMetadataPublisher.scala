// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's BrokerMetadataPublisher.scala; see anchors/BrokerMetadataPublisher.yaml.

// region move-files: Kafka would replace a log with the copy of an interrupted move, whatever that copy lacks
replicaManager.cancelIncompleteMoves(newImage.topics)
// endregion
