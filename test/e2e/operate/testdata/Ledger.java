// Copyright the observer-patch authors. SPDX-License-Identifier: Apache-2.0
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;

import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes 0, 1, 2 and so on to the topic "orders" until standard input has data, with a transactional and a plain
 * producer on default settings. Prints the count after each round. Any error that a producer reports ends the process.
 */
public class Ledger {
    public static void main(String[] args) {
        try {
            write(args[0]);
        } catch (Exception e) {
            e.printStackTrace(); // the source launcher of JDK 17 fails to print an exception from another thread
            System.exit(1);
        }
    }

    private static void write(String bootstrap) throws Exception {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", bootstrap));
        var plain = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        config.put("transactional.id", "ledger");
        var transactional = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        transactional.initTransactions();
        for (int next = 0; System.in.available() == 0; System.out.println(next)) {
            List<Future<?>> sent = new ArrayList<>();
            transactional.beginTransaction();
            for (var producer : List.of(transactional, plain, transactional, plain, transactional)) {
                sent.add(producer.send(new ProducerRecord<>("orders", String.valueOf(next++), "")));
            }
            transactional.commitTransaction();
            for (Future<?> result : sent) {
                result.get();
            }
            Thread.sleep(20); // paces the traffic
        }
    }
}
