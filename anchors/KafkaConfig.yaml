file: core/src/main/scala/kafka/server/KafkaConfig.scala
import: org.apache.kafka.metadata.observer.ObserverConfig
anchors:
- hunk: config-type
  after: "def configType(configName: String)"
