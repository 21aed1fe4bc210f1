import java.io.FileOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.processor.internals.DefaultKafkaClientSupplier;

/** Runs the ledger's Java applications. See applications_test.go for the arguments and the behavior. */
public record Clients(String bootstrap, Path dir, String client, String role, String name) {
    static FileOutputStream history;

    public static void main(String[] args) throws Exception {
        var dir = Path.of(args[1]);
        history = new FileOutputStream(dir.resolve("history").toFile(), true);
        for (int i = 2; i < args.length; i += 3) {
            new Thread(new Clients(args[0], dir, args[i], args[i + 1], args[i + 2])::run).start();
        }
    }

    void run() {
        while (true) {
            try {
                switch (role) {
                    case "plain" -> produce();
                    case "slow", "steady" -> transfer();
                    case "every10ms" -> transferFast(10);
                    case "every100ms" -> transferFast(100);
                    case "processor" -> process();
                    case "busy" -> consume(List.of("orders"));
                    default -> consume(List.of("orders", "debits", "credits"));
                }
            } catch (Exception e) {
                log("failed", e + (e.getCause() == null ? "" : ": " + e.getCause()));
                sleep(1000);
            }
        }
    }

    void produce() throws Exception {
        var producer = producer(Map.of("bootstrap.servers", bootstrap));
        try {
            var failure = new CompletableFuture<Exception>();
            while (!failure.isDone()) {
                var value = newValue();
                producer.send(new ProducerRecord<>("orders", value), (metadata, e) -> {
                    if (e == null) log("acknowledged", value);
                    else failure.complete(e);
                });
                sleep(500);
            }
            throw failure.get();
        } finally {
            producer.close(Duration.ZERO);
        }
    }

    void transfer() throws Exception {
        var producer = producer(Map.of("bootstrap.servers", bootstrap, "transactional.id", name));
        try {
            producer.initTransactions();
            while (true) {
                var value = newValue();
                producer.beginTransaction();
                producer.send(new ProducerRecord<>("debits", value)).get();
                producer.send(new ProducerRecord<>("credits", value)).get();
                passGate(value);
                producer.commitTransaction();
                log("committed", value);
                sleep(2000);
            }
        } finally {
            producer.close(Duration.ZERO);
        }
    }

    void transferFast(long pause) {
        var producer = producer(Map.of("bootstrap.servers", bootstrap, "transactional.id", name));
        try {
            producer.initTransactions();
            for (int count = 1; ; count++) {
                sleep(pause);
                while (!Files.exists(dir.resolve("fast"))) sleep(100);
                var value = newValue();
                producer.beginTransaction();
                producer.send(new ProducerRecord<>("fast-debits", value));
                producer.send(new ProducerRecord<>("fast-credits", value));
                if (count % 5 == 0) {
                    producer.flush();
                    log("canceled", value);
                    producer.abortTransaction();
                } else {
                    producer.commitTransaction();
                    log("committed", value);
                }
            }
        } finally {
            producer.close(Duration.ZERO);
        }
    }

    void consume(List<String> topics) {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "group.id", name,
            "isolation.level", "read_committed", "group.protocol", client.equals("java848") ? "consumer" : "classic");
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(topics);
            while (true) {
                var records = consumer.poll(Duration.ofSeconds(1));
                records.forEach(r -> log("consumed", r.topic() + " " + r.offset() + " " + r.value()));
                if (!records.isEmpty()) passGate("batch");
            }
        }
    }

    /** Turns each order into a debit and a credit, whose value ends with the order's offset and value. */
    void process() throws Exception {
        var text = Serdes.String();
        var builder = new StreamsBuilder();
        var transfers = builder.stream("orders", Consumed.with(text, text))
            .process(() -> new ContextualProcessor<String, String, String, String>() {
                @Override
                public void process(Record<String, String> order) {
                    long offset = context().recordMetadata().orElseThrow().offset();
                    context().forward(order.withValue(newValue() + ":" + offset + ":" + order.value()));
                }
            });
        transfers.to("debits", Produced.with(text, text));
        transfers.to("credits", Produced.with(text, text));

        var config = new StreamsConfig(Map.of("bootstrap.servers", bootstrap, "application.id", name,
            "processing.guarantee", "exactly_once_v2", "state.dir", dir.resolve("streams").toString(),
            "group.protocol", client.equals("java1071") ? "streams" : "classic"));
        // Streams would choose a random transactional ID, and with it a random coordinator.
        var clients = new DefaultKafkaClientSupplier() {
            @Override
            public Producer<byte[], byte[]> getProducer(Map<String, Object> original) {
                var changed = new HashMap<>(original);
                changed.put("transactional.id", name);
                // Otherwise it keeps connecting to a silent site, and asks no other broker; see docs/operate/tuning.md.
                changed.putAll(Map.of("reconnect.backoff.ms", 2000, "request.timeout.ms", 5000));
                return super.getProducer(changed);
            }
        };
        try (var streams = new KafkaStreams(builder.build(), config, clients)) {
            var failure = new CompletableFuture<Void>();
            streams.setUncaughtExceptionHandler(e -> {
                failure.completeExceptionally(e);
                return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
            });
            streams.start();
            failure.get();
        }
    }

    String newValue() {
        return name + ":" + System.currentTimeMillis();
    }

    void passGate(String value) {
        var gate = dir.resolve(name + ".gate");
        if (!Files.exists(gate)) return;
        log("waiting", value);
        while (Files.exists(gate)) sleep(20);
        log("released", value);
    }

    void log(String kind, String detail) {
        var line = System.currentTimeMillis() + " " + name + " " + kind + " " + detail.replace('\n', ' ') + "\n";
        try {
            history.write(line.getBytes());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    static Producer<String, String> producer(Map<String, Object> config) {
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    static void sleep(long milliseconds) {
        try {
            Thread.sleep(milliseconds);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }
}
