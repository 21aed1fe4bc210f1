file: core/src/main/scala/kafka/server/AbstractFetcherThread.scala
import: org.apache.kafka.metadata.observer.ObserverSavedRecords
anchors:
- hunk: salvage-wait
  in: "private def doTruncate("
  before: "case e: KafkaStorageException =>"
- hunk: read-stopped/declare
  before: "private def maybeFetch("
- hunk: read-stopped/call
  before: "if (divergingEndOffsets.nonEmpty)"
