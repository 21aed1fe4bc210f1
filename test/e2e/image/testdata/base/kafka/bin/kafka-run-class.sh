#!/bin/bash
# Runs a class with Kafka's jars. It reads the same variables as upstream's script, and fails in the same situations.
home=$(dirname "$0")/..
: "${LOG_DIR:=$home/logs}"
: "${KAFKA_HEAP_OPTS:=-Xmx256M}"
: "${KAFKA_JVM_PERFORMANCE_OPTS:=-XX:+UseG1GC -XX:TieredStopAtLevel=1}"
: "${KAFKA_LOG4J_OPTS:=-Dlog4j.configuration=file:$home/config/log4j.properties -Dlog4j2.configurationFile=$home/config/log4j2.properties}"
java=${JAVA_HOME:+$JAVA_HOME/bin/}java

options=()
if [ "$1" = -loggc ]; then
  shift
  mkdir -p "$LOG_DIR"
  if "$java" -version 2>&1 | grep -q '"1\.8'; then options+=("-Xloggc:$LOG_DIR/gc.log"); else options+=("-Xlog:gc:file=$LOG_DIR/gc.log"); fi
fi
[ -z "$JMX_PORT" ] || options+=(-Dcom.sun.management.jmxremote.{port="$JMX_PORT",authenticate=false,ssl=false})

for file in "$home"/libs/*; do CLASSPATH=${CLASSPATH:+$CLASSPATH:}$file; done
exec "$java" $KAFKA_HEAP_OPTS $KAFKA_JVM_PERFORMANCE_OPTS "${options[@]}" $KAFKA_LOG4J_OPTS -cp "$CLASSPATH" $KAFKA_OPTS "$@"
