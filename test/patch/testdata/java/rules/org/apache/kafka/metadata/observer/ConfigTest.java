/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for Apache Kafka; not a file of upstream.
 */
package org.apache.kafka.metadata.observer;

import java.io.File;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

import org.apache.kafka.common.config.ConfigException;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.metadata.RegisterBrokerRecord;
import org.apache.kafka.controller.Defaults;
import org.apache.kafka.metadata.BrokerRegistration;

import com.fasterxml.jackson.databind.ObjectMapper;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

/** The configuration of the cluster, and the observer.ids file that is its fallback. */
class ConfigTest {
    private static final String IDS = "observer.broker.ids";
    private static final String PROMOTION = "observer.promotion";

    @BeforeEach
    @AfterEach
    void forgetConfigs() {
        configure(Map.of());
    }

    private static Set<Integer> observers() {
        return IntStream.range(0, 100).filter(ObserverReplicas.of("foo")::contains).boxed().collect(Collectors.toSet());
    }

    private static void configure(Map<String, String> configs) {
        Defaults.apply(configs, Map.of());
    }

    static boolean isValid(String key, String value, boolean kraft) {
        try {
            ObserverConfig.validate(new ConfigResource(ConfigResource.Type.BROKER, ""), Map.of(key, value), kraft);
            return true;
        } catch (ConfigException e) {
            return false;
        }
    }

    /** A row of the table that also tests the Go implementation. */
    record Case(
        String name, boolean zookeeper, Map<String, String> configs, Map<Integer, String> racks, String topic,
        List<Integer> observers, String promotion, int count, Integer maxLagMs, Integer leaseMs, Set<String> invalid
    ) { }

    static Stream<Case> cases() throws Exception {
        return Stream.of(new ObjectMapper().readValue(new File(System.getProperty("observer.cases")), Case[].class));
    }

    static Stream<Case> casesOfBothProfiles() throws Exception {
        return cases().filter(c -> Set.of(IDS, PROMOTION).containsAll(c.configs().keySet()));
    }

    @ParameterizedTest
    @MethodSource("casesOfBothProfiles")
    void sharedCases(Case c) {
        check(c);
    }

    /** Applies a case to a node that has just started, and checks the settings that both profiles have. */
    static void check(Case c) {
        configure(Map.of());
        Map<Integer, BrokerRegistration> brokers = new HashMap<>();
        c.racks().forEach((id, rack) ->
            brokers.put(id, BrokerRegistration.fromRecord(new RegisterBrokerRecord().setBrokerId(id).setRack(rack))));
        Defaults.apply(c.configs(), c.zookeeper() ? null : brokers);
        ObserverReplicas got = ObserverReplicas.of(c.topic());
        assertEquals(c.observers(), brokers.keySet().stream().filter(got::contains).sorted().toList());
        assertEquals(c.promotion(), got.promotion);
        assertEquals(c.invalid(), c.configs().keySet().stream()
            .filter(key -> !isValid(key, c.configs().get(key), !c.zookeeper())).collect(Collectors.toSet()));
    }

    @Test
    void malformedIdsAreRejected() {
        for (String text : List.of("4;5", "x", "4,", ",4", "-4", "4 5", "2147483648", "[4]")) {
            assertFalse(isValid(IDS, text, true), text);
        }
    }

    @Test
    void aStoredInvalidValueKeepsTheLastValidOne() {
        configure(Map.of(IDS, "4", PROMOTION, "always"));
        configure(Map.of(IDS, "5;6", PROMOTION, "under-min-isr"));
        assertEquals(Set.of(4), observers());
        assertEquals("under-min-isr", ObserverReplicas.of("foo").promotion, "the other key still applies");

        configure(Map.of(IDS, "five", PROMOTION, "on"));
        assertEquals(Set.of(4), observers());
        assertEquals("under-min-isr", ObserverReplicas.of("foo").promotion);

        configure(Map.of(IDS, "5"));
        assertEquals(Set.of(5), observers());
        assertEquals("none", ObserverReplicas.of("foo").promotion);
    }

    @Test
    void aNodeThatIsForcedToStartIgnoresAnInvalidValue() {
        configure(Map.of(IDS, "5;6", PROMOTION, "on"));
        assertTrue(ObserverReplicas.of("foo").fromFile);
        assertEquals("none", ObserverReplicas.of("foo").promotion);
    }

