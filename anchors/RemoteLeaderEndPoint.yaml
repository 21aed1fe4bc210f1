file: core/src/main/scala/kafka/server/RemoteLeaderEndPoint.scala
import: org.apache.kafka.metadata.observer._
anchors:
- hunk: probe/declare
  before: "override def fetch("
- hunk: probe
  after: "override def fetchEpochEndOffsets("
- hunk: lineage-session/declare
  before: "override def fetch("
- hunk: lineage-session
  in: "override def fetch("
  before: "val clientResponse ="
- hunk: gossip/declare
  before: "override def fetch("
- hunk: gossip/ask
  in: "override def fetch("
  at: "blockingSender.sendRequest("
  replace: fetchRequest
- hunk: gossip/response
  in: "override def fetch("
  after: "val fetchResponse ="
