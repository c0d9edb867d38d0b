import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.KafkaException;

/** Keeps several small batches in flight until its input ends, and prints each acknowledged or committed value. */
class PipeliningProducer extends ClientTest {
    private static final Map<String, String> SETTINGS = Map.of(
        "linger.ms", "0", "batch.size", "90", "max.block.ms", "10000",
        "request.timeout.ms", "9000", "delivery.timeout.ms", "10000");

    private final boolean isTransactional = with(SETTINGS).containsKey("transactional.id");
    private int next;

    PipeliningProducer(String[] arguments) throws Exception {
        super(arguments);
    }

    public static void main(String[] arguments) throws Exception {
        var test = new PipeliningProducer(arguments);
        var end = new FutureTask<>(() -> System.in.read());
        new Thread(end).start();
        while (!end.isDone()) {
            var producer = test.producer(SETTINGS);
            try {
                if (test.isTransactional) producer.initTransactions();
                while (!end.isDone()) test.sendSome(producer);
            } catch (KafkaException | IllegalStateException failure) {
                System.err.println("replacing the producer after " + failure);
            }
            producer.close(Duration.ofSeconds(20));
        }
        test.exit();
    }

    private void sendSome(KafkaProducer<String, String> producer) throws InterruptedException {
        var delivered = new ConcurrentLinkedQueue<String>();
        if (isTransactional) producer.beginTransaction();
        for (int i = 0; i < 100; i++) {
            String value = "" + next++;
            producer.send(new ProducerRecord<>(prefix + "records", value), (metadata, error) -> {
                if (error != null) return;
                if (isTransactional) delivered.add(value);
                else System.out.println(value);
            });
            Thread.sleep(2);
        }
        if (!isTransactional) return;
        producer.commitTransaction();
        delivered.forEach(System.out::println);
    }
}
