file: metadata/src/main/java/org/apache/kafka/controller/ReplicationControlManager.java
modes: [kraft]
anchors:
- hunk: initial-isr/registration
  in: "private static PartitionRegistration buildPartitionRegistration("
  before: "return new PartitionRegistration.Builder()."
# Before 3.7 the record of a partition that is added to a topic is built in place.
- hunk: initial-isr/before-3.7
  releases: "<3.7"
  in: "void createPartitions(ControllerRequestContext context,"
  before: "records.add(new ApiMessageAndVersion(new PartitionRecord()."
