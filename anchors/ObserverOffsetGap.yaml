file: metadata/src/main/java/org/apache/kafka/metadata/observer/ObserverOffsetGap.java
new: true
# Kafka 4.3 moved most record classes to record.internal. For older versions, rewrite the imports and keep them sorted.
older:
- {releases: "<4.3", from: "import org.apache.kafka.common.record.TimestampType;\n", to: ""}
- {releases: "<4.3", from: "MemoryRecords;", to: "MemoryRecords;\nimport org.apache.kafka.common.record.TimestampType;"}
- {releases: "<4.3", from: record.internal, to: record}
