# Makes the Prometheus Operator scrape 'observerctl watch'. Add the labels that your Prometheus selects on, both here
# and in prometheus-rule.yaml.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: observerctl-watch
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: observerctl-watch}
  podMetricsEndpoints:
    - port: metrics
      interval: 15s
      # The rules rely on this job name, and on a cluster label that is unique per Kafka cluster.
      relabelings:
        - {action: replace, targetLabel: job, replacement: observer-patch}
        - {action: replace, targetLabel: cluster, replacement: ledger}
