file: metadata/src/main/java/org/apache/kafka/controller/ConfigurationControlManager.java
modes: [kraft]
anchors:
- hunk: config
  in: "public void replay(ConfigRecord record)"
  before: "if (configs.isEmpty()) {"
