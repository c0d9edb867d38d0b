import java.io.BufferedReader;
import java.io.FileReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.clients.consumer.RoundRobinAssignor;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Starts a group member for each "GROUP STRATEGY" line on standard input, and prints "GROUP read
 * VALUE" for each of its records. The arguments are a file of client properties and the topic.
 */
public class GroupMembers {
    private static final Map<String, Class<?>> ASSIGNORS = Map.of(
        "range", RangeAssignor.class,
        "roundrobin", RoundRobinAssignor.class,
        "cooperative-sticky", CooperativeStickyAssignor.class);

    public static void main(String[] arguments) throws IOException {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            var words = line.split(" ");
            var settings = new Properties();
            try (var file = new FileReader(arguments[0])) {
                settings.load(file);
            }
            settings.put("group.id", words[0]);
            settings.put("client.id", "java");
            settings.put("partition.assignment.strategy", ASSIGNORS.get(words[1]).getName());
            settings.put("auto.offset.reset", "earliest");
            settings.put("auto.commit.interval.ms", "500");
            settings.put("heartbeat.interval.ms", "500");
            new Thread(() -> consume(settings, arguments[1])).start();
        }
    }

    private static void consume(Properties settings, String topic) {
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (true) {
                for (var record : consumer.poll(Duration.ofMillis(500))) {
                    System.out.println(settings.get("group.id") + " read " + record.value());
                }
            }
        }
    }
}
