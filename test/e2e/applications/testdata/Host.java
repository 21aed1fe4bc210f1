import com.fasterxml.jackson.databind.ObjectMapper;
import io.debezium.config.Configuration;
import io.debezium.relational.history.SchemaHistoryListener;
import io.debezium.storage.kafka.history.KafkaSchemaHistory;
import java.io.FileOutputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Exit;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.tools.StreamsResetter;
import org.slf4j.LoggerFactory;

/**
 * Runs all Java applications of a test in one JVM. The arguments are the bootstrap servers, a directory in which the
 * commands appear as the files 0, 1, 2 and so on, and the file for the JSON lines that the applications print.
 *
 * <pre>
 * tool NAME CLASS ARG...   starts a main class of Kafka's tools
 * count NAME INPUT OUTPUT  starts an exactly-once Streams application that counts the records of each key
 * stop NAME                stops a tool or a Streams application
 * reset NAME INPUT         runs kafka-streams-application-reset
 * change-schema TOPIC DDL  adds a statement to Debezium's schema history
 * recover-schema TOPIC     reads that history, as a connector does when it starts
 * </pre>
 */
public class Host {
    private static final Map<String, AutoCloseable> running = new HashMap<>();
    private static String bootstrap;
    private static Path directory;

    public static void main(String[] args) throws Exception {
        bootstrap = args[0];
        directory = Path.of(args[1]);

        // The logging library keeps the standard output that it finds when it is first used.
        LoggerFactory.getLogger(Host.class).info("Events go to {}", args[2]);
        System.setOut(new PrintStream(new FileOutputStream(args[2]), true));
        Exit.setExitProcedure((code, message) -> {});

        for (int next = 0; ; next++) {
            var command = directory.resolve(Integer.toString(next));
            while (!Files.exists(command)) {
                Thread.sleep(20);
            }

            execute(Files.readAllLines(command).toArray(String[]::new));
            System.out.println("{\"name\":\"command_done\"}");
        }
    }

    private static void execute(String[] words) throws Exception {
        var name = words[1];
        switch (words[0]) {
            case "tool" -> running.put(name, startTool(words[2], Arrays.copyOfRange(words, 3, words.length)));
            case "count" -> running.put(name, startCounter(name, words[2], words[3]));
            case "stop" -> running.remove(name).close();
            case "reset" -> reset(name, words[2]);
            case "change-schema" -> changeSchema(name, words[2]);
            case "recover-schema" -> recoverSchema(name);
            default -> throw new IllegalArgumentException(words[0]);
        }
    }

    private static AutoCloseable startTool(String tool, String[] args) throws Exception {
        var main = Class.forName("org.apache.kafka.tools." + tool).getMethod("main", String[].class);
        var thread = new Thread(() -> {
            try {
                main.invoke(null, (Object) args);
            } catch (ReflectiveOperationException e) {
                e.printStackTrace();
            }
        });
        thread.start();

        return () -> {
            thread.interrupt();
            thread.join();
        };
    }

    private static AutoCloseable startCounter(String id, String input, String output) {
        var config = new Properties();
        config.put("bootstrap.servers", bootstrap);
        config.put("application.id", id);
        config.put("processing.guarantee", "exactly_once_v2");
        config.put("state.dir", directory.resolve("state").toString());
        // A restarted static member does not have to wait for the session of its predecessor.
        config.put("group.instance.id", id);

        // The store is in memory, so every start restores it from the changelog.
        var text = Serdes.String();
        var builder = new StreamsBuilder();
        builder.stream(input, Consumed.with(text, text))
            .groupByKey()
            .count(Materialized.as(Stores.inMemoryKeyValueStore("counts")))
            .toStream()
            .mapValues(count -> count.toString())
            .to(output, Produced.with(text, text));

        var streams = new KafkaStreams(builder.build(), config);
        streams.setUncaughtExceptionHandler((Throwable e) -> StreamThreadExceptionResponse.REPLACE_THREAD);
        streams.start();
        return streams;
    }

    /** Debezium's history with its default settings. The subclass exists only to avoid the need for an SQL parser. */
    private static class History extends KafkaSchemaHistory implements AutoCloseable {
        History(String topic) {
            var settings = Configuration.create()
                .with(BOOTSTRAP_SERVERS, bootstrap)
                .with(TOPIC, topic)
                .with(NAME, topic)
                .build();
            configure(settings, null, SchemaHistoryListener.NOOP, true);
            start();
        }

        int countChanges() throws Exception {
            var changes = new ArrayList<Object>();
            recoverRecords(changes::add);
            return changes.size();
        }

        @Override
        public void close() {
            stop();
        }
    }

    private static void changeSchema(String topic, String statement) {
        try (var history = new History(topic)) {
            history.record(Map.of("server", "shop"), Map.of("pos", 0), "shop", statement);
        }
    }

    private static void recoverSchema(String topic) throws Exception {
        String result;
        try (var history = new History(topic)) {
            result = Integer.toString(history.countChanges());
        } catch (RuntimeException e) {
            result = e.toString();
        }
        System.out.println(new ObjectMapper().writeValueAsString(Map.of("name", "schema_recovered", "value", result)));
    }

    private static void reset(String id, String input) {
        String[] args = {"--bootstrap-server", bootstrap, "--application-id", id, "--input-topics", input, "--force"};
        if (new StreamsResetter().execute(args) != 0) {
            throw new IllegalStateException("The reset of " + id + " has failed");
        }
    }
}
