file: metadata/src/main/java/org/apache/kafka/controller/ConfigurationControlManager.java
import:
- org.apache.kafka.metadata.observer.ObserverConfig
- org.apache.kafka.timeline.TimelineObject
modes: [kraft]
anchors:
- hunk: config-check
  in: "private ApiError validateAlterConfig("
  before: "validator.validate("
- hunk: config-cache
  before: "Map<String, String> clusterConfig()"
- hunk: config-cache/new
  in: "private ConfigurationControlManager("
  after: "this.snapshotRegistry = snapshotRegistry;"
- hunk: config-cache/replay
  after: "public void replay(ConfigRecord record)"
