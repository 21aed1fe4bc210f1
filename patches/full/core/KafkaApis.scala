// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// The full profile's hunks for upstream's KafkaApis.scala; see anchors/KafkaApis.yaml.

// region lineage-report/declare: tells a follower the lineage of each partition's leader; see ObserverLineage
private def reportLineages(request: FetchRequest, response: FetchResponse): Unit =
  if (request.isFromFollower && request.version >= ObserverLineage.FIRST_FETCH_VERSION) {
    response.data.responses.forEach { topic =>
      // A client without CLUSTER_ACTION gets an error for every partition, and so does an unknown topic id.
      topic.partitions.asScala.filter(_.errorCode == 0 && ObserverReplicas.of(topic.topic).isConfigured).foreach { data =>
        replicaManager.onlinePartition(new TopicPartition(topic.topic, data.partitionIndex)).foreach { partition =>
          partition.log.foreach(log => partition.lineage.report(data, log.highWatermark))
        }
      }
    }
  }

// endregion

// region lineage-report: followers need the lineage to tell uncommitted records from lost ones
reportLineages(fetchRequest, fetchResponse)
// endregion

// region lineage-report/converted: add the lineage after the message conversion, which would drop it
reportLineages(fetchRequest, response)
// endregion

// region isolation: a broker that is cut off from the cluster turns clients away; see ObserverIsolation
case _ if ObserverIsolation.isPossible &&
  replicaManager.observerIsolation.disconnects(request.context, request.body()) =>
  requestChannel.closeConnection(request, java.util.Collections.emptyMap())
case _ if ObserverIsolation.isPossible &&
  replicaManager.observerIsolation.hidesCoordinator(request.context, request.body()) =>
  requestHelper.sendErrorResponseMaybeThrottle(request, Errors.COORDINATOR_NOT_AVAILABLE.exception)
// endregion

// region isolation/produce: a broker that is cut off from the cluster sends transactional producers elsewhere
case _ if ObserverIsolation.isPossible &&
  replicaManager.observerIsolation.redirectsProducer(request.context, request.body()) =>
  requestHelper.sendErrorResponseMaybeThrottle(request, Errors.NOT_LEADER_OR_FOLLOWER.exception)
// endregion

// region isolation-metadata: a broker that is cut off from the cluster hides leaders that may have been replaced
if (ObserverIsolation.isPossible)
  completeTopicMetadata.foreach(replicaManager.observerIsolation.hideLeaders(request.context, _))

// endregion

// region gossip/answer: accept lease and lag data (see ObserverGossip) only from brokers, as failovers rely on it
def withGossip(response: FetchResponse): FetchResponse = {
  def isFromBroker = authHelper.authorize(request.context, CLUSTER_ACTION, CLUSTER, CLUSTER_NAME)
  if (ObserverGossip.isAsked(fetchRequest) && isFromBroker) {
    val fetched = responsePartitionData.filter(_._2.error == Errors.NONE).map(_._1.topicPartition)
    replicaManager.observerGossip.answer(fetchRequest, fetched.asJava, response)
  }
  response
}
// endregion

// region gossip: the leader adds its lease and lag data to the fetch response
withGossip(UPSTREAM)
// endregion

// region hold/declare: clients wait while a failover repairs their transactions and groups; see ObserverHold
private def rejectIfHeld(request: Request): Boolean = {
  def ifPermitted(operation: AclOperation, kind: ResourceType, name: String, partition: Int) =
    if (authHelper.authorize(request.context, operation, kind, name, false, false, 1)) partition else ObserverHold.DENIED
  val error = ObserverHold.admit(request.context, request.body(),
    group => ifPermitted(READ, GROUP, group, groupCoordinator.partitionFor(group)),
    id => ifPermitted(WRITE, TRANSACTIONAL_ID, id, txnCoordinator.partitionFor(id)))
  if (error != Errors.NONE) requestHelper.sendErrorResponseMaybeThrottle(request, error.exception)
  error != Errors.NONE
}

// endregion

// region hold: a held request is not handled
case _ if ObserverHold.isSet && rejectIfHeld(request) =>
// endregion

// region hold-markers/declare: whether a held marker has paused this request's connection
var isPaused = false
// endregion

// region hold-markers: the coordinator sends a held marker again, as it does if the partition has moved
case _ if ObserverHold.isSet && ObserverHold.holdsMarker(request.context, marker.producerId) =>
  // The coordinator retries without a backoff, so pause its connection. Kafka allows that once per request.
  if (!isPaused) requestHelper.throttle(quotas.request, request, 250)
  isPaused = true
  currentErrors.put(partition, Errors.NOT_LEADER_OR_FOLLOWER)
// endregion

// region hold-markers/respond: Kafka sends no response if it skips the last marker after it has written the others
if (UPSTREAM == 0 && skippedMarkers + 1 < markers.size)
  requestHelper.sendResponseExemptThrottle(request, new WriteTxnMarkersResponse(errors))
// endregion
