file: metadata/src/main/java/org/apache/kafka/metadata/observer/ObserverStoredConfigs.java
new: true
older: [{releases: "<4.4", from: utils.internals., to: utils.}]
