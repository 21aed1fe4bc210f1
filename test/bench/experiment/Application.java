// Copyright the observer-patch authors. SPDX-License-Identifier: Apache-2.0
import java.io.StringReader;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;

import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.InterruptException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * A producer and a consumer. The only argument is a properties file. When it changes, the clients are replaced,
 * as service discovery would do to move an application to another cluster.
 *
 * <p>The key "rate" starts a producer, "consumer.group.id" a member of that group, and "offsets" a consumer that starts
 * at the given offset of each partition. Each prints "ack" or "read", followed by the record's partition and number,
 * the time at which it was sent, and the present time. Times are Unix milliseconds. A client that ends with an
 * exception prints "crash".
 */
public class Application {
    private static final AtomicLong NUMBERS = new AtomicLong();
    /** The records whose delivery has failed. The current producer sends them again. */
    private static final Queue<byte[]> FAILED = new ConcurrentLinkedQueue<>();

    private final Properties settings = new Properties();
    private final String topic;
    private final int partitions;

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> System.out.print("crash " + error + "\n"));
        Path file = Path.of(args[0]);
        while (true) {
            String text = Files.readString(file);
            var application = new Application(text);
            var threads = List.of(new Thread(application::produce), new Thread(application::consume));
            threads.forEach(Thread::start);

            while (text.equals(Files.readString(file))) {
                Thread.sleep(50);
            }
            threads.forEach(Thread::interrupt);
        }
    }

    private Application(String text) throws Exception {
        settings.load(new StringReader(text));
        topic = settings.getProperty("topic");
        partitions = number("partitions");
    }

    private void produce() {
        int rate = number("rate");
        if (rate == 0) return;

        var producer = new KafkaProducer<>(config("producer."), new ByteArraySerializer(), new ByteArraySerializer());
        try {
            producer.partitionsFor(topic);
            long began = System.currentTimeMillis();
            for (long sent = 0; ; sent++) {
                Thread.sleep(Math.max(0, began + 1000 * sent / rate - System.currentTimeMillis())); // paces the traffic
                send(producer, nextValue());
                for (byte[] failed = FAILED.poll(); failed != null; failed = FAILED.poll()) {
                    send(producer, failed);
                }
            }
        } catch (InterruptedException | InterruptException replaced) {
            Thread.interrupted();
            producer.close(Duration.ZERO);
        }
    }

    private byte[] nextValue() {
        byte[] value = new byte[number("record.bytes")];
        ThreadLocalRandom.current().nextBytes(value);
        ByteBuffer.wrap(value).putLong(NUMBERS.incrementAndGet()).putLong(System.currentTimeMillis());
        return value;
    }

    /** Writes to the partitions in turn. The key "burst" says how many consecutive records each of them gets. */
    private void send(KafkaProducer<byte[], byte[]> producer, byte[] value) {
        int partition = (int) (ByteBuffer.wrap(value).getLong() / number("burst") % partitions);

        producer.send(new ProducerRecord<>(topic, partition, null, value), (metadata, error) -> {
            if (error == null) {
                print("ack", partition, value);
            } else {
                FAILED.add(value);
            }
        });
    }

    private void consume() {
        String offsets = settings.getProperty("offsets");
        if (offsets == null && !settings.containsKey("consumer.group.id")) return;

        var bytes = new ByteArrayDeserializer();
        var consumer = new KafkaConsumer<>(config("consumer."), bytes, bytes);
        if (offsets == null) {
            consumer.subscribe(List.of(topic));
        } else {
            var all = IntStream.range(0, partitions).mapToObj(id -> new TopicPartition(topic, id)).toList();
            consumer.assign(all);
            all.forEach(each -> consumer.seek(each, Long.parseLong(offsets.split(",")[each.partition()])));
        }

        try {
            while (true) {
                consumer.poll(Duration.ofSeconds(1)).forEach(each -> print("read", each.partition(), each.value()));
            }
        } catch (InterruptException replaced) {
            Thread.interrupted();
            consumer.close();
        }
    }

    private int number(String key) {
        return Integer.parseInt(settings.getProperty(key, "0"));
    }

    /** Returns the settings whose keys start with the prefix, and removes the prefix from the keys. */
    private Properties config(String prefix) {
        var config = new Properties();
        config.put("bootstrap.servers", settings.get("bootstrap.servers"));
        for (String key : settings.stringPropertyNames()) {
            if (key.startsWith(prefix)) config.put(key.substring(prefix.length()), settings.get(key));
        }
        return config;
    }

    private static void print(String event, int partition, byte[] value) {
        var fields = ByteBuffer.wrap(value);
        System.out.print(event + " " + partition + " " + fields.getLong() + " " + fields.getLong() + " " +
            System.currentTimeMillis() + "\n");
    }
}
