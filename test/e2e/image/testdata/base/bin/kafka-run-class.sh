#!/bin/bash
# Runs a class with all of Kafka's jars. KAFKA_JVM_PERFORMANCE_OPTS has options for the JVM, as in upstream's script.
cd /opt/kafka
exec java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xmx256m $KAFKA_JVM_PERFORMANCE_OPTS -cp "$(printf '%s:' libs/*)" "$@"
