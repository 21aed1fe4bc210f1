// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// The full profile's hunks for upstream's TransactionCoordinator.scala; see anchors/TransactionCoordinator.yaml.

// region hold-fence/declare: a failover fences a producer in all epochs, including those that the coordinator has lost
private def skipEpochsIfHeld(metadata: TransactionMetadata): Unit = if (ObserverHold.isSet) {
  val id = metadata.transactionalId
  metadata.setProducerEpoch(ObserverHold.epochToFence(id, partitionFor(id), metadata.producerEpoch))
}

// endregion

// region hold-fence/idle: the coordinator may have lost a transaction that is still open
skipEpochsIfHeld(txnMetadata)
// endregion

// region hold-fence/ongoing: the abort markers must not have an older epoch than the partitions have seen
skipEpochsIfHeld(txnMetadata)
// endregion

// region hold-fenced-error: Kafka would answer a fenced producer with UNKNOWN_SERVER_ERROR once the epochs are used up
if (txnMetadata.isProducerEpochExhausted && expectedProducerIdAndEpoch.exists(_.epoch != txnMetadata.producerEpoch))
  return Left(Errors.PRODUCER_FENCED)
// endregion

// region hold-timeout: an abort in an outdated epoch would never complete, because the partitions reject its markers
skipEpochsIfHeld(txnMetadata)
// endregion
