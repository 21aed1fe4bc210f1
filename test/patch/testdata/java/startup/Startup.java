/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */

import org.apache.kafka.metadata.observer.ObserverReplicas;

/** Loads the observer list as a starting node does, and prints whether it contains broker 4. */
public class Startup {
    public static void main(String[] args) {
        System.out.println(ObserverReplicas.ofCluster().contains(4));
    }
}
