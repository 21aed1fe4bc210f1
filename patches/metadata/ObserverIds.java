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
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Set;
import java.util.stream.Collectors;

/** Polls the observer.ids file, which lists the observer brokers. A failed read keeps the previous ids. */
final class ObserverIds {
    private static final Logger LOG = LoggerFactory.getLogger("kafka.observers");
    private static final String FILE_VARIABLE = "KAFKA_OBSERVER_IDS_FILE";
    private static final long INTERVAL_MS = 300;
    private static final int READS = 8;
    private static final long MAX_BYTES = 1 << 20;

    /** The current ids. The set is replaced only when they change, so callers can compare it by identity. */
    static volatile Set<Integer> last =
        ObserverList.parseIds(System.getenv().getOrDefault("KAFKA_OBSERVER_BROKER_IDS", ""));
    private static volatile boolean hasReadFile;
    private static final Deque<Set<Integer>> RECENT = new ArrayDeque<>();
    private static String lastMessage;

    static {
        read();
        KafkaScheduler scheduler = new KafkaScheduler(1, true, "observer-ids-");
        scheduler.startup();
        scheduler.schedule("observer-ids", ObserverIds::read, INTERVAL_MS, INTERVAL_MS);
    }

    /** Whether this node has a list, even one that an operator has emptied to promote all observers. */
    static boolean isConfigured() {
        return !last.isEmpty() || hasReadFile;
    }

    private static synchronized void read() {
        Path file = Paths.get(System.getenv().getOrDefault(FILE_VARIABLE, "/opt/kafka/observer.ids"));
        String problem = "";
        try {
            if (!Files.isRegularFile(file) || Files.size(file) > MAX_BYTES) throw new IOException("no file or over 1 MB");
            Set<Integer> ids = parse(Files.readAllBytes(file));
            // A read may see a partly written file, so remove a broker only when all recent reads have omitted it.
            if (RECENT.isEmpty() && ids.isEmpty()) RECENT.add(last);
            RECENT.add(ids);
            if (RECENT.size() > READS) RECENT.remove();
            Set<Integer> listed = RECENT.stream().flatMap(Set::stream).collect(Collectors.toSet());
            if (!listed.equals(last)) last = listed;
            hasReadFile = true;
        } catch (Exception e) {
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
            .replaceAll("#[^\\v\\x00]*|[\\v\\p{Z}\\x{feff}]", " ");
        for (String word : text.split("[\\s,]+")) {
            if (!word.matches("\\d{0,9}")) throw new IOException(String.format("'%.40s' is not a broker id", word));
        }
        Set<Integer> ids = ObserverList.parseIds(text);
        if (ids.isEmpty() && text.contains(",")) throw new IOException("commas without a broker id");
        return ids;
    }
}
