// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
// Hunks for upstream's RemoteLeaderEndPoint.scala; see anchors/RemoteLeaderEndPoint.yaml.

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
