# A sample configuration. The rules rely on the job names, and on a cluster label that is unique per Kafka cluster.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts-watch.yaml
  - alerts-jmx.yaml

scrape_configs:
  - job_name: observer-patch
    static_configs:
      - targets: ["watch:9476"]
        labels: {cluster: prod}

  # Every broker and every controller.
  - job_name: kafka
    static_configs:
      - targets: ["kafka-1:9404", "kafka-2:9404", "kafka-3:9404", "kafka-4:9404"]
        labels: {cluster: prod}
