file: core/src/main/scala/kafka/server/KafkaConfig.scala
import: org.apache.kafka.controller.ObserverConfig
anchors:
- hunk: config-type
  in: "private def configTypeExact("
  before: "val configType = typeOf(exactName).orNull"
