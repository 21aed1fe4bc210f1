# Fixes a defect that Kafka itself fixed in 4.2.0.
file: metadata/src/main/java/org/apache/kafka/image/TopicsDelta.java
releases: ">=4.0.1 <4.2"
modes: [kraft]
anchors:
- hunk: elr-deleted-topic
  after: "private void maybeReplayClearElrRecord("
