# Run by 'make test'. Each check lists all firing alerts, so it also proves that the others are silent.
# Cluster a has the fault. Cluster b is healthy, and must neither trigger nor suppress an alert.
rule_files: [alerts-watch.yaml, alerts-jmx.yaml]

tests:
  - name: an outage fires once with two watchers
    interval: 1m
    input_series:
      - series: observer_patch_partitions{cluster="a", state="leaderless"}
        values: 1x40
      - series: observer_patch_partitions{cluster="b", state="leaderless"}
        values: 0x40
      - series: observer_patch_partitions{cluster="a", state="leaderless", instance="second"}
        values: 1x40
      - series: observer_patch_partitions{cluster="a", state="below_min_isr"}
        values: 1x40
      - series: observer_patch_partitions{cluster="b", state="below_min_isr"}
        values: 0x40
      - series: kafka_controller_kafkacontroller_offlinepartitionscount{cluster="a"}
        values: 1x40
      - series: kafka_controller_kafkacontroller_offlinepartitionscount{cluster="b"}
        values: 0x40
      - series: kafka_server_replicamanager_underminisrpartitioncount{cluster="a"}
        values: 1x40
      - series: kafka_server_replicamanager_underminisrpartitioncount{cluster="b"}
        values: 0x40
    promql_expr_test:
      - expr: &firing count by (alertname, cluster, source) (ALERTS{alertstate="firing"})
        eval_time: 0m
        exp_samples: []
      - expr: *firing
        eval_time: 1m
        exp_samples:
          - {labels: '{alertname="KafkaPartitionsOffline", cluster="a", source="watch"}', value: 1}
          - {labels: '{alertname="KafkaPartitionsOffline", cluster="a", source="jmx"}', value: 1}
          - {labels: '{alertname="KafkaPartitionsUnderMinIsr", cluster="a", source="watch"}', value: 1}
          - {labels: '{alertname="KafkaPartitionsUnderMinIsr", cluster="a", source="jmx"}', value: 1}

  - name: lasting refusals fire, those of leader changes in a rolling restart do not
    interval: 15s
    input_series:
      - series: observer_patch_partitions{cluster="a", state="max_lag_exceeded"}
        values: 0 1x19 0x20
      - series: observer_patch_partitions{cluster="b", state="max_lag_exceeded"}
        values: 0x3 1 0x40
      - series: kafka_server_replicamanager_observermaxlagrefusedcount{cluster="a"}
        values: 0+15x20 300x20
      - series: kafka_server_replicamanager_observermaxlagrefusedcount{cluster="b"}
        values: 0x3 900x4 1800x4 2700x4 0x4 900x20
      - series: observer_patch_partitions{cluster="a", state="lease_expired"}
        values: 0 1x19 0x20
      - series: observer_patch_partitions{cluster="b", state="lease_expired"}
        values: 0x3 1 0x40
      - series: kafka_server_replicamanager_observerleaserefusedcount{cluster="a"}
        values: 0+15x20 300x20
      - series: kafka_server_replicamanager_observerleaserefusedcount{cluster="b"}
        values: 0x3 900x4 1800x4 2700x4 0x4 900x20
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples: []
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="KafkaObserverMaxLagExceeded", cluster="a", source="watch"}', value: 1}
          - {labels: '{alertname="KafkaObserverMaxLagExceeded", cluster="a", source="jmx"}', value: 1}
          - {labels: '{alertname="KafkaObserverLeaseExpired", cluster="a", source="watch"}', value: 1}
          - {labels: '{alertname="KafkaObserverLeaseExpired", cluster="a", source="jmx"}', value: 1}
      - expr: *firing
        eval_time: 6m
        exp_samples: []

  - name: a lease alert outlasts the refusals, until the broker has metadata again
    interval: 15s
    input_series:
      - series: kafka_server_replicamanager_observerleaserefusedcount{cluster="a"}
        values: 0 3x60
      - series: kafka_server_metadata_last_applied_record_lag_ms{cluster="a"}
        values: 0+15000x40 200x20
      - series: kafka_server_replicamanager_observerleaserefusedcount{cluster="b"}
        values: 0x60
      - series: kafka_server_metadata_last_applied_record_lag_ms{cluster="b"}
        values: 0+15000x60
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="KafkaObserverLeaseExpired", cluster="a", source="jmx"}', value: 1}
      - expr: *firing
        eval_time: 12m
        exp_samples: []

  - name: an offline broker fires, a restart does not
    interval: 1m
    input_series:
      - series: observer_patch_broker_up{cluster="a"}
        values: 0x40
      - series: observer_patch_broker_up{cluster="b"}
        values: 0x4 1x9
      - series: observer_patch_under_replicated_partitions{cluster="a"}
        values: 1x40
      - series: observer_patch_under_replicated_partitions{cluster="b"}
        values: 1x4 0x9
      - series: kafka_controller_kafkacontroller_fencedbrokercount{cluster="a"}
        values: 1x40
      - series: kafka_controller_kafkacontroller_fencedbrokercount{cluster="b"}
        values: 1x4 0x9
      - series: kafka_server_replicamanager_underreplicatedpartitions{cluster="a"}
        values: 1x40
      - series: kafka_server_replicamanager_underreplicatedpartitions{cluster="b"}
        values: 1x4 0x9
      - series: up{cluster="a", job="kafka"}
        values: 0x40
      - series: up{cluster="b", job="kafka"}
        values: 0x4 1x9
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="KafkaBrokerOffline", cluster="a", source="watch"}', value: 1}
          - {labels: '{alertname="KafkaBrokerOffline", cluster="a", source="jmx"}', value: 1}
          - {labels: '{alertname="KafkaPartitionsUnderReplicated", cluster="a", source="watch"}', value: 1}
          - {labels: '{alertname="KafkaPartitionsUnderReplicated", cluster="a", source="jmx"}', value: 1}
          - {labels: '{alertname="KafkaNodeDown", cluster="a", source="jmx"}', value: 1}

  - name: an observer alternates between unhealthy conditions
    interval: 1m
    input_series:
      - series: observer_patch_replicas{cluster="a", role="observer", condition="offline"}
        values: 1 1 0 0 0 0 0
      - series: observer_patch_replicas{cluster="a", role="observer", condition="stalled"}
        values: 0 0 1 0 1 0 0
      - series: observer_patch_replicas{cluster="a", role="observer", condition="lagging"}
        values: 0 0 0 1 0 1 0
      - series: observer_patch_replicas{cluster="b", role="observer", condition="caught_up"}
        values: 1x40
      - series: kafka_server_replicamanager_observercount{cluster="a"}
        values: 2x40
      - series: kafka_server_replicamanager_observercount{cluster="b"}
        values: 2x40
      - series: kafka_server_replicamanager_observercaughtupcount{cluster="a"}
        values: 1x5 2
      - series: kafka_server_replicamanager_observercaughtupcount{cluster="b"}
        values: 2x40
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="KafkaObserverUnhealthy", cluster="a", source="watch"}', value: 1}
          - {labels: '{alertname="KafkaObserverUnhealthy", cluster="a", source="jmx"}', value: 1}
      - expr: *firing
        eval_time: 6m
        exp_samples: []

  - name: both lag thresholds are 30 seconds
    interval: 1m
    input_series:
      - series: observer_patch_observer_lag_estimated_seconds{cluster="a"}
        values: 31x40
      - series: observer_patch_observer_lag_seconds{cluster="b"}
        values: 30x40
      - series: kafka_server_replicamanager_observermaxlagms{cluster="a"}
        values: 31000x40
      - series: kafka_server_replicamanager_observermaxlagms{cluster="b"}
        values: 30000x40
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="KafkaObserverLagHigh", cluster="a", source="watch"}', value: 1}
          - {labels: '{alertname="KafkaObserverLagHigh", cluster="a", source="jmx"}', value: 1}

  - name: promotion by the brokers
    interval: 1m
    input_series:
      - series: observer_patch_replicas{cluster="a", role="observer", condition="in_sync"}
        values: 1x40
      - series: observer_patch_replicas{cluster="b", role="observer", condition="in_sync"}
        values: 0x40
      - series: observer_patch_replicas{cluster="b", role="full", condition="in_sync"}
        values: 1x40
      - series: kafka_server_replicamanager_observerinisrcount{cluster="a"}
        values: 1x40
      - series: kafka_server_replicamanager_observerinisrcount{cluster="b"}
        values: 0x40
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples:
          - {labels: '{alertname="KafkaObserverPromoted", cluster="a", source="watch"}', value: 1}
          - {labels: '{alertname="KafkaObserverPromoted", cluster="a", source="jmx"}', value: 1}

  - name: promotion by a change of the list
    interval: 1m
    input_series:
      # In cluster a, one of two observers is promoted. In cluster b, the only one was, before the first scrape.
      - series: kafka_server_replicamanager_observerlisted{cluster="a", instance="4"}
        values: 1 0x40
      - series: kafka_server_replicamanager_observerlisted{cluster="a", instance="5"}
        values: 1x40
      - series: kafka_server_replicamanager_observercount{cluster="a", instance="1"}
        values: 60 30x40
      - series: kafka_server_replicamanager_observerlisted{cluster="b", instance="4"}
        values: 0x40
      - series: kafka_server_replicamanager_observercount{cluster="b", instance="1"}
        values: 0x40
      # In cluster c, the promotion was undone.
      - series: kafka_server_replicamanager_observerlisted{cluster="c", instance="4"}
        values: 1 0x10 1x30
      - series: kafka_server_replicamanager_observercount{cluster="c", instance="1"}
        values: 60 0x10 60x30
      # In cluster d, a switchover has exchanged the roles.
      - series: kafka_server_replicamanager_observerlisted{cluster="d", instance="4"}
        values: 1 0x40
      - series: kafka_server_replicamanager_observerlisted{cluster="d", instance="1"}
        values: 0 1x40
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="KafkaObserverPromoted", cluster="a", source="jmx"}', value: 1}
          - {labels: '{alertname="KafkaPartitionsUnprotected", cluster="b", source="jmx"}', value: 1}

  - name: no partition has an observer
    interval: 1m
    input_series:
      - series: kafka_server_replicamanager_observercount{cluster="a", instance="1"}
        values: 0x40
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="KafkaPartitionsUnprotected", cluster="a", source="jmx"}', value: 1}

  - name: a promotion by watch matters only while an observer is in an ISR
    interval: 1m
    input_series:
      - series: observer_patch_replicas{cluster="a", role="observer", condition="in_sync"}
        values: 1x40
      - series: observer_patch_replicas{cluster="b", role="observer", condition="in_sync"}
        values: 0x40
      - series: observer_patch_promotions{cluster="b"}
        values: 1x40
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples:
          - {labels: '{alertname="KafkaObserverPromoted", cluster="a", source="watch"}', value: 1}

  - name: saved records outlast the divergence
    interval: 1m
    input_series:
      - series: observer_patch_replicas{cluster="a", role="observer", condition="diverged"}
        values: 1 1 0
      - series: observer_patch_replicas{cluster="b", role="observer", condition="diverged"}
        values: 0x40
      - series: kafka_server_replicamanager_observerdivergedcount{cluster="a"}
        values: 1 1 0
      - series: kafka_server_replicamanager_observerdivergedcount{cluster="b"}
        values: 0x40
      - series: observer_patch_saved_bytes{cluster="a"}
        values: 100x40
      - series: observer_patch_saved_bytes{cluster="b"}
        values: 0x40
      - series: kafka_server_replicamanager_observersavedbytes{cluster="a"}
        values: 100x40
      - series: kafka_server_replicamanager_observersavedbytes{cluster="b"}
        values: 0x40
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples:
          - {labels: '{alertname="KafkaObserverDiverged", cluster="a", source="watch"}', value: 1}
          - {labels: '{alertname="KafkaObserverDiverged", cluster="a", source="jmx"}', value: 1}
          - {labels: '{alertname="KafkaObserverRecordsSaved", cluster="a", source="watch"}', value: 1}
          - {labels: '{alertname="KafkaObserverRecordsSaved", cluster="a", source="jmx"}', value: 1}
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="KafkaObserverRecordsSaved", cluster="a", source="watch"}', value: 1}
          - {labels: '{alertname="KafkaObserverRecordsSaved", cluster="a", source="jmx"}', value: 1}

  - name: a recovery fires until it is closed
    interval: 1m
    input_series:
      - series: observer_patch_recovery_open{cluster="a"}
        values: 1x9 0
      - series: observer_patch_recovery_open{cluster="b"}
        values: 0x40
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="KafkaRecoveryOpen", cluster="a", source="watch"}', value: 1}
      - expr: *firing
        eval_time: 10m
        exp_samples: []

  - name: unprotected partitions fire, exempt ones do not
    interval: 1m
    input_series:
      - series: observer_patch_protection_partitions{cluster="a", state="unprotected"}
        values: 1x40
      - series: observer_patch_protection_partitions{cluster="b", state="unprotected"}
        values: 0x40
      - series: observer_patch_protection_partitions{cluster="b", state="exempt"}
        values: 1x40
      - series: observer_patch_verdict{cluster="a", verdict="ok"}
        values: 0x40
      - series: observer_patch_verdict{cluster="b", verdict="ok"}
        values: 1x40
    promql_expr_test:
      - expr: *firing
        eval_time: 14m
        exp_samples: []
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="KafkaPartitionsUnprotected", cluster="a", source="watch"}', value: 1}
          - {labels: '{alertname="KafkaClusterUnhealthy", cluster="a", source="watch"}', value: 1}

  - name: the quorum is lost, then the last controller
    interval: 1m
    input_series:
      - series: observer_patch_quorum_available{cluster="a"}
        values: 0x40
      - series: observer_patch_quorum_available{cluster="b"}
        values: 1x40
      - series: kafka_server_replicamanager_leadercount{cluster="a"}
        values: 1x40
      - series: kafka_server_replicamanager_leadercount{cluster="b"}
        values: 1x40
      - series: kafka_controller_kafkacontroller_activecontrollercount{cluster="a"}
        values: 0 0 stale
      - series: kafka_controller_kafkacontroller_activecontrollercount{cluster="b"}
        values: 1x40
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples:
          - {labels: '{alertname="KafkaQuorumLost", cluster="a", source="watch"}', value: 1}
          - {labels: '{alertname="KafkaQuorumLost", cluster="a", source="jmx"}', value: 1}
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="KafkaQuorumLost", cluster="a", source="watch"}', value: 1}
          - {labels: '{alertname="KafkaQuorumLost", cluster="a", source="jmx"}', value: 1}

  - name: two of three controllers are a risk, a single one is exempt
    interval: 1m
    input_series:
      - series: observer_patch_quorum_voters{cluster="a", state="online"}
        values: 2x40
      - series: observer_patch_quorum_voters{cluster="b", state="online"}
        values: 1x40
      - series: observer_patch_quorum_voters{cluster="a", state="offline"}
        values: 1x40
      - series: observer_patch_quorum_voters{cluster="b", state="offline"}
        values: 0x40
      - series: observer_patch_quorum_rack_tolerance{cluster="a"}
        values: 0x40
      - series: observer_patch_quorum_rack_tolerance{cluster="b"}
        values: 0x40
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="KafkaControllerOffline", cluster="a", source="watch"}', value: 1}
          - {labels: '{alertname="KafkaQuorumAtRisk", cluster="a", source="watch"}', value: 1}

  - name: one of two brokers runs stock jars
    interval: 1m
    input_series:
      - series: kafka_server_replicamanager_leadercount{cluster="a", instance="1"}
        values: 0x40
      - series: kafka_server_replicamanager_leadercount{cluster="a", instance="2"}
        values: 1x40
      - series: kafka_server_replicamanager_observerpatchgeneration{cluster="a", instance="2"}
        values: 2x40
      - series: kafka_controller_kafkacontroller_activecontrollercount{cluster="a"}
        values: 1x40
    promql_expr_test:
      - expr: *firing
        eval_time: 14m
        exp_samples: []
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="KafkaObserverPatchMissing", cluster="a", source="jmx"}', value: 1}

  - name: watch never started
    interval: 1m
    input_series:
      - series: up{cluster="a", job="observer-patch"}
        values: 0x40
      - series: up{cluster="b", job="observer-patch"}
        values: 1x40
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples: []
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="ObserverWatchDown", cluster="a", source="watch"}', value: 1}

  - name: a vanished watcher fires, a replaced one does not
    interval: 1m
    input_series:
      - series: observer_patch_up{cluster="a", instance="old"}
        values: 1 stale
      - series: observer_patch_up{cluster="b", instance="old"}
        values: 1 stale
      - series: observer_patch_up{cluster="b", instance="new"}
        values: _ 1x40
    promql_expr_test:
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="ObserverWatchDown", cluster="a", source="watch"}', value: 1}

  - name: scans fail continuously
    interval: 1m
    input_series:
      - series: observer_patch_up{cluster="a"}
        values: 0x40
      - series: observer_patch_up{cluster="b"}
        values: 1x40
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples: []
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="ObserverWatchScanFailing", cluster="a", source="watch"}', value: 1}

  - name: scans fail intermittently
    interval: 1m
    input_series:
      - series: observer_patch_up{cluster="a"}
        values: 1 0 1 0 1 0 1x30
      - series: observer_patch_up{cluster="b"}
        values: 1 0 1x40
    promql_expr_test:
      - expr: *firing
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="ObserverWatchScanFailing", cluster="a", source="watch"}', value: 1}
      - expr: *firing
        eval_time: 25m
        exp_samples: []

  - name: watch cannot read or act
    interval: 1m
    input_series:
      - series: observer_patch_scan_complete{cluster="a"}
        values: 0x5 1x30
      - series: observer_patch_scan_complete{cluster="b"}
        values: 1x40
      - series: observer_patch_audit_log_writable{cluster="a"}
        values: 0x5 1x30
      - series: observer_patch_audit_log_writable{cluster="b"}
        values: 1x40
      - series: observer_patch_missing_permissions{cluster="a"}
        values: 1x5 0x30
      - series: observer_patch_missing_permissions{cluster="b"}
        values: 0x40
      - series: observer_patch_actions_total{cluster="a", result="failure"}
        values: 0 1x30
      - series: observer_patch_actions_total{cluster="b", result="failure"}
        values: 3x40
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="ObserverWatchScanIncomplete", cluster="a", source="watch"}', value: 1}
          - {labels: '{alertname="ObserverWatchAuditLogUnwritable", cluster="a", source="watch"}', value: 1}
          - {labels: '{alertname="ObserverWatchNotAuthorized", cluster="a", source="watch"}', value: 1}
          - {labels: '{alertname="ObserverWatchActionFailed", cluster="a", source="watch"}', value: 1}
      - expr: *firing
        eval_time: 20m
        exp_samples: []
