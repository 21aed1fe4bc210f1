# Configuration of the Prometheus JMX exporter, for brokers and controllers. See docs/operate/monitoring.md.
lowercaseOutputName: true

# No MBean here is per partition, so the number of series is constant.
includeObjectNames:
  - kafka.server:type=ReplicaManager,name=*
  - kafka.server:type=broker-metadata-metrics
  - kafka.controller:type=KafkaController,name=*

rules:
  - pattern: kafka\.(server|controller)<type=(ReplicaManager|KafkaController), name=(\w+)><>Value
    name: kafka_$1_$2_$3
    type: GAUGE
  - pattern: kafka\.server<type=broker-metadata-metrics><>last-applied-record-lag-ms
    name: kafka_server_metadata_last_applied_record_lag_ms
    type: GAUGE
