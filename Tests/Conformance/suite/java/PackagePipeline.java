import java.io.BufferedReader;
import java.io.FileReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Loads "KEY VALUE" lines from standard input into the topic "packages", and copies that topic to
 * "packages-copied" in transactions that include the consumer's offsets. Every fifth transaction is
 * aborted on purpose. Prints "committed N" as it goes, and exits once all input is copied. An error
 * that is fatal to a client ends the program. The argument is a file of client properties.
 */
public class PackagePipeline {
    private static final Properties connection = new Properties();

    public static void main(String[] arguments) throws IOException {
        try (var file = new FileReader(arguments[0])) {
            connection.load(file);
        }
        copy(CompletableFuture.supplyAsync(PackagePipeline::load, task -> {
            var thread = new Thread(task);
            thread.setDaemon(true);
            thread.start();
        }));
    }

    private static Properties settings(Map<String, String> extra) {
        var settings = new Properties();
        settings.putAll(connection);
        settings.putAll(extra);
        return settings;
    }

    private static KafkaProducer<String, String> producer(Map<String, String> extra) {
        var settings = settings(extra);
        settings.put("max.block.ms", "180000");
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    private static int load() {
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        int count = 0;
        try (var producer = producer(Map.of("compression.type", "zstd"))) {
            for (String line : (Iterable<String>) input.lines()::iterator) {
                var fields = line.split(" ", 2);
                producer.send(new ProducerRecord<>("packages", fields[0], fields[1]), (metadata, error) -> {
                    if (error != null) {
                        error.printStackTrace();
                        Runtime.getRuntime().halt(1);
                    }
                });
                count++;
            }
        }
        return count;
    }

    private static void copy(CompletableFuture<Integer> loaded) {
        var settings = settings(Map.of(
            "group.id", "pipeline", "enable.auto.commit", "false", "auto.offset.reset", "earliest",
            "isolation.level", "read_committed", "max.poll.records", "2000"));
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
             var producer = producer(Map.of("transactional.id", "pipeline", "compression.type", "lz4"))) {
            producer.initTransactions();
            consumer.subscribe(List.of("packages"));
            int committed = 0;
            int attempts = 0;
            while (committed < loaded.getNow(Integer.MAX_VALUE)) {
                var records = consumer.poll(Duration.ofMillis(200));
                if (records.isEmpty()) {
                    continue;
                }
                if (transact(producer, consumer, records, ++attempts % 5 != 1)) {
                    committed += records.count();
                    System.out.println("committed " + committed);
                } else {
                    rewind(consumer);
                }
            }
        }
    }

    /** Returns whether the transaction was committed. */
    private static boolean transact(
            KafkaProducer<String, String> producer, KafkaConsumer<String, String> consumer,
            ConsumerRecords<String, String> records, boolean commit) {
        producer.beginTransaction();
        try {
            for (var record : records) {
                producer.send(new ProducerRecord<>("packages-copied", record.key(), record.value()));
            }
            producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
            if (commit) {
                producer.commitTransaction();
                return true;
            }
            producer.flush();
        } catch (KafkaException error) {
            // If the error is fatal, the abort below throws.
            error.printStackTrace();
        }
        producer.abortTransaction();
        return false;
    }

    /** Resumes from the broker's committed offsets, so that a wrong offset shows as a gap or a duplicate. */
    private static void rewind(KafkaConsumer<String, String> consumer) {
        var offsets = consumer.committed(consumer.assignment(), Duration.ofMinutes(3));
        for (var partition : consumer.assignment()) {
            var offset = offsets.get(partition);
            consumer.seek(partition, offset == null ? 0 : offset.offset());
        }
    }
}
