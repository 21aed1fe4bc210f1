file: core/src/main/scala/kafka/zk/AdminZkClient.scala
import: org.apache.kafka.metadata.observer.ObserverReplicas
releases: "<4"
modes: [zk]
anchors:
- hunk: zk-placement/helper
  in: "class AdminZkClient("
  before: ["/**", "* Gets broker metadata list"]
- hunk: zk-placement/new-partitions
  in: ["class AdminZkClient(", "def createNewPartitionsAssignment("]
  at: "CoreUtils.replicaToBrokerAssignmentAsScala(AdminUtils.assignReplicasToBrokers(allBrokers.asJava"
  replace: allBrokers
- hunk: zk-placement/repeat
  in: ["class AdminZkClient(", "def createNewPartitionsAssignment("]
  before: "val partitionsToAdd ="
- hunk: zk-placement/stopped
  in: ["class AdminZkClient(", "def createNewPartitionsAssignment("]
  at: "val proposedAssignmentForNewPartitions ="
  replace: replicaAssignment
