// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's RemoteLeaderEndPoint.scala; see anchors/RemoteLeaderEndPoint.yaml.

// region probe/declare: tells the truncation guard whether a range of the leader's log has records, or is a gap
private val questions = scala.collection.mutable.Map.empty[TopicPartition, (Int, Long, Long)]
private val answers = scala.collection.mutable.Map.empty[(TopicPartition, Int, Long, Long), java.lang.Boolean]

/** The caller has a lock that a silent leader must not block, so this only takes note of a new question. */
def hasRecords(tp: TopicPartition, leaderEpoch: Int, from: Long, until: Long): Optional[java.lang.Boolean] = {
  val answer = Optional.ofNullable(answers.remove((tp, leaderEpoch, from, until)).orNull)
  if (!answer.isPresent) questions(tp) = (leaderEpoch, from, until)
  answer
}

private def askQuestions(): Unit = {
  for ((tp, (leaderEpoch, from, until)) <- questions) {
    try answers((tp, leaderEpoch, from, until)) = probe(tp, leaderEpoch, from, until) catch {
      case e: Exception => warn(s"Cannot read $tp at offset $from from the leader, and will try again: $e")
    }
  }
  questions.clear()
}

/** Fetches one batch, outside the fetch session. */
private def probe(tp: TopicPartition, leaderEpoch: Int, from: Long, until: Long): Boolean = {
  val first = from.max(fetchEarliestOffset(tp, leaderEpoch).offset)
  val wanted = new FetchRequest.PartitionData(Uuid.ZERO_UUID, first, -1L, 1, Optional.of(Int.box(leaderEpoch)))
  // Version 12 is the last one that identifies a topic by its name.
  val request = FetchRequest.Builder.forReplica(12, brokerConfig.brokerId, -1L, 0, 1, Map(tp -> wanted).asJava)
  val response = blockingSender.sendRequest(request).responseBody.asInstanceOf[FetchResponse]
  val answer = response.data.responses.get(0).partitions.get(0)
  Errors.forCode(answer.errorCode) match {
    // Tiered topics have no gaps.
    case Errors.OFFSET_MOVED_TO_TIERED_STORAGE => true
    // This throws if replication is throttled, because the response then has no batch.
    case Errors.NONE => FetchResponse.recordsOrFail(answer).batches.iterator.next().baseOffset < until
    case error => throw error.exception
  }
}

// endregion

// region probe: the fetcher does not have its lock here, and asks the guard again afterwards
askQuestions()
// endregion
