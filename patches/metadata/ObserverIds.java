// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.server.util.KafkaScheduler;

import org.slf4j.LoggerFactory;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.nio.file.attribute.FileTime;
import java.util.Set;

/** The broker ids in the observer.ids file, which each node polls. A failed read keeps the previous ids. */
final class ObserverIds {
    private static final long INTERVAL_MS = 2000;
    private static final long MAX_BYTES = 1 << 20;

    /** Replaced when the ids change, and only then. */
    static volatile Set<Integer> last =
        ObserverList.parseIds(System.getenv().getOrDefault("KAFKA_OBSERVER_BROKER_IDS", ""));
    /** Null until a file has been read. */
    private static volatile FileTime lastModified;
    private static String lastMessage;

    static {
        // The ids count only once two reads agree, and a node needs them from its start.
        read();
        read();
        KafkaScheduler scheduler = new KafkaScheduler(1, true, "observer-ids-");
        scheduler.startup();
        scheduler.schedule("observer-ids", ObserverIds::read, INTERVAL_MS, INTERVAL_MS);
    }

    /** Whether this node has a list, even one that an operator has emptied to promote all observers. */
    static boolean isConfigured() {
        return !last.isEmpty() || lastModified != null;
    }

    private static void read() {
        String name = System.getenv().getOrDefault("KAFKA_OBSERVER_IDS_FILE", "/opt/kafka/observer.ids");
        String problem = "";
        try {
            Path file = Paths.get(name);
            Set<Integer> ids = parse(file);
            // A file that is being written may be cut short, so it has to stay the same for two reads.
            FileTime modified = Files.getLastModifiedTime(file);
            if (modified.equals(lastModified) && !ids.equals(last)) last = ids;
            lastModified = modified;
        } catch (Exception e) {
            problem = ": " + e;
        }
        String message = "Observer ids from " + name + ": " + last + problem;
        if (!message.equals(lastMessage)) LoggerFactory.getLogger("kafka.observers").info(message);
        lastMessage = message;
    }

    private static Set<Integer> parse(Path file) throws IOException {
        if (!Files.isRegularFile(file) || Files.size(file) > MAX_BYTES) throw new IOException("no file or over 1 MB");
        String text = String.join("\n", Files.readAllLines(file)).replaceAll("#.*", "");
        Set<Integer> ids = ObserverList.parseIds(text);
        if (ids.isEmpty() && !text.matches("\\s*")) throw new IOException("no broker id in it");
        return ids;
    }
}
