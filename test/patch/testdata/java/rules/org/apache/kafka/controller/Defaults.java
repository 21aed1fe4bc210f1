/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Map;

import org.apache.kafka.metadata.BrokerRegistration;
import org.apache.kafka.metadata.observer.ObserverConfig;

/** Applies cluster defaults in either profile. Only the full one takes the brokers. */
public final class Defaults {
    private static final Method UPDATE =
        Arrays.stream(ObserverConfig.class.getMethods()).filter(method -> method.getName().equals("update")).findAny().get();

    private Defaults() { }

    /** @param brokers null with ZooKeeper */
    public static void apply(Map<String, String> configs, Map<Integer, BrokerRegistration> brokers) {
        Reflect.invoke(() -> UPDATE.invoke(null, Arrays.copyOf(new Object[] {configs, brokers}, UPDATE.getParameterCount())));
    }
}
