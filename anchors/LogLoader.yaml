# Fixes a defect that Kafka has had since 4.0.0 (KAFKA-21629).
file: storage/src/main/java/org/apache/kafka/storage/internals/log/LogLoader.java
releases: ">=4.0"
anchors:
- hunk: recovery-error
  after: "} catch (InvalidOffsetException"
