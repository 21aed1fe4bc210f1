/*
 * Copyright the observer-patch authors.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Part of observer-patch for upstream Kafka; not a file of upstream.
 */
package org.apache.kafka.controller;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

import org.apache.kafka.common.config.ConfigException;

import org.junit.jupiter.api.Test;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

/** The configuration of the cluster, and the text file that is its fallback. */
class ConfigTest {
    private static final String IDS = "observer.broker.ids";

    private static Set<Integer> observers() {
        return IntStream.range(0, 100).filter(ObserverReplicas::contains).boxed().collect(Collectors.toSet());
    }

    @Test
    void idsAreSeparatedByCommas() {
        Map<String, Set<Integer>> valid = Map.of("", Set.of(), "4", Set.of(4), "4,5", Set.of(4, 5), " 4 , 5 ", Set.of(4, 5), "4,4", Set.of(4));
        valid.forEach((text, ids) -> {
            ObserverReplicas.validate("", Map.of(IDS, text));
            ObserverReplicas.configure(Map.of(IDS, text, "ssl.keystore.password", "secret"));
            assertEquals(ids, observers(), text);
        });
        for (String text : List.of("4;5", "x", "4,", ",4", "-4", "4 5", "1234567890", "[4]")) {
            assertThrows(ConfigException.class, () -> ObserverReplicas.validate("", Map.of(IDS, text)), text);
        }
    }

    @Test
    void promotionAndTopicsAreChecked() {
        ObserverReplicas.configure(Map.of(IDS, "4"));
        assertFalse(ObserverReplicas.promoteUnderMinIsr());
        assertTrue(ObserverReplicas.inTopic("orders"));
        Map<String, String> configs = Map.of(IDS, "4", "observer.promotion", "under-min-isr", "observer.topics", "orders|pay.*");
        ObserverReplicas.validate("", configs);
        ObserverReplicas.configure(configs);
        assertTrue(ObserverReplicas.promoteUnderMinIsr());
        assertEquals(List.of("orders", "payments"), List.of("orders", "orders-2", "payments", "users").stream().filter(ObserverReplicas::inTopic).toList());
        assertThrows(ConfigException.class, () -> ObserverReplicas.validate("", Map.of("observer.promotion", "always")));
        assertThrows(ConfigException.class, () -> ObserverReplicas.validate("", Map.of("observer.topics", "(")));
    }

    @Test
    void observersAreNotConfiguredForOneBroker() {
        assertThrows(ConfigException.class, () -> ObserverReplicas.validate("4", Map.of(IDS, "4")));
        ObserverReplicas.validate("4", Map.of("log.cleaner.threads", "2"));
    }

    @Test
    void whatOnlyAnUnpatchedControllerAcceptsChangesNothing() {
        ObserverReplicas.configure(Map.of(IDS, "4"));
        ObserverReplicas.configure(Map.of(IDS, "4", "observer.topics", "("));
        ObserverReplicas.configure(Map.of(IDS, "five"));
        assertEquals(Set.of(4), observers());
    }

    @Test
    void theTextFileCountsWhileTheConfigIsNotSet() throws Exception {
        Path file = Path.of(System.getenv("KAFKA_OBSERVER_IDS_FILE"));
        ObserverReplicas.configure(Map.of());
        assertEquals(Set.of(7), observers(), "KAFKA_OBSERVER_BROKER_IDS, until there is a file");
        read(file, "# east\n4, 5 and\t6 # not 8\n");
        read(file, null);
        assertEquals(Set.of(4, 5, 6), observers());
        ObserverReplicas.configure(Map.of(IDS, ""));
        assertEquals(Set.of(), observers(), "an empty list is a list");
        ObserverReplicas.configure(Map.of());
        assertEquals(Set.of(4, 5, 6), observers());

        read(file, "9");
        assertEquals(Set.of(4, 5, 6), observers(), "a file that is being written may be cut short");
        read(file, null);
        assertEquals(Set.of(9), observers(), "it stayed the same for two reads");
        for (String damaged : List.of("none", "\0\0\0", "\u00e9".repeat(600_000))) {
            read(file, damaged);
            read(file, null);
            assertEquals(Set.of(9), observers(), damaged.substring(0, 3));
        }
        Files.write(file, new byte[] {'4', (byte) 0xff});
        read(file, null);
        read(file, null);
        assertEquals(Set.of(9), observers(), "not a text");
        Files.delete(file);
        read(file, null);
        assertEquals(Set.of(9), observers(), "no file");
        Files.createDirectory(file);
        read(file, null);
        assertEquals(Set.of(9), observers(), "a directory");
        Files.delete(file);
        read(file, "# nobody\n");
        read(file, null);
        assertEquals(Set.of(), observers(), "a comment is an empty list");
    }

    private long writes;

    /** Writes the file, unless the text is null, and reads it once, as the scheduler does. */
    private void read(Path file, String text) throws Exception {
        if (text != null) {
            Files.writeString(file, text);
            Files.setLastModifiedTime(file, FileTime.fromMillis(++writes * 10_000));
        }
        var read = ObserverIds.class.getDeclaredMethod("read");
        read.setAccessible(true);
        read.invoke(null);
    }
}
