file: core/src/main/scala/kafka/cluster/Partition.scala
import: org.apache.kafka.controller.ObserverReplicas
anchors:
- hunk: isr
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
  older: [{releases: "<4.2", from: .asScala, to: ""}]
- hunk: lag
  in: "class Partition(val topicPartition"
  before: "def isUnderReplicated: Boolean ="
- hunk: lag/epoch
  before: "leaderEpochStartOffsetOpt = Some(leaderEpochStartOffset)"
- hunk: isr-prompt-eviction
  in: "def updateFollowerFetchState("
  after: "maybeExpandIsr(replica)"
- hunk: under-replicated
  in: "class Partition(val topicPartition"
  at: "def isUnderReplicated: Boolean ="
  replace: "partitionState.isr.size"
- hunk: isr-admission
  in: "private def canAddReplicaToIsr("
  before: "isReplicaIsrEligible(followerReplicaId)"
- hunk: hw-wait
  in: ["private def maybeIncrementLeaderHW(", "def shouldWaitForReplicaToJoinIsr: Boolean ="]
  before: "replicaState.isCaughtUp("
- hunk: isr-eviction
  in: "def getOutOfSyncReplicas("
  at: "candidateReplicaIds.filter(replicaId =>"
  replace: "candidateReplicaIds.filter("
- hunk: isr-handover
  in: "private[cluster] def prepareIsrShrink("
  at: "val isrToSend ="
  replace: outOfSyncReplicaIds
- hunk: delete-records
  in: "def lowWatermarkIfLeader: Long ="
  at: "remoteReplicas.foreach { replica =>"
  replace: remoteReplicas
