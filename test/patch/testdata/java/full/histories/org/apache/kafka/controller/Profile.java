/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package org.apache.kafka.controller;

import java.util.List;
import java.util.Map;

import org.apache.kafka.metadata.BrokerRegistration;
import org.apache.kafka.metadata.observer.ObserverConfig;
import org.apache.kafka.metadata.observer.ObserverReplicas;
import org.apache.kafka.metadata.observer.ObserverRoles;

/** Reads the cluster defaults as the controller of the full profile does. */
final class Profile {
    static ObserverConfig parse(Map<String, String> configs, Map<Integer, BrokerRegistration> brokers) {
        return new ObserverConfig(configs, brokers);
    }

    static ObserverReplicas resolve(ObserverConfig config, String topic) {
        return config.forTopic(topic);
    }

    static List<Integer> addedAtOnce(ObserverRoles roles) {
        return roles.topic.addedAtOnce(roles);
    }
}
