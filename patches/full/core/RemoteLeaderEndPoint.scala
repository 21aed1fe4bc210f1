// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// The full profile's hunks for upstream's RemoteLeaderEndPoint.scala; see anchors/RemoteLeaderEndPoint.yaml.

// region lineage-session/declare: a new fetch session may reach a leader that has restarted; see ObserverLineage
private class SessionWatcher(sender: BlockingSend, replicas: ReplicaManager, fetch: FetchRequest.Builder) {
  def sendRequest(request: org.apache.kafka.common.requests.AbstractRequest.Builder[FetchRequest]) =
    sender.sendRequest(ObserverLineage.watchSessions(request, () => onNewSession()))

  private def onNewSession(): Unit = fetch.fetchData.keySet.forEach { tp =>
    if (ObserverReplicas.of(tp.topic).isConfigured) replicas.onlinePartition(tp).foreach(_.lineage.onNewSession())
  }
}

// endregion

// region lineage-session: shadow the sender with one that notifies the partitions of a new fetch session
val blockingSender = new SessionWatcher(this.blockingSender, replicaManager, fetchRequest)
// endregion

// region gossip/declare: replica fetches carry lease and lag data ("gossip") in a tagged field; see ObserverGossip
private var gossipFetcher: ObserverGossip#Fetcher = _

private def gossip: ObserverGossip#Fetcher = {
  if (gossipFetcher == null) gossipFetcher = replicaManager.observerGossip.newFetcher(brokerEndPoint().id)
  gossipFetcher
}

// endregion

// region gossip/ask: a follower adds its gossip to the fetch request
if (ObserverGossip.isEnabled) gossip.ask(fetchRequest) else UPSTREAM
// endregion

// region gossip/response: a follower reads the leader's gossip
if (ObserverGossip.isEnabled) gossip.onResponse(fetchResponse)
// endregion
