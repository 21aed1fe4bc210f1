# A 3+1 cluster for Strimzi 1.2.0: full replicas in zones a, b and c, and an observer in zone d.
# docs/ship/kubernetes.md says what to change, and how to deploy it.
apiVersion: kafka.strimzi.io/v1
kind: Kafka
metadata:
  name: ledger
spec:
  kafka:
    # Change these together: the operator cannot detect the Kafka version of an image.
    version: 4.3.1
    image: registry.example/strimzi-kafka:4.3.1-observer
    rack:
      type: topology-label
      topologyKey: topology.kubernetes.io/zone
    listeners:
      - name: tls
        port: 9093
        type: internal
        tls: true
        authentication:
          type: tls
    authorization:
      type: simple
    # The observer.* settings do not belong here. 'observerctl protect' stores them in the cluster.
    config:
      min.insync.replicas: 2
      # These count the full replicas. 'watch --protect' adds the observer.
      default.replication.factor: 3
      offsets.topic.replication.factor: 3
      transaction.state.log.replication.factor: 3
      transaction.state.log.min.isr: 2
      share.coordinator.state.topic.replication.factor: 3
      share.coordinator.state.topic.min.isr: 2
      # Consumers that set client.rack read from the replica in their own zone. Reading from the observer needs
      # the full profile.
      replica.selector.class: org.apache.kafka.common.replica.RackAwareReplicaSelector
  entityOperator:
    # Creates the certificate and the ACLs for the KafkaUser in watch.yaml.
    userOperator: {}
