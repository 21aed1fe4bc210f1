file: core/src/main/scala/kafka/server/ZkAdminManager.scala
import: org.apache.kafka.metadata.observer.ObserverConfig
releases: "<4"
modes: [zk]
anchors:
- hunk: zk-placement
  in: ["class ZkAdminManager(", "def createTopics("]
  at: "brokers.asJavaCollection, resolvedNumPartitions"
  replace: brokers
- hunk: zk-config-check
  in: "private def alterBrokerConfigs("
  before: "this.config.dynamicConfig.validate(configProps, perBrokerConfig)"
