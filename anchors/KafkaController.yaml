file: core/src/main/scala/kafka/controller/KafkaController.scala
releases: "<4"
modes: [zk]
anchors:
- hunk: zk-reassignment
  in: "private def isReassignmentComplete("
  at: "val targetReplicas ="
  replace: assignment.targetReplicas.toSet
- hunk: zk-handover
  in: "private def processAlterPartition("
  before: "// After we have returned the result of the `AlterPartition` request"
- hunk: zk-leader-preferred
  in: "private def checkAndTriggerAutoLeaderRebalance("
  at: "}.toMap.groupBy"
  replace: assignedReplicas.head
- hunk: zk-leader-preferred
  at: "val preferredReplica = assignedReplicas"
  replace: assignedReplicas.head
