file: core/src/main/scala/kafka/server/KafkaApis.scala
import: org.apache.kafka.metadata.observer._
anchors:
- hunk: lineage-report/declare
  before: "def close(): Unit ="
- hunk: lineage-report
  releases: ">=4"
  in: "def handleFetchRequest("
  before: "requestHelper.sendResponseExemptThrottle("
- hunk: lineage-report/converted
  releases: "<4"
  in: "def handleFetchRequest("
  before: "// record the bytes out metrics"
- hunk: isolation
  in: "override def handle("
  before: "case ApiKeys.PRODUCE =>"
  older: [{releases: "<4.4", from: "body()", to: "body[AbstractRequest]"}]
- hunk: isolation/produce
  in: "override def handle("
  before: "case ApiKeys.PRODUCE =>"
  older: [{releases: "<4.4", from: "body()", to: "body[AbstractRequest]"}]
- hunk: isolation-metadata
  in: "def handleTopicMetadataRequest("
  before: "val brokers ="
- hunk: gossip/answer
  in: "def handleFetchRequest("
  before: "requestHelper.sendResponseExemptThrottle("
- hunk: gossip
  in: "def handleFetchRequest("
  at: "requestHelper.sendResponseExemptThrottle("
  replace: fetchResponse
  older:
  - {releases: "<3.9", from: fetchResponse, to: createResponse(0)}
  - {releases: ">=3.9 <4", from: fetchResponse, to: "createResponse(0, unconvertedFetchResponse)"}
- hunk: hold/declare
  before: "def close(): Unit ="
  older:
  - {releases: "<4.4", from: "body()", to: "body[AbstractRequest]"}
  - {releases: "<4.4", from: ": Request)", to: ": RequestChannel.Request)"}
- hunk: hold
  in: "override def handle("
  before: "case ApiKeys.PRODUCE =>"
- hunk: hold-markers/declare
  in: "def handleWriteTxnMarkersRequest("
  before: "var skippedMarkers = 0"
- hunk: hold-markers
  in: "def handleWriteTxnMarkersRequest("
  before: "case Some("
- hunk: hold-markers/respond
  in: ["def handleWriteTxnMarkersRequest(", "if (partitionsWithCompatibleMessageFormat.isEmpty)"]
  at: "numAppends.decrementAndGet()"
  replace: "numAppends.decrementAndGet()"
