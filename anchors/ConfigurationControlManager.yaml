file: metadata/src/main/java/org/apache/kafka/controller/ConfigurationControlManager.java
modes: [kraft]
anchors:
- hunk: config-check
  in: "private ApiError validateAlterConfig("
  before: "validator.validate("
