file: core/src/main/scala/kafka/server/ControllerConfigurationValidator.scala
import: org.apache.kafka.controller.ObserverReplicas
modes: [kraft]
anchors:
- hunk: config-check
  in: [["override def validate(", "resource: ConfigResource,"]]
  before: "resource.`type`() match {"
  older: [{releases: "<3.9", from: newConfigs, to: config}]
