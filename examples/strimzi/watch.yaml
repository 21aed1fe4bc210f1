# 'observerctl watch' exports health metrics, and adds observers to new topics. See docs/operate/monitoring.md.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: observerctl-watch
spec:
  # Only one instance may change a cluster at a time, even during an update of this Deployment.
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels: {app.kubernetes.io/name: observerctl-watch}
  template:
    metadata:
      labels: {app.kubernetes.io/name: observerctl-watch}
    spec:
      # Run in the zone without a broker, so that watch survives the outages that it should report.
      nodeSelector:
        kubernetes.io/arch: arm64
        topology.kubernetes.io/zone: zone-e
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1001
        fsGroup: 1001
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: watch
          # The brokers' image must be built with --with-observerctl.
          image: registry.example/strimzi-kafka:4.3.1-observer
          command: [observerctl]
          args:
            - watch
            - --command-config=/etc/observer-patch/config/client.properties
            - --listen=:9476
            - --protect
            - --state-dir=/var/lib/observer-patch
            # Kafka does not report the racks of dedicated controllers.
            - --controller-rack=101=zone-a,102=zone-b,103=zone-c,104=zone-d,105=zone-e
          ports:
            - {name: metrics, containerPort: 9476}
          readinessProbe:
            httpGet: {path: /metrics, port: metrics}
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            # Leaves room for the commands that you run in this pod.
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/observer-patch/config, readOnly: true}
            - {name: user, mountPath: /etc/observer-patch/user, readOnly: true}
            - {name: cluster-ca, mountPath: /etc/observer-patch/cluster-ca, readOnly: true}
            - {name: state, mountPath: /var/lib/observer-patch}
      volumes:
        - name: config
          configMap: {name: observerctl-watch}
        - name: user
          secret: {secretName: observerctl-watch}
        - name: cluster-ca
          secret: {secretName: ledger-cluster-ca-cert}
        - name: state
          persistentVolumeClaim: {claimName: observerctl-watch}
---
# The state and the audit log.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: observerctl-watch
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: observerctl-watch
data:
  client.properties: |
    bootstrap.servers=ledger-kafka-bootstrap:9093
    security.protocol=SSL
    config.providers=dir
    config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
    ssl.truststore.type=PEM
    ssl.truststore.location=/etc/observer-patch/cluster-ca/ca.crt
    ssl.keystore.type=PEM
    ssl.keystore.certificate.chain=${dir:/etc/observer-patch/user:user.crt}
    ssl.keystore.key=${dir:/etc/observer-patch/user:user.key}
---
# Enough for everyday operations and elect, but not for failover and salvage: see docs/operate/connecting.md.
apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata:
  name: observerctl-watch
  labels: {strimzi.io/cluster: ledger}
spec:
  authentication:
    type: tls
  authorization:
    type: simple
    acls:
      - resource: {type: cluster}
        operations: [Describe, DescribeConfigs, Alter, AlterConfigs]
      - resource: {type: topic, name: "*"}
        operations: [Describe, DescribeConfigs, Read, AlterConfigs]
      # Only for 'observerctl elect' and 'accept-loss'.
      - resource: {type: group, name: "*"}
        operations: [Read]
      - resource: {type: transactionalId, name: "*"}
        operations: [Write]
