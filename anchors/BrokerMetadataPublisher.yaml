file: core/src/main/scala/kafka/server/metadata/BrokerMetadataPublisher.scala
anchors:
- hunk: move-files
  releases: ">=3.7.1"
  before: "logManager.recoverAbandonedFutureLogs("
