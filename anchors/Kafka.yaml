file: core/src/main/scala/kafka/Kafka.scala
anchors:
- hunk: config-static
  in: "def main("
  after: "val serverProps ="
