#!/bin/bash
exec "$(dirname "$0")/kafka-run-class.sh" -loggc org.apache.zookeeper.server.quorum.QuorumPeerMain "$@"
