// Copyright the observer-patch authors. SPDX-License-Identifier: Apache-2.0
import java.io.FileReader;
import java.util.Properties;

import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes distinct values to a topic, and prints each outcome with its Unix time in ms. Arguments: FILE TOPIC. */
public class Probe {
    public static void main(String[] args) throws Exception {
        var config = new Properties();
        config.load(new FileReader(args[0]));
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        for (long next = 0; ; next++) {
            String value = ProcessHandle.current().pid() + "-" + next;
            producer.send(new ProducerRecord<>(args[1], value), (metadata, error) ->
                System.out.println((error == null ? "ack " : "error ") + value + " " + System.currentTimeMillis()));
            Thread.sleep(20); // paces the traffic
        }
    }
}
