file: core/src/main/scala/kafka/server/DynamicBrokerConfig.scala
import: org.apache.kafka.controller.ObserverConfig
releases: "<4"
modes: [zk]
anchors:
- hunk: zk-config
  in: "private[server] def updateDefaultConfig("
  before: "updateCurrentConfig(doLog)"
