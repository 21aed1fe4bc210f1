# yaml-language-server: $schema=observer-patch.schema.json
kafka: 4.4.0
# The default profile is minimal. For settings per topic, saved records and the site failover:
# profile: full
# Kafka's own Gradle build must succeed. If your network blocks Gradle's hosts, use the generated build:
# source: maven
# patches:
#   - {file: patches/fix.diff, fixes: [CVE-2026-83525]}
# Upgrades a library that Kafka ships. The digest prevents a mirror from substituting another file.
# libraries:
#   at.yawk.lz4:lz4-java: 1.11.2@sha256:8a7458657938e9b692224db83aac458c13abd7a59ab75c3d3b08bd2233a646a2
add-libraries:
  - io.prometheus.jmx:jmx_prometheus_javaagent:1.0.1@sha256:7d61f737fd661610ccc14aea79764faa1ea94a340cbc8f0029b3d2edea3d80c1
image:
  base: docker.io/library/amazoncorretto:21-al2023-headless
  tarball: upstream/kafka.tgz
  sha512: &checksum PASTE-UPSTREAMS-SHA512
  platforms: [linux/arm64]
  files:
    /etc/jmx-exporter.yaml: jmx-exporter.yaml
  env:
    KAFKA_OPTS: -javaagent:/opt/kafka/libs/jmx_prometheus_javaagent-1.0.1.jar=9404:/etc/jmx-exporter.yaml
  out: dist/image.tar
  push:
    - 111122223333.dkr.ecr.us-east-1.amazonaws.com/kafka:${kafka}-observer
    - 111122223333.dkr.ecr.us-east-1.amazonaws.com/kafka:latest
tarball:
  base: upstream/kafka.tgz
  sha512: *checksum

# The CVEs that you accept. 'observer-patch sentinel recipe' lists the open ones.
# accept:
#   - {cve: CVE-2026-112375, reason: Only our own services have credentials, until: 2027-03-31}
