file: metadata/src/main/java/org/apache/kafka/image/loader/MetadataLoader.java
modes: [kraft]
anchors:
- hunk: config/update
  in: "private void maybePublishMetadata("
  before: "if (log.isDebugEnabled()) {"
- hunk: config/startup
  in: "void initializeNewPublishers("
  before: "long startNs ="
