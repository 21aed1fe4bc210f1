package org.apache.kafka.controller;

class ObserverReplicas {
}
