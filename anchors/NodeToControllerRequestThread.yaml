file: server/src/main/java/org/apache/kafka/server/NodeToControllerRequestThread.java
import: org.apache.kafka.metadata.observer.ObserverReplicas
releases: ">=4.3"
anchors:
- hunk: controller-switch
  after: "public void doWork("
- hunk: controller-switch/poll
  at: "super.pollOnce(Long.MAX_VALUE)"
  replace: Long.MAX_VALUE
