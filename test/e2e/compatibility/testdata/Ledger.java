import java.io.FileReader;
import java.util.Properties;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.processor.StateRestoreListener;

/**
 * Reads the amounts in "payments", books each to account amount % 16, and writes the account's new balance to
 * "balances". Its only argument is a properties file. It has no exception handler, so a fatal error stops it.
 */
public class Ledger implements StateRestoreListener {
    public static void main(String[] args) throws Exception {
        var config = new Properties();
        try (var file = new FileReader(args[0])) {
            config.load(file);
        }
        var text = Serdes.String();
        var builder = new StreamsBuilder();
        builder.stream("payments", Consumed.with(text, text))
            .groupBy((key, amount) -> Long.toString(Long.parseLong(amount) % 16), Grouped.with("accounts", text, text))
            .reduce((a, b) -> Long.toString(Long.parseLong(a) + Long.parseLong(b)), Materialized.as("accounts"))
            .toStream()
            .to("balances");
        var streams = new KafkaStreams(builder.build(), config);
        streams.setGlobalStateRestoreListener(new Ledger());
        streams.start();
    }

    @Override
    public void onRestoreStart(TopicPartition partition, String store, long start, long end) {}

    @Override
    public void onBatchRestored(TopicPartition partition, String store, long end, long records) {}

    @Override
    public void onRestoreEnd(TopicPartition partition, String store, long records) {
        System.out.println("Ledger restored " + records + " records of " + partition);
    }
}
