/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 */
package org.apache.kafka.controller;

import java.lang.management.ManagementFactory;
import java.util.Arrays;

import com.sun.management.ThreadMXBean;

/**
 * Measures what it costs a controller to fence a broker that is in 100,000 ISRs. It runs on stock jars too, and prints
 * the medians as JSON: {"cpuNanos": N, "bytes": N}.
 */
final class Fencing {
    private static final int TOPICS = 1000;
    private static final int PARTITIONS = 100;
    private static final int ROUNDS = 31;

    private Fencing() { }

    public static void main(String[] args) throws Exception {
        // The observers are offline, so that stock and patched controllers have the same ISRs.
        Controller controller = new Controller(false, 1, 2, 3, 4, 5, 6, 7, 8, 9);
        controller.unfence(1, 2, 3);
        controller.set("observer.broker.ids", "4,5,6,7,8,9");
        int[][] assignments = new int[PARTITIONS][];
        Arrays.setAll(assignments, p -> new int[] {1 + p % 3, 1 + (p + 1) % 3, 1 + (p + 2) % 3, 4 + p % 6});
        for (int topic = 0; topic < TOPICS; topic++) {
            if (topic % 2 == 0) {
                controller.set("observer.topic.topic-" + topic + ".promotion", "under-min-isr");
            }
            controller.create("topic-" + topic, assignments);
        }

        ThreadMXBean thread = (ThreadMXBean) ManagementFactory.getThreadMXBean();
        long[] cpuNanos = new long[ROUNDS];
        long[] bytes = new long[ROUNDS];
        for (int round = 0; round < ROUNDS; round++) {
            long cpuBefore = thread.getCurrentThreadCpuTime();
            long bytesBefore = thread.getCurrentThreadAllocatedBytes();
            if (controller.planFencing(1).size() <= TOPICS * PARTITIONS) {
                throw new IllegalStateException("Broker 1 was not in every ISR");
            }
            cpuNanos[round] = thread.getCurrentThreadCpuTime() - cpuBefore;
            bytes[round] = thread.getCurrentThreadAllocatedBytes() - bytesBefore;
        }
        Arrays.sort(cpuNanos);
        Arrays.sort(bytes);
        System.out.printf("{\"cpuNanos\": %d, \"bytes\": %d}%n", cpuNanos[ROUNDS / 2], bytes[ROUNDS / 2]);
    }
}
