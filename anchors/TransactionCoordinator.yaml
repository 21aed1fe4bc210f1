file: core/src/main/scala/kafka/coordinator/transaction/TransactionCoordinator.scala
import: org.apache.kafka.metadata.observer.ObserverHold
anchors:
- hunk: hold-fence/declare
  before: "private def prepareInitProducerIdTransit("
  older: [{releases: "<4.2", from: "setProducerEpoch(", to: "producerEpoch_=("}]
- hunk: hold-fence/idle
  in: "private def prepareInitProducerIdTransit("
  before: "val transitMetadataResult ="
- hunk: hold-fence/ongoing
  in: "private def prepareInitProducerIdTransit("
  before: "// indicate to abort the current ongoing txn first"
- hunk: hold-fenced-error
  in: "private def prepareInitProducerIdTransit("
  before: "val transitMetadataResult ="
- hunk: hold-timeout
  in: "private[transaction] def abortTimedOutTransactions("
  before: "Some(txnMetadata.prepareFenceProducerEpoch())"
