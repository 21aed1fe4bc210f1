# Before Kafka 4.1, this class is in LogCleaner.scala.
file: storage/src/main/java/org/apache/kafka/storage/internals/log/Cleaner.java
releases: ">=4.1"
anchors:
- hunk: epoch-starts/declare
  before: "private void restoreBuffers("
- hunk: epoch-starts/reset
  before: "long upperBoundOffset = cleanable.firstUncleanableOffset()"
- hunk: epoch-starts
  at: "if (batch.hasProducerId() && isBatchLastRecordOfProducer)"
  replace: "batch.hasProducerId() && isBatchLastRecordOfProducer"
- hunk: abort-markers/declare
  before: "private void restoreBuffers("
  older: [{releases: "<4.3", from: record.internal., to: record.}]
- hunk: abort-markers
  at: "boolean canDiscardBatch ="
  replace: "shouldDiscardBatch(batch, transactionMetadata)"
