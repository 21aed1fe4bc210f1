# yaml-language-server: $schema=observer-patch.schema.json
kafka: 4.3.1
# The default profile is minimal. For settings per topic, saved records and the site failover:
# profile: full
# Kafka's own Gradle build must succeed. If your network blocks Gradle's hosts, use the generated build:
# source: maven
# patches:
#   - {file: patches/fix.diff, fixes: [CVE-2026-83525]}
# Upgrades a library that Kafka ships. The digest prevents a mirror from substituting another file.
libraries:
  at.yawk.lz4:lz4-java: 1.11.2@sha256:8a7458657938e9b692224db83aac458c13abd7a59ab75c3d3b08bd2233a646a2
image:
  base: docker.io/library/amazoncorretto:21-al2023-headless
  tarball: upstream/kafka.tgz
  sha512: PASTE-UPSTREAMS-SHA512
  platforms: [linux/arm64]
  out: dist/image.tar
  push: 111122223333.dkr.ecr.us-east-1.amazonaws.com/kafka:4.3.1-observer
tarball:
  base: upstream/kafka.tgz
  sha512: PASTE-UPSTREAMS-SHA512

# Example decisions to accept known CVEs. Make your own; 'observer-patch versions --version 4.3.1' lists the CVEs.
accept:
  - {cve: CVE-2026-112375, reason: Only our own services have credentials, until: 2027-03-31}
  - {cve: CVE-2026-111108, reason: Only our own services can reach the brokers, until: 2027-03-31}
  - {cve: CVE-2026-111115, reason: Only our own services can reach the brokers, until: 2027-03-31}
  - {cve: CVE-2026-114349, reason: Only our own services may produce, until: 2027-03-31}
  - {cve: CVE-2026-111551, reason: Only our own services may produce, until: 2027-03-31}
  - {cve: CVE-2026-83525, reason: Only brokers and administrators have CLUSTER_ACTION}
  - {cve: CVE-2026-110952, reason: We do not use OAUTHBEARER}
  - {cve: CVE-2026-116593, reason: We do not run Connect}
  - {cve: CVE-2026-115644, reason: We do not run Connect}
  - {cve: CVE-2026-111496, reason: We do not run Streams}