    @Tag("minimal")
    @ParameterizedTest
    @CsvSource({"racks,a", "racks,''", "count,1", "topic.foo.broker.ids,5", "topic.foo.promotion,always",
        "lease.ms,9000", "max.lag.ms,9000", "saved.max.bytes,1", "release.0,1:AAAAAAAAAAAAAAAAAAAA_g:0:7"})
    void aKeyOfTheFullProfileIsRejectedHiddenAndIgnored(String setting, String value) {
        String key = "observer." + setting;
        assertFalse(isValid(key, value, true));
        assertFalse(ObserverConfig.isObserverKey(key));

        configure(Map.of(IDS, "4", key, value));
        assertEquals(Set.of(4), observers());
        assertEquals("none", ObserverReplicas.of("foo").promotion);
    }

    @Test
    void aNoteIsDeletedOnlyByName() {
        String note = "observer.note.recovery.0";
        assertTrue(isValid(note, "any value", true));
        Set<String> before = Set.of(IDS, note);
        assertThrows(ConfigException.class, () -> ObserverConfig.validateRetained(before, Set.of(IDS), Set.of(IDS)));
        ObserverConfig.validateRetained(before, Set.of(IDS), Set.of(note));
    }

    @Test
    void theLongestListDoesNotOverflowTheStack() {
        assertTrue(isValid(IDS, "4,".repeat(Short.MAX_VALUE / 2) + "4", true));
    }

    @Test
    void theTextFileCountsWhileTheConfigIsNotSet() throws Exception {
        synchronized (ObserverIds.class) { // keeps the scheduler from reading a partly written file
            checkFile(Path.of(System.getenv("KAFKA_OBSERVER_IDS_FILE")));
        }
    }

    private void checkFile(Path file) throws Exception {
        configure(Map.of());
        assertEquals(Set.of(77), observers(), "KAFKA_OBSERVER_BROKER_IDS, until there is a file");
        read(file, "# east\n4, 5\t6 # not 8\n");
        assertEquals(Set.of(4, 5, 6), observers());
        configure(Map.of(IDS, ""));
        assertEquals(Set.of(), observers(), "an empty list is a list");
        configure(Map.of());
        assertEquals(Set.of(4, 5, 6), observers());

        configure(Map.of("observer.topic.bar.broker.ids", "1"));
        ObserverReplicas cached = ObserverReplicas.of("foo");

        read(file, "9");
        assertEquals(Set.of(9), observers());
        assertFalse(cached.isCurrent());
        assertEquals("", ObserverIds.problem());
        read(file, "4,".repeat(600_000));
        assertEquals(Set.of(9), observers(), "too large");
        Files.delete(file);
        read(file, null);
        assertEquals(Set.of(9), observers(), "no file");
        assertFalse(ObserverIds.problem().isEmpty(), "a restart would lose the list");
        Files.createDirectory(file);
        read(file, null);
        assertEquals(Set.of(9), observers(), "a directory");
        Files.delete(file);
        checkRewrites(file);
        checkSharedFiles(file);
        read(file, "# nobody\n");
        assertEquals(Set.of(), observers(), "a comment is an empty list");
        assertEquals(true, ObserverReplicas.of("foo").isConfigured(), "a promoted observer still saves records");
    }

    private void checkRewrites(Path file) throws Exception {
        read(file, "4 5 6");
        for (int rewrite = 0; rewrite < 3; rewrite++) {
            for (String partial : List.of("", "# generated\n", "# generated\n4\n", "# generated\n4\n5\n")) {
                Files.writeString(file, partial);
                readOnce();
                assertTrue(observers().containsAll(Set.of(4, 5)), "a read falls into a rewrite");
            }
        }
        assertEquals(Set.of(4, 5), observers(), "a file that is rewritten all the time still takes effect");
    }

    /** ids is null for a file that must be rejected. */
    record IdsFile(String name, String text, String charset, Set<Integer> ids) { }

    private void checkSharedFiles(Path file) throws Exception {
        for (IdsFile c : new ObjectMapper().readValue(new File(System.getProperty("observer.files")), IdsFile[].class)) {
            read(file, "9");
            Files.write(file, c.text().getBytes(c.charset()));
            read(file, null);
            assertEquals(Objects.requireNonNullElse(c.ids(), Set.of(9)), ObserverIds.last, c.name());
            assertEquals(c.ids() != null, ObserverIds.problem().isEmpty(), c.name());
        }
    }

    /** Writes the file, unless the text is null, and reads it as often as the scheduler does in three seconds. */
    private void read(Path file, String text) throws Exception {
        if (text != null) Files.writeString(file, text);
        for (int i = 0; i < 10; i++) {
            readOnce();
        }
    }

    private void readOnce() throws Exception {
        var read = ObserverIds.class.getDeclaredMethod("read");
        read.setAccessible(true);
        read.invoke(null);
    }
}
