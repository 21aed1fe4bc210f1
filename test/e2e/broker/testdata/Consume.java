// Copyright the observer-patch authors. SPDX-License-Identifier: Apache-2.0
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Prints the key of each record in a topic's first partition. The arguments are BOOTSTRAP TOPIC RACK. */
public class Consume {
    public static void main(String[] args) {
        Map<String, Object> config =
            Map.of("bootstrap.servers", args[0], "client.rack", args[2], "auto.offset.reset", "earliest");
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.assign(List.of(new TopicPartition(args[1], 0)));
        while (true) {
            consumer.poll(Duration.ofSeconds(1)).forEach(record -> System.out.println(record.key()));
        }
    }
}
