file: core/src/main/scala/kafka/cluster/Partition.scala
import: org.apache.kafka.controller.ObserverReplicas
anchors:
- hunk: roles
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
  older: [{releases: "<4.2", from: .asScala, to: ""}]
- hunk: hw-wait
  in: ["private def maybeIncrementLeaderHW(", "def shouldWaitForReplicaToJoinIsr: Boolean ="]
  before: "replicaState.isCaughtUp("
- hunk: delete-records
  in: "def lowWatermarkIfLeader: Long ="
  at: "remoteReplicas.foreach { replica =>"
  replace: remoteReplicas
