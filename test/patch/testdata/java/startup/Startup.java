/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */

import java.nio.file.Files;
import java.nio.file.Paths;
import java.util.Map;

import org.apache.kafka.metadata.observer.ObserverConfig;
import org.apache.kafka.metadata.observer.ObserverReplicas;

/** Starts as a node does, deletes the files that it is given, and prints whether the observer list contains broker 4. */
public class Startup {
    public static void main(String[] args) throws Exception {
        ObserverConfig.update(Map.of());
        for (String file : args) Files.delete(Paths.get(file));
        System.out.println(ObserverReplicas.ofCluster().contains(4));
    }
}
