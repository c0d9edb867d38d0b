import com.rabbitmq.client.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.LongAdder;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Loads one durable queue with one producer and several consumers, each system through its own Java client.
 *
 * <p>Usage: QueueLoad martlet|rabbitmq HOST:PORT QUEUE SIZE. Each second it prints the number of acknowledged
 * messages so far, until it is stopped. Martlet's count once the server has confirmed them; RabbitMQ never
 * confirms an acknowledgement, so its count when they are sent.
 */
public class QueueLoad {
    interface Task {
        void run() throws Exception;
    }

    private static final int CONSUMERS = 4;

    /** Messages that one consumer holds at most. */
    private static final int PREFETCH = 500;

    /** RabbitMQ's consumers acknowledge this many at once, which is faster than one by one. */
    private static final int ACKNOWLEDGED_TOGETHER = 100;

    /** Messages that are produced and not yet acknowledged. */
    private static final Semaphore backlog = new Semaphore(10_000);

    private static final LongAdder acknowledged = new LongAdder();

    public static void main(String[] arguments) throws Exception {
        var message = new byte[Integer.parseInt(arguments[3])];
        new Random(1).nextBytes(message);
        if (arguments[0].equals("martlet")) {
            loadMartlet(arguments[1], arguments[2], message);
        } else {
            loadRabbit(arguments[1], arguments[2], message);
        }
        while (true) {
            Thread.sleep(1_000);
            System.out.println(System.nanoTime() + " " + acknowledged.sum());
        }
    }

    private static void loadMartlet(String address, String queue, byte[] message) throws Exception {
        try (var admin = Admin.create(Map.of("bootstrap.servers", address))) {
            admin.createTopics(List.of(new NewTopic(queue, 1, (short) 3))).all().get();
            var changes = List.of(set("share.auto.offset.reset", "earliest"), set("share.partition.max.record.locks", "4000"));
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, queue), changes)).all().get();
        }
        start(() -> {
            Map<String, Object> settings = Map.of("bootstrap.servers", address, "batch.size", 100 * (message.length + 16));
            var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
            while (true) {
                backlog.acquire();
                producer.send(new ProducerRecord<>(queue, message), (sent, error) -> failIf(error));
            }
        });
        for (int number = 0; number < CONSUMERS; number++) start(() -> consumeShared(address, queue));
    }

    private static void consumeShared(String address, String queue) {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", address, "group.id", queue,
            "share.acknowledgement.mode", "explicit", "max.poll.records", PREFETCH);
        var consumer = new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.setAcknowledgementCommitCallback((offsets, error) -> {
            if (error == null) offsets.values().forEach(confirmed -> count(confirmed.size()));
        });
        consumer.subscribe(List.of(queue));
        while (true) {
            consumer.poll(Duration.ofSeconds(1)).forEach(record -> consumer.acknowledge(record, AcknowledgeType.ACCEPT));
        }
    }

    /** Every client connects to the node that declares the queue, which therefore leads it. */
    private static void loadRabbit(String address, String queue, byte[] message) throws Exception {
        var factory = new ConnectionFactory();
        factory.setUri("amqp://" + address);
        var publisher = factory.newConnection().createChannel();
        publisher.queueDeclare(queue, true, false, false, Map.of("x-queue-type", "quorum", "x-quorum-initial-group-size", 3));
        publisher.confirmSelect();
        publisher.addConfirmListener((tag, multiple) -> {}, (tag, multiple) -> failIf(new Exception("a message was refused")));
        start(() -> {
            while (true) {
                backlog.acquire();
                publisher.basicPublish("", queue, MessageProperties.MINIMAL_PERSISTENT_BASIC, message);
            }
        });
        for (int number = 0; number < CONSUMERS; number++) {
            var channel = factory.newConnection().createChannel();
            channel.basicQos(PREFETCH);
            DeliverCallback acknowledge = (consumer, delivery) -> {
                long tag = delivery.getEnvelope().getDeliveryTag();
                if (tag % ACKNOWLEDGED_TOGETHER != 0) return;
                channel.basicAck(tag, true);
                count(ACKNOWLEDGED_TOGETHER);
            };
            CancelCallback cancelled = consumer -> failIf(new Exception("a consumer was cancelled"));
            channel.basicConsume(queue, false, acknowledge, cancelled);
        }
    }

    private static AlterConfigOp set(String name, String value) {
        return new AlterConfigOp(new ConfigEntry(name, value), AlterConfigOp.OpType.SET);
    }

    private static void count(int messages) {
        acknowledged.add(messages);
        backlog.release(messages);
    }

    private static void start(Task task) {
        new Thread(() -> {
            try {
                task.run();
            } catch (Exception error) {
                failIf(error);
            }
        }).start();
    }

    private static void failIf(Exception error) {
        if (error == null) return;
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }
}
