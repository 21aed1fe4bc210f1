// Copyright the observer-patch authors; not a file of upstream. SPDX-License-Identifier: Apache-2.0
package org.apache.kafka.metadata.observer;

import org.apache.kafka.server.util.KafkaScheduler;

import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.util.Set;

/** The broker ids in the observer.ids file, which each node polls. A failed read keeps the previous ids. */
final class ObserverIds {
    private static final Logger LOG = LoggerFactory.getLogger("kafka.observers");
    private static final String FILE_VARIABLE = "KAFKA_OBSERVER_IDS_FILE";
    private static final long INTERVAL_MS = 2000;
    private static final long MAX_BYTES = 1 << 20;

    /** Replaced when the ids change, and only then. */
    static volatile Set<Integer> last =
        ObserverList.parseIds(System.getenv().getOrDefault("KAFKA_OBSERVER_BROKER_IDS", ""));
    private static volatile boolean hasReadFile;
    private static Object lastVersion;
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
        return !last.isEmpty() || hasReadFile;
    }

    private static void read() {
        Path file = Paths.get(System.getenv().getOrDefault(FILE_VARIABLE, "/opt/kafka/observer.ids"));
        String problem = "";
        try {
            if (!Files.isRegularFile(file) || Files.size(file) > MAX_BYTES) throw new IOException("no file or over 1 MB");
            byte[] content = Files.readAllBytes(file);
            Set<Integer> ids = parse(content);
            // A file that is being written may be cut short, so two reads must agree. Every rewrite in place begins with
            // a file of zero bytes, which therefore counts only if it was not modified between the reads.
            Object version = content.length > 0 ? ids : Files.getLastModifiedTime(file);
            if (!ids.equals(last) && version.equals(lastVersion)) last = ids;
            if (content.length == 0 && !last.isEmpty()) problem = "the file is empty, and may still be being written";
            lastVersion = version;
            hasReadFile = true;
        } catch (Exception e) {
            lastVersion = null;
            problem = e.toString();
        }
        log(file, problem);
    }

    private static void log(Path file, String problem) {
        String message = "Observer ids from " + file + ": " + last + (problem.isEmpty() ? "" : ": " + problem);
        if (message.equals(lastMessage)) return;
        lastMessage = message;

        boolean isUnused = !hasReadFile && System.getenv(FILE_VARIABLE) == null && Files.notExists(file);
        if (problem.isEmpty() || isUnused) LOG.info(message);
        else if (hasReadFile) LOG.warn("{}. This node keeps its list.", message);
        else LOG.error("{}. Until the file is repaired, all other brokers can join the ISR and become leaders.", message);
    }

    private static Set<Integer> parse(byte[] content) throws IOException {
        boolean isUtf16 = new String(content, StandardCharsets.ISO_8859_1).matches("(?s)(\\xff\\xfe|\\xfe\\xff).*");
        String text = new String(content, isUtf16 ? StandardCharsets.UTF_16 : StandardCharsets.UTF_8)
            .replaceAll("#[^\r\n]*|[\\p{Z}\\x{feff}]", " ");
        for (String word : text.split("[\\s,]+")) {
            if (!word.matches("\\d{0,9}")) throw new IOException(String.format("'%.40s' is not a broker id", word));
        }
        Set<Integer> ids = ObserverList.parseIds(text);
        if (ids.isEmpty() && text.contains(",")) throw new IOException("commas without a broker id");
        return ids;
    }
}
