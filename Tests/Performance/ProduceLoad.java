import java.util.Map;
import java.util.Random;
import java.util.function.LongPredicate;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Saturates a topic through one Java producer with default settings: 16 KiB batches, acks=all and idempotence.
 *
 * <p>Usage: ProduceLoad BROKERS TOPIC SIZE COUNT SECONDS. It sends COUNT records to warm up, waits for a line on
 * standard input, and then sends for SECONDS. After each phase it prints the records and seconds as JSON.
 */
public class ProduceLoad {
    public static void main(String[] arguments) throws Exception {
        var value = new byte[Integer.parseInt(arguments[2])];
        new Random(1).nextBytes(value);
        var record = new ProducerRecord<byte[], byte[]>(arguments[1], value);
        long count = Long.parseLong(arguments[3]);
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            send(producer, record, records -> records < count);
            if (System.in.read() < 0) return;
            long end = System.nanoTime() + Long.parseLong(arguments[4]) * 1_000_000_000;
            send(producer, record, records -> System.nanoTime() - end < 0);
        }
    }

    private static void send(
            KafkaProducer<byte[], byte[]> producer, ProducerRecord<byte[], byte[]> record, LongPredicate continues) {
        long records = 0, began = System.nanoTime();
        for (; continues.test(records); records++) {
            producer.send(record, (sent, error) -> {
                if (error == null) return;
                error.printStackTrace();
                Runtime.getRuntime().halt(1);
            });
        }
        producer.flush();
        System.out.println("{\"records\": " + records + ", \"seconds\": " + (System.nanoTime() - began) / 1e9 + "}");
    }
}
