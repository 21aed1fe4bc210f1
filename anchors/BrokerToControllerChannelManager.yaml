# From Kafka 3.7 on, this file is NodeToControllerChannelManager.scala.
file: core/src/main/scala/kafka/server/BrokerToControllerChannelManager.scala
import: org.apache.kafka.metadata.observer.ObserverReplicas
releases: "<3.7"
anchors:
- hunk: controller-switch
  in: "override def doWork("
  before: "if (activeControllerAddress().isDefined)"
- hunk: controller-switch/poll
  at: "super.pollOnce(Long.MaxValue)"
  replace: Long.MaxValue
