// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.controller;

import org.apache.kafka.server.util.KafkaScheduler;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.nio.file.attribute.FileTime;
import java.util.Set;

/** The observer.ids file, used while neither ids nor racks are configured. A failed read keeps the previous ids. */
final class ObserverIds {
    static volatile Set<Integer> last =
        ObserverReplicas.parseIds(System.getenv().getOrDefault("KAFKA_OBSERVER_BROKER_IDS", ""));
    static volatile FileTime lastModified;
    private static String lastMessage;

    static {
        read();
        read();
        KafkaScheduler scheduler = new KafkaScheduler(1, true, "observer-ids-");
        scheduler.startup();
        scheduler.schedule("observer-ids", ObserverIds::read, 2000, 2000);
    }

    private static void read() {
        String name = System.getenv().getOrDefault("KAFKA_OBSERVER_IDS_FILE", "/opt/kafka/observer.ids");
        String problem = "";
        try {
            Path file = Paths.get(name);
            if (!Files.isRegularFile(file) || Files.size(file) > 1 << 20) throw new IOException("no file or over 1 MB");
            String text = String.join("\n", Files.readAllLines(file)).replaceAll("#.*", "");
            Set<Integer> ids = ObserverReplicas.parseIds(text);
            if (ids.isEmpty() && !text.matches("\\s*")) throw new IOException("no broker id in it");
            // A file that is being written may be cut short, so it has to stay the same for two reads.
            FileTime modified = Files.getLastModifiedTime(file);
            if (modified.equals(lastModified)) last = ids;
            lastModified = modified;
        } catch (Exception e) {
            problem = ": " + e;
        }
        String message = "Observer ids from " + name + ": " + last + problem;
        if (!message.equals(lastMessage)) ObserverConfig.LOG.info(message);
        lastMessage = message;
    }
}
