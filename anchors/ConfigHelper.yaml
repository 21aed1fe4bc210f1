file: core/src/main/scala/kafka/server/ConfigHelper.scala
import:
- org.apache.kafka.metadata.observer.ObserverConfig
- org.apache.kafka.metadata.observer.ObserverState
anchors:
- hunk: state
  before: "configResult.setResourceName("
- hunk: config-describe
  at: "synonyms.foreach(maybeAddSynonym(dynamicConfig.currentDynamicDefaultConfigs"
  replace: dynamicConfig.currentDynamicDefaultConfigs
- hunk: config-type
  at: "val configEntryType = KafkaConfig"
  replace: KafkaConfig.configType(name)
