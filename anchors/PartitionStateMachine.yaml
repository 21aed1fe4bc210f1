# The ZooKeeper controller chooses every leader through PartitionLeaderElectionAlgorithms, which is in this file.
file: core/src/main/scala/kafka/controller/PartitionStateMachine.scala
import: org.apache.kafka.metadata.observer.ObserverReplicas
releases: "<4"
modes: [zk]
anchors:
- hunk: zk-initial-isr
  in: "private def initializeLeaderAndIsrForPartitions("
  at: "partition -> liveReplicasForPartition"
  replace: liveReplicasForPartition
- hunk: zk-notify
  in: "private def initializeLeaderAndIsrForPartitions("
  at: "controllerBrokerRequestBatch.addLeaderAndIsrRequestForBrokers("
  replace: leaderIsrAndControllerEpoch.leaderAndIsr.isr
- hunk: zk-leader/helpers
  in: "object PartitionLeaderElectionAlgorithms {"
  before: "def offlinePartitionLeaderElection("
- hunk: zk-leader/offline
  in: ["object PartitionLeaderElectionAlgorithms {", "def offlinePartitionLeaderElection("]
  at: "assignment.find(id =>"
  replace: assignment
- hunk: zk-leader-unclean
  in: ["object PartitionLeaderElectionAlgorithms {", "def offlinePartitionLeaderElection("]
  at: "val leaderOpt ="
  replace: assignment
- hunk: zk-leader/reassignment
  in: ["object PartitionLeaderElectionAlgorithms {", "def reassignPartitionLeaderElection("]
  at: "reassignment.find(id =>"
  replace: reassignment
- hunk: zk-leader-preferred
  in: ["object PartitionLeaderElectionAlgorithms {", "def preferredReplicaPartitionLeaderElection("]
  at: "assignment.headOption"
  replace: assignment
- hunk: zk-leader/shutdown
  in: ["object PartitionLeaderElectionAlgorithms {", "def controlledShutdownPartitionLeaderElection("]
  at: "assignment.find(id =>"
  replace: assignment
