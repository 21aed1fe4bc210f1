# From Kafka 4.1, this class is in Cleaner.java.
file: core/src/main/scala/kafka/log/LogCleaner.scala
releases: "<4.1"
anchors:
- hunk: epoch-starts/declare
  before: ["/**", "* Restore"]
- hunk: epoch-starts/reset
  before: "val upperBoundOffset = cleanable.firstUncleanableOffset"
- hunk: epoch-starts
  at: "if (batch.hasProducerId && isBatchLastRecordOfProducer)"
  replace: "batch.hasProducerId && isBatchLastRecordOfProducer"
- hunk: abort-markers/declare
  before: ["/**", "* Restore"]
- hunk: abort-markers
  at: "val canDiscardBatch ="
  replace: "shouldDiscardBatch(batch, transactionMetadata)"
