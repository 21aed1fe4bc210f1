# One pool per node, so that each node id has a known zone.
#
#   zone         a    b    c    d             e
#   broker       1    2    3    4 (observer)
#   controller   101  102  103  104           105
#
# Automatic promotion of the observer needs a controller quorum. Five controllers in five zones keep their quorum when
# any two zones are lost. If you have no fifth zone, delete controller-d and controller-e; docs/start/concepts.md
# explains the consequences.
apiVersion: kafka.strimzi.io/v1
kind: KafkaNodePool
metadata:
  name: broker-a
  labels: {strimzi.io/cluster: ledger}
  annotations: {strimzi.io/next-node-ids: "[1]"}
spec:
  roles: [broker]
  replicas: 1
  storage: {type: persistent-claim, size: 500Gi}
  resources:
    requests: {cpu: "2", memory: 8Gi}
    limits: {memory: 8Gi}
  template:
    pod:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: kubernetes.io/arch, operator: In, values: [arm64]}
                  - {key: topology.kubernetes.io/zone, operator: In, values: [zone-a]}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaNodePool
metadata:
  name: broker-b
  labels: {strimzi.io/cluster: ledger}
  annotations: {strimzi.io/next-node-ids: "[2]"}
spec:
  roles: [broker]
  replicas: 1
  storage: {type: persistent-claim, size: 500Gi}
  resources:
    requests: {cpu: "2", memory: 8Gi}
    limits: {memory: 8Gi}
  template:
    pod:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: kubernetes.io/arch, operator: In, values: [arm64]}
                  - {key: topology.kubernetes.io/zone, operator: In, values: [zone-b]}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaNodePool
metadata:
  name: broker-c
  labels: {strimzi.io/cluster: ledger}
  annotations: {strimzi.io/next-node-ids: "[3]"}
spec:
  roles: [broker]
  replicas: 1
  storage: {type: persistent-claim, size: 500Gi}
  resources:
    requests: {cpu: "2", memory: 8Gi}
    limits: {memory: 8Gi}
  template:
    pod:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: kubernetes.io/arch, operator: In, values: [arm64]}
                  - {key: topology.kubernetes.io/zone, operator: In, values: [zone-c]}
---
# This is an ordinary broker until you run 'observerctl protect --observer 4', which makes its replicas observers.
apiVersion: kafka.strimzi.io/v1
kind: KafkaNodePool
metadata:
  name: observer-d
  labels: {strimzi.io/cluster: ledger}
  annotations: {strimzi.io/next-node-ids: "[4]"}
spec:
  roles: [broker]
  replicas: 1
  storage: {type: persistent-claim, size: 500Gi}
  resources:
    requests: {cpu: "2", memory: 8Gi}
    limits: {memory: 8Gi}
  template:
    pod:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: kubernetes.io/arch, operator: In, values: [arm64]}
                  - {key: topology.kubernetes.io/zone, operator: In, values: [zone-d]}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaNodePool
metadata:
  name: controller-a
  labels: {strimzi.io/cluster: ledger}
  annotations: {strimzi.io/next-node-ids: "[101]"}
spec:
  roles: [controller]
  replicas: 1
  storage: {type: persistent-claim, size: 20Gi}
  resources:
    requests: {cpu: 500m, memory: 2Gi}
    limits: {memory: 2Gi}
  template:
    pod:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: kubernetes.io/arch, operator: In, values: [arm64]}
                  - {key: topology.kubernetes.io/zone, operator: In, values: [zone-a]}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaNodePool
metadata:
  name: controller-b
  labels: {strimzi.io/cluster: ledger}
  annotations: {strimzi.io/next-node-ids: "[102]"}
spec:
  roles: [controller]
  replicas: 1
  storage: {type: persistent-claim, size: 20Gi}
  resources:
    requests: {cpu: 500m, memory: 2Gi}
    limits: {memory: 2Gi}
  template:
    pod:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: kubernetes.io/arch, operator: In, values: [arm64]}
                  - {key: topology.kubernetes.io/zone, operator: In, values: [zone-b]}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaNodePool
metadata:
  name: controller-c
  labels: {strimzi.io/cluster: ledger}
  annotations: {strimzi.io/next-node-ids: "[103]"}
spec:
  roles: [controller]
  replicas: 1
  storage: {type: persistent-claim, size: 20Gi}
  resources:
    requests: {cpu: 500m, memory: 2Gi}
    limits: {memory: 2Gi}
  template:
    pod:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: kubernetes.io/arch, operator: In, values: [arm64]}
                  - {key: topology.kubernetes.io/zone, operator: In, values: [zone-c]}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaNodePool
metadata:
  name: controller-d
  labels: {strimzi.io/cluster: ledger}
  annotations: {strimzi.io/next-node-ids: "[104]"}
spec:
  roles: [controller]
  replicas: 1
  storage: {type: persistent-claim, size: 20Gi}
  resources:
    requests: {cpu: 500m, memory: 2Gi}
    limits: {memory: 2Gi}
  template:
    pod:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: kubernetes.io/arch, operator: In, values: [arm64]}
                  - {key: topology.kubernetes.io/zone, operator: In, values: [zone-d]}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaNodePool
metadata:
  name: controller-e
  labels: {strimzi.io/cluster: ledger}
  annotations: {strimzi.io/next-node-ids: "[105]"}
spec:
  roles: [controller]
  replicas: 1
  storage: {type: persistent-claim, size: 20Gi}
  resources:
    requests: {cpu: 500m, memory: 2Gi}
    limits: {memory: 2Gi}
  template:
    pod:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: kubernetes.io/arch, operator: In, values: [arm64]}
                  - {key: topology.kubernetes.io/zone, operator: In, values: [zone-e]}
