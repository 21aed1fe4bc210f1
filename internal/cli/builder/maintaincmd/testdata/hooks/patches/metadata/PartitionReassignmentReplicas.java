// region reassignment: a hunk in Java
(ObserverReplicas.exclude(newTargetReplicas))
// endregion
