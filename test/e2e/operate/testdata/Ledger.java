// Copyright the observer-patch authors. SPDX-License-Identifier: Apache-2.0
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;

import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.InvalidTxnStateException;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes 0, 1, 2 and so on to the topic "orders", with a transactional and a plain producer on default settings, and
 * prints its progress as lines of JSON. On standard input, 'p' pauses it between two transactions until the next byte,
 * and any other byte ends it.
 *
 * <p>Any error that a producer reports ends the process, except the one with which stock Kafka answers a commit at a
 * former coordinator: see TestFormerCoordinator.
 */
public class Ledger {
    private final String bootstrap;
    private final KafkaProducer<String, String> plain;
    private KafkaProducer<String, String> transactional;
    private int acknowledged;
    private int restarts;

    public static void main(String[] args) {
        try {
            new Ledger(args[0]).run();
        } catch (Exception e) {
            e.printStackTrace(); // the source launcher of JDK 17 fails to print an exception from another thread
            System.exit(1);
        }
    }

    private Ledger(String bootstrap) {
        this.bootstrap = bootstrap;
        plain = producer(Map.of());
        startTransactional();
    }

    private void run() throws Exception {
        while (continues()) {
            List<Future<?>> sent = List.of(plain.send(record(0)), plain.send(record(1)));
            while (!commit(List.of(record(2), record(3), record(4)))) {
                restarts++;
                report(false);
                transactional.close();
                startTransactional();
            }
            for (Future<?> result : sent) {
                result.get();
            }
            acknowledged += 5;
            report(false);
            Thread.sleep(20); // paces the traffic
        }
    }

    private boolean continues() throws Exception {
        if (System.in.available() == 0) {
            return true;
        }
        if (System.in.read() != 'p') {
            return false;
        }
        report(true);
        return System.in.read() >= 0;
    }

    /** Returns false if a former coordinator has rejected the transaction. */
    private boolean commit(List<ProducerRecord<String, String>> records) {
        try {
            transactional.beginTransaction();
            records.forEach(transactional::send);
            transactional.commitTransaction(); // throws if a send has failed
            return true;
        } catch (KafkaException e) {
            for (Throwable cause = e; cause != null; cause = cause.getCause()) {
                if (cause instanceof InvalidTxnStateException) {
                    e.printStackTrace();
                    return false;
                }
            }
            throw e;
        }
    }

    /** Aborts the transaction that an earlier producer has left open. */
    private void startTransactional() {
        transactional = producer(Map.of("transactional.id", "ledger"));
        transactional.initTransactions();
    }

    private KafkaProducer<String, String> producer(Map<String, Object> settings) {
        Map<String, Object> config = new HashMap<>(settings);
        config.put("bootstrap.servers", bootstrap);
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    private ProducerRecord<String, String> record(int position) {
        return new ProducerRecord<>("orders", String.valueOf(acknowledged + position), "");
    }

    private void report(boolean paused) {
        System.out.printf("{\"acknowledged\": %d, \"restarts\": %d, \"paused\": %b}%n", acknowledged, restarts, paused);
    }
}
