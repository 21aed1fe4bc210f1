import java.io.FileOutputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * The producers and consumers of one site, on Kafka's own clients. Every topic has one partition.
 *
 * <p>Arguments: the bootstrap servers, a file whose lines are commands, and a file to which events are appended as
 * "MILLISECONDS KIND NAME VALUE". A command begins with a verb and the name of the application.
 */
public class Applications {
    private static final Map<String, KafkaProducer<String, String>> TRANSACTIONAL = new ConcurrentHashMap<>();
    private static final Map<String, KafkaConsumer<String, String>> READERS = new ConcurrentHashMap<>();
    private static final Map<String, Thread> THREADS = new ConcurrentHashMap<>();
    private static final Set<String> STOPPING = ConcurrentHashMap.newKeySet();
    private static String bootstrap;
    private static PrintStream events;

    public static void main(String[] args) throws Exception {
        bootstrap = args[0];
        events = new PrintStream(new FileOutputStream(args[2], true), true);
        for (int next = 0; true; Thread.sleep(20)) {
            String text = Files.readString(Path.of(args[1]));
            List<String> lines = text.substring(0, text.lastIndexOf('\n') + 1).lines().toList();
            for (; next < lines.size(); next++) {
                List<String> words = List.of(lines.get(next).split(" "));
                reportFailure(words.get(1), () -> run(words.get(0), words.get(1), words.subList(2, words.size())));
                report("done", "command", next);
            }
        }
    }

    private static void run(String verb, String name, List<String> args) throws Exception {
        switch (verb) {
            case "produce" ->
                start(name, () -> produce(name, args.get(0), Long.parseLong(args.get(1)), settings(args, 2)));
            case "consume" -> start(name, () -> consume(name, args.get(0), settings(args, 1)));
            case "read" -> read(name, args.get(0), Long.parseLong(args.get(1)), settings(args, 2));
            case "send-offset" -> sendOffset(name, new TopicPartition(args.get(0), 0), Long.parseLong(args.get(1)));
            case "stop" -> {
                STOPPING.add(name);
                THREADS.remove(name).join();
                STOPPING.remove(name);
            }
            case "begin" -> {
                var producer = TRANSACTIONAL.computeIfAbsent(name, id -> transactional(id, settings(args, 2)));
                producer.beginTransaction();
                producer.send(new ProducerRecord<>(args.get(0), args.get(1))).get();
            }
            case "send" -> TRANSACTIONAL.get(name).send(new ProducerRecord<>(args.get(0), args.get(1))).get();
            case "start-commit" -> start(name, () -> {
                TRANSACTIONAL.get(name).commitTransaction();
                report("committed", name, name);
            });
            case "commit" -> TRANSACTIONAL.get(name).commitTransaction();
            case "abort" -> TRANSACTIONAL.get(name).abortTransaction();
            default -> throw new IllegalArgumentException(verb);
        }
    }

    /** Writes NAME-0, NAME-1 and so on with an idempotent producer that retries indefinitely. */
    private static void produce(String name, String topic, long pauseMs, Properties settings) throws Exception {
        try (KafkaProducer<String, String> producer = producer(settings)) {
            for (int i = 0; !STOPPING.contains(name); i++) {
                String value = name + "-" + i;
                producer.send(new ProducerRecord<>(topic, value), (metadata, error) -> {
                    if (error == null) {
                        report("acknowledged", name, value);
                    } else {
                        report("rejected", name, error.getClass().getName());
                    }
                });
                Thread.sleep(pauseMs);
            }
        }
    }

    /** Commits offsets without leader epochs, so the consumer cannot detect a truncation and observerctl must. */
    private static void consume(String group, String topic, Properties settings) {
        settings.put("group.id", group);
        settings.put("enable.auto.commit", "false");
        settings.putIfAbsent("auto.offset.reset", "latest");
        settings.put("default.api.timeout.ms", "5000");
        TopicPartition partition = new TopicPartition(topic, 0);
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            long committed = -1;
            while (!STOPPING.contains(group)) {
                try {
                    for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(100))) {
                        report("consumed", group, record.value());
                    }
                    long position = consumer.assignment().isEmpty() ? committed : consumer.position(partition);
                    if (position != committed) {
                        consumer.commitSync(Map.of(partition, new OffsetAndMetadata(position)));
                        committed = position;
                        report("committed", group, position);
                    }
                } catch (CommitFailedException | RebalanceInProgressException | RetriableException e) {
                    e.printStackTrace(); // every application has to survive these
                }
            }
        }
    }

    /** Polls until it has received the record before an offset. The consumer stays in its group, and commits nothing. */
    private static void read(String group, String topic, long until, Properties settings) {
        var consumer = READERS.computeIfAbsent(group, id -> {
            settings.putAll(Map.of("group.id", group, "enable.auto.commit", "false", "auto.offset.reset", "earliest"));
            var created = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
            created.subscribe(List.of(topic));
            return created;
        });
        for (long next = 0; next < until;) {
            for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(100))) {
                report("consumed", group, record.offset());
                next = record.offset() + 1;
            }
        }
    }

    /** Commits an offset in the transaction of a new producer, without a member ID. */
    private static void sendOffset(String group, TopicPartition partition, long offset) {
        try (var producer = transactional(group, settings(List.of(), 0))) {
            producer.beginTransaction();
            try {
                producer.sendOffsetsToTransaction(Map.of(partition, new OffsetAndMetadata(offset)),
                    new ConsumerGroupMetadata(group));
                producer.commitTransaction();
                report("committed", group, offset);
            } catch (CommitFailedException e) {
                producer.abortTransaction();
            }
        }
    }

    private static KafkaProducer<String, String> transactional(String id, Properties settings) {
        settings.put("transactional.id", id);
        settings.putIfAbsent("transaction.timeout.ms", "900000"); // no timeout may end a transaction in the tool's place
        KafkaProducer<String, String> producer = producer(settings);
        producer.initTransactions();
        return producer;
    }

    private static KafkaProducer<String, String> producer(Properties settings) {
        settings.put("delivery.timeout.ms", "900000");
        settings.put("max.block.ms", "900000");
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    /** Shortens the time that clients wait for a silent broker, and adds the arguments KEY=VALUE from an index on. */
    private static Properties settings(List<String> args, int from) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", bootstrap);
        settings.put("request.timeout.ms", "5000");
        settings.put("socket.connection.setup.timeout.ms", "1000");
        settings.put("socket.connection.setup.timeout.max.ms", "1000");
        settings.put("metadata.max.age.ms", "2000");
        for (String arg : args.subList(from, args.size())) {
            settings.put(arg.split("=")[0], arg.split("=")[1]);
        }
        return settings;
    }

    private interface Task {
        void run() throws Exception;
    }

    private static void start(String name, Task task) {
        Thread thread = new Thread(() -> reportFailure(name, task), name);
        THREADS.put(name, thread);
        thread.start();
    }

    private static void reportFailure(String name, Task task) {
        try {
            task.run();
        } catch (Exception e) {
            e.printStackTrace();
            report("failed", name, e.getClass().getName());
        }
    }

    private static void report(String kind, String name, Object value) {
        events.print(System.currentTimeMillis() + " " + kind + " " + name + " " + value + "\n");
    }
}
