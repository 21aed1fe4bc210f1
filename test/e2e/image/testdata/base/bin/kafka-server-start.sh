#!/bin/bash
# Starts a broker that is also the controller. usage: kafka-server-start.sh [PORT CONTROLLER-PORT]
set -e
cd /opt/kafka
mkdir -p logs config # like upstream's scripts, which fail if the user may not write to the home
cat >config/server.properties <<X
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@localhost:${2:-9093}
listeners=PLAINTEXT://localhost:${1:-9092},CONTROLLER://localhost:${2:-9093}
controller.listener.names=CONTROLLER
log.dirs=/opt/kafka/data
offsets.topic.replication.factor=1
initial.broker.registration.timeout.ms=600000
X
export KAFKA_JVM_PERFORMANCE_OPTS=-XX:SharedArchiveFile=/opt/kafka/kafka.jsa
bin/kafka-run-class.sh kafka.tools.StorageTool format --ignore-formatted --cluster-id 5L6g3nShT-eMCtK--X86sw --config config/server.properties
exec bin/kafka-run-class.sh kafka.Kafka config/server.properties
