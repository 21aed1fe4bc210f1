file: metadata/src/main/java/org/apache/kafka/image/loader/MetadataLoader.java
modes: [kraft]
anchors:
- hunk: config
  in: "private void maybePublishMetadata("
  after: "this.image = image;"
