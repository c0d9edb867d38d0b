import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/** Reads a number of records from a topic, and checks that it places the keys of murmur2 records alike. */
class KeyPlacement extends ClientTest {
    KeyPlacement(String[] arguments) throws Exception {
        super(arguments);
    }

    void compare(String topic, int count) throws Exception {
        var placed = new HashMap<String, Integer>();
        try (var consumer = consumer(Map.of()); var producer = producer(Map.of())) {
            var partitions = consumer.partitionsFor(topic).stream();
            consumer.assign(partitions.map(info -> new TopicPartition(topic, info.partition())).toList());
            for (int read = 0; read < count; ) {
                for (var record : consumer.poll(Duration.ofMillis(100))) {
                    read++;
                    if (record.value().equals("murmur2")) placed.put(record.key(), record.partition());
                }
            }
            check(!placed.isEmpty(), placed);
            for (var entry : placed.entrySet()) {
                var sent = producer.send(new ProducerRecord<>(topic, entry.getKey(), "java")).get();
                equal(entry.getValue(), sent.partition());
            }
        }
    }

    public static void main(String[] arguments) throws Exception {
        var test = new KeyPlacement(arguments);
        test.test("keys", () -> test.compare(arguments[1], Integer.parseInt(arguments[2])));
        test.exit();
    }
}
