# Alerts on the metrics of 'observerctl watch'.
# Targets need the job name and the cluster label of prometheus.yaml. See docs/operate/monitoring.md.
# The annotation "findings" lists the IDs under which 'observerctl status' reports the same problem.
groups:
  - name: observerctl-watch
    rules:
      - alert: KafkaPartitionsOffline
        expr: max by (cluster) (observer_patch_partitions{state="leaderless"}) > 0
        for: 1m
        labels: {severity: critical, source: watch}
        annotations:
          summary: Partitions have no leader
          description: "Reads and writes fail on {{ $value }} partition(s)."
          findings: no-leader
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#kafkapartitionsoffline

      - alert: KafkaPartitionsUnderMinIsr
        expr: max by (cluster) (observer_patch_partitions{state="below_min_isr"}) > 0
        for: 1m
        labels: {severity: critical, source: watch}
        annotations:
          summary: Partitions are below min.insync.replicas
          description: "Writes with acks=all fail on {{ $value }} partition(s)."
          findings: below-min-isr
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#kafkapartitionsunderminisr

      - alert: KafkaObserverMaxLagExceeded # needs the full profile
        expr: max by (cluster) (observer_patch_partitions{state="max_lag_exceeded"}) > 0
        for: 2m
        labels: {severity: critical, source: watch}
        annotations:
          summary: Writes are rejected because no observer is within the lag limit
          description: "Writes with acks=all fail on {{ $value }} partition(s)."
          findings: max-lag-exceeded
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#kafkaobservermaxlagexceeded

      - alert: KafkaObserverLeaseExpired # needs the full profile
        expr: max by (cluster) (observer_patch_partitions{state="lease_expired"}) > 0
        for: 2m
        labels: {severity: critical, source: watch}
        annotations:
          summary: Writes are rejected because a leader has lost its lease
          description: "Writes with acks=all fail on {{ $value }} partition(s)."
          findings: lease-expired
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#kafkaobserverleaseexpired

      - alert: KafkaQuorumLost
        expr: max by (cluster) (observer_patch_quorum_available) == 0
        for: 1m
        labels: {severity: critical, source: watch}
        annotations:
          summary: There is no active controller
          description: "Leader elections, ISR changes and promotions are impossible."
          findings: quorum-lost
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#kafkaquorumlost

      - alert: KafkaObserverDiverged
        expr: max by (cluster, broker) (observer_patch_replicas{condition="diverged"}) > 0
        for: 1m
        labels: {severity: critical, source: watch}
        annotations:
          summary: A replica has records that its leader lacks
          description: "{{ $value }} replica(s) on broker {{ $labels.broker }} may hold lost records."
          findings: replica-diverged, records-lost
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#kafkaobserverdiverged

      - alert: KafkaObserverRecordsSaved # needs the full profile
        expr: max by (cluster, broker) (observer_patch_saved_bytes) > 0
        for: 1m
        labels: {severity: warning, source: watch}
        annotations:
          summary: An observer has saved records from truncation
          description: "Broker {{ $labels.broker }} holds {{ $value | humanize1024 }}B that a leader may have acknowledged and lost."
          findings: recovery-open
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#kafkaobserverrecordssaved

      - alert: KafkaRecoveryOpen # needs the full profile
        expr: max by (cluster) (observer_patch_recovery_open) > 0
        for: 1m
        labels: {severity: warning, source: watch}
        annotations:
          summary: A recovery is not finished
          description: "Acknowledged records may be missing, or durability lowered; 'observerctl status' lists the next steps."
          findings: recovery-open
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#kafkarecoveryopen

      - alert: KafkaBrokerOffline
        expr: min by (cluster, broker) (observer_patch_broker_up) == 0
        for: 5m
        labels: {severity: warning, source: watch}
        annotations:
          summary: A broker is offline
          description: "Broker {{ $labels.broker }} is fenced or unresponsive."
          findings: broker-offline, broker-unresponsive
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#kafkabrokeroffline

      - alert: KafkaPartitionsUnderReplicated
        expr: max by (cluster) (observer_patch_under_replicated_partitions) > 0
        for: 5m
        labels: {severity: warning, source: watch}
        annotations:
          summary: Partitions are under-replicated
          description: "A full replica is outside the ISR on {{ $value }} partition(s)."
          findings: under-replicated
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#kafkapartitionsunderreplicated

      # Conditions are summed, so that alternating between them does not restart the timer.
      - alert: KafkaObserverUnhealthy
        expr: |
          max by (cluster, broker) (
            sum without (condition) (observer_patch_replicas{role="observer", condition=~"offline|stalled|lagging"})
          ) > 0
        for: 5m
        labels: {severity: warning, source: watch}
        annotations:
          summary: An observer is offline or behind
          description: "{{ $value }} observer replica(s) on broker {{ $labels.broker }} are not ready for failover."
          findings: observer-behind, observer-copying, log-directory-failed, broker-offline
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#kafkaobserverunhealthy

      # Set the threshold to your RPO. Wrong record timestamps can silence this alert, but not KafkaObserverUnhealthy.
      - alert: KafkaObserverLagHigh
        expr: max by (cluster) (observer_patch_observer_lag_seconds or observer_patch_observer_lag_estimated_seconds) > 30
        for: 5m
        labels: {severity: warning, source: watch}
        annotations:
          summary: Observer lag exceeds 30 seconds
          description: "A partition's best remote copy lags by about {{ $value | humanizeDuration }}."
          findings: observer-behind, observer-copying
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#kafkaobserverlaghigh

      - alert: KafkaObserverPromoted
        expr: group by (cluster) (observer_patch_replicas{role="observer", condition="in_sync"} > 0)
        for: 1m
        labels: {severity: warning, source: watch}
        annotations:
          summary: An observer has been promoted
          description: "Writes with acks=all wait for an observer."
          findings: observer-in-isr
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#kafkaobserverpromoted

      - alert: KafkaPartitionsUnprotected
        expr: max by (cluster) (observer_patch_protection_partitions{state="unprotected"}) > 0
        for: 15m
        labels: {severity: warning, source: watch}
        annotations:
          summary: Partitions have no observer
          description: "There is no observer to fail over to on {{ $value }} partition(s)."
          findings: unprotected
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#kafkapartitionsunprotected

      - alert: KafkaControllerOffline
        expr: max by (cluster) (observer_patch_quorum_voters{state="offline"}) > 0
        for: 5m
        labels: {severity: warning, source: watch}
        annotations:
          summary: A controller is offline
          description: "{{ $value }} voter(s) no longer fetch the metadata log."
          findings: controller-offline
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#kafkacontrolleroffline

      # A single controller is not meant to be fault-tolerant.
      - alert: KafkaQuorumAtRisk
        expr: |
          min by (cluster) (observer_patch_quorum_rack_tolerance) == 0
          and on (cluster) observer_patch_quorum_voters{state="online"} > 1
        for: 15m
        labels: {severity: warning, source: watch}
        annotations:
          summary: One rack outage can break the controller quorum
          description: "Observers could not be promoted after that outage."
          findings: quorum-placement, rack-loss
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#kafkaquorumatrisk

      # Covers the problems that 'observerctl status' reports and that have no specific alert.
      - alert: KafkaClusterUnhealthy
        expr: min by (cluster) (observer_patch_verdict{verdict="ok"}) == 0
        for: 30m
        labels: {severity: warning, source: watch}
        annotations:
          summary: The status check keeps failing
          description: "Run 'observerctl status' for the cause and the next steps."
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#kafkaclusterunhealthy

      # The second case is a target that has vanished from service discovery.
      - alert: ObserverWatchDown
        expr: |
          group by (cluster, instance) (
            up{job="observer-patch"} == 0
            or (last_over_time(observer_patch_up[1d]) unless on (cluster) observer_patch_up)
          )
        for: 2m
        labels: {severity: critical, source: watch}
        annotations:
          summary: watch cannot be scraped
          description: "No alert can fire from the metrics of {{ $labels.instance }}."
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#observerwatchdown

      # Intermittent failures count too, because each one restarts the timers of the other alerts.
      - alert: ObserverWatchScanFailing
        expr: observer_patch_up == 0 or changes(observer_patch_up[15m]) > 4
        for: 2m
        labels: {severity: critical, source: watch}
        annotations:
          summary: watch cannot reach the cluster
          description: "Scans by {{ $labels.instance }} fail, so the state of the cluster is unknown."
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#observerwatchscanfailing

      - alert: ObserverWatchScanIncomplete
        expr: observer_patch_scan_complete == 0
        for: 5m
        labels: {severity: warning, source: watch}
        annotations:
          summary: watch cannot read part of the cluster
          description: "{{ $labels.instance }} may miss faults."
          findings: snapshot-incomplete, replica-unreadable, broker-state-unknown, broker-unresponsive
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#observerwatchscanincomplete

      - alert: ObserverWatchAuditLogUnwritable
        expr: observer_patch_audit_log_writable == 0
        for: 2m
        labels: {severity: critical, source: watch}
        annotations:
          summary: watch cannot write its audit log
          description: "{{ $labels.instance }} will not promote or demote."
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#observerwatchauditlogunwritable

      - alert: ObserverWatchNotAuthorized
        expr: observer_patch_missing_permissions > 0
        for: 2m
        labels: {severity: critical, source: watch}
        annotations:
          summary: watch lacks the ACLs to act
          description: "{{ $labels.instance }} will not promote or protect."
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#observerwatchnotauthorized

      - alert: ObserverWatchActionFailed
        expr: increase(observer_patch_actions_total{result="failure"}[15m]) > 0
        labels: {severity: warning, source: watch}
        annotations:
          summary: A promotion or demotion has failed
          description: "{{ $labels.instance }} failed to {{ $labels.action }} a broker in the last 15 minutes."
          runbook_url: file:///usr/share/doc/observer-patch/docs/operate/monitoring.md#observerwatchactionfailed
