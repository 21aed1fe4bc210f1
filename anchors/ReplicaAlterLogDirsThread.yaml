file: core/src/main/scala/kafka/server/ReplicaAlterLogDirsThread.scala
anchors:
- hunk: move-restart
  before: "val logAppendInfo = if (records.sizeInBytes"
- hunk: move-files
  before: "val logAppendInfo = if (records.sizeInBytes"
