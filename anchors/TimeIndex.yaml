# Fixes a defect that all supported versions of Kafka have.
file: storage/src/main/java/org/apache/kafka/storage/internals/log/TimeIndex.java
anchors:
- hunk: time-index
  before: 'log.debug("Loaded index file'
