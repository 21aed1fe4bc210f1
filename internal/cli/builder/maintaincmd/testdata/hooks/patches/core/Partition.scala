// region roles: a text that differs between releases
private class Roles(val replicas: Seq[Int] = ObserverReplicas.all.asScala)
// endregion

// region hw-wait: lines of its own
mayJoinIsr(replica.brokerId) &&
// endregion

// region delete-records: deleting records changes a part of upstream's line
UPSTREAM.filterNot(replica => isObserver(replica.brokerId))
// endregion
