# From Kafka 4.3 on, this code is in NodeToControllerRequestThread.java.
file: core/src/main/scala/kafka/server/NodeToControllerChannelManager.scala
import: org.apache.kafka.metadata.observer.ObserverReplicas
releases: ">=3.7 <4.3"
anchors:
- hunk: controller-switch
  in: "override def doWork("
  before: "if (activeControllerAddress().isDefined)"
- hunk: controller-switch/poll
  at: "super.pollOnce(Long.MaxValue)"
  replace: Long.MaxValue
