file: metadata/src/main/java/org/apache/kafka/metadata/observer/ObserverKeys.java
new: true
older: [{releases: "<4.3", from: record.internal., to: record.}]
