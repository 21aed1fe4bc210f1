/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import java.util.Queue;

import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.metadata.observer.ObserverStoredConfigs;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

/** A broker whose applied configs are older than the stored ones. The offsets 0 to 10 are committed. */
public class StoredConfigsTest extends PartitionFixture {
    private static final String UNCLEAN = "unclean.leader.election.enable";
    private static final String DEFAULTS = "";

    private final Map<String, Properties> stored = new HashMap<>();

    private void store(String resource, String key, String value) {
        if (value != null) stored.computeIfAbsent(resource, name -> new Properties()).put(key, value);
    }

    private Properties read(ConfigResource resource) {
        return stored.getOrDefault(resource.name(), new Properties());
    }

    private boolean waitsAt(long offset) {
        return partition().awaitsConfigs(storedConfigs, () -> offset);
    }

    @ParameterizedTest
    @CsvSource(textBlock = """
        # topic, broker, default, file, waits
        ,        ,       ,        ,     true
        false,   true,   true,    true, true
        ,        false,  true,    true, true
        ,        ,       false,   true, true
        TRUE,    false,  false,   ,     false
        ,        true,   false,   ,     false
        ,        ,       true,    ,     false
        ,        ,       ,        true, false
        """)
    public void uncleanElectionsWereTurnedOff(String topic, String broker, String byDefault, String file, boolean waits) {
        observeTwoEpochs(Map.of(UNCLEAN, true));
        store(topicPartition().topic(), UNCLEAN, topic);
        store(String.valueOf(LEADER), UNCLEAN, broker);
        store(DEFAULTS, UNCLEAN, byDefault);
        storedConfigs = new ObserverStoredConfigs(LEADER, file, this::read, ObserverStoredConfigs.AT_ONCE);
        assertEquals(waits, waitsAt(10));
    }

    @Test
    public void aFetcherWaitsForTheFirstList() {
        observeTwoEpochs(Map.of());
        configure(Map.of());
        store(DEFAULTS, "observer.broker.ids", "");
        storedConfigs = new ObserverStoredConfigs(LEADER, null, this::read, ObserverStoredConfigs.AT_ONCE);
        diverge(1, 10);
        assertEquals(11, logEnd());

        stored.clear();
        diverge(1, 10);
        assertEquals(10, logEnd());
    }

    @Test
    public void theFirstRoundWaitsAlthoughItRemovesNoCommittedRecord() {
        observeTwoEpochs(Map.of());
        follow(6, 102);
        appendAsFollower(11, 5);
        configure(Map.of());
        store(DEFAULTS, "observer.broker.ids", "");
        storedConfigs = new ObserverStoredConfigs(LEADER, null, this::read, ObserverStoredConfigs.AT_ONCE);
        diverge(4, 10);
        assertEquals(12, logEnd());
    }

    @Test
    public void onlyUnguardedCommittedRecordsWaitForZooKeeper() {
        Queue<Runnable> reads = new ArrayDeque<>();
        storedConfigs = new ObserverStoredConfigs(LEADER, null, this::read, reads::add);
        observeTwoEpochs(Map.of());
        assertFalse(waitsAt(10));
        configure(Map.of());
        assertFalse(waitsAt(11));

        assertTrue(waitsAt(10));
        assertTrue(waitsAt(10));
        assertEquals(1, reads.size());
        while (!reads.isEmpty()) reads.remove().run();
        assertFalse(waitsAt(10));

        follow(5, 102);
        assertTrue(waitsAt(10), "the answer is older than this leader");
    }

    @ParameterizedTest
    @CsvSource({"ID/:3:10, false", "ID/:5:30@1, true", ", true"})
    public void anElectionWasReplacedOrRemoved(String entry, boolean waits) {
        observeTwoEpochs(Map.of());
        configure(Map.of("observer.broker.ids", "101", "observer.note.elected.0", "ID/:3:10"));
        store(DEFAULTS, "observer.note.elected.0", entry);
        storedConfigs = new ObserverStoredConfigs(LEADER, null, this::read, ObserverStoredConfigs.AT_ONCE);
        assertEquals(waits, waitsAt(10));
    }

    @Test
    public void questionsShareAReadThatHasNotBegun() {
        Queue<Runnable> reads = new ArrayDeque<>();
        storedConfigs = new ObserverStoredConfigs(LEADER, null, this::read, reads::add);
        storedConfigs.hasPendingChange("a", false);
        storedConfigs.hasPendingChange("b", false);
        assertEquals(1, reads.size());

        while (!reads.isEmpty()) reads.remove().run();
        assertFalse(storedConfigs.hasPendingChange("c", false).isDone());
        store(DEFAULTS, "observer.broker.ids", "");
        configure(Map.of());
        var answer = storedConfigs.hasPendingChange("d", false);
        while (!reads.isEmpty()) reads.remove().run();
        assertTrue(answer.join());
    }

    @Test
    public void aFailedReadIsRepeated() {
        observeTwoEpochs(Map.of());
        configure(Map.of());
        stored.put(DEFAULTS, null);
        storedConfigs = new ObserverStoredConfigs(LEADER, null, this::read, ObserverStoredConfigs.AT_ONCE);
        assertTrue(waitsAt(10));
        stored.clear();
        assertFalse(waitsAt(10));
    }
}
