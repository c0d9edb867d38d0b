import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.*;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Clients and assertions for programs whose arguments are a client properties file and a name prefix. */
abstract class ClientTest {
    interface Step {
        void run() throws Exception;
    }

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private final Properties properties = new Properties();
    private volatile boolean failed;
    final String prefix;
    final Admin admin;

    /** The IDs of the live brokers, in ascending order. */
    List<Integer> brokers;

    ClientTest(String[] arguments) throws IOException {
        try (var reader = Files.newBufferedReader(Path.of(arguments[0]))) {
            properties.load(reader);
        }
        prefix = arguments[1] + "-";
        admin = Admin.create(properties);
    }

    /** Waits until every listed broker answers: one that was just killed stays listed for a moment. */
    void findBrokers() throws Exception {
        eventually(() -> {
            brokers = ids(admin.describeCluster().nodes().get()).stream().sorted().toList();
            admin.describeLogDirs(brokers, new DescribeLogDirsOptions().timeoutMs(4_000)).allDescriptions().get();
        });
    }

    void test(String name, Step step) {
        try {
            step.run();
            System.out.println("ok: " + name);
        } catch (Throwable failure) {
            failed = true;
            System.out.println("FAILED: " + name);
            failure.printStackTrace();
        }
    }

    void exit() {
        System.exit(failed ? 1 : 0);
    }

    /** Creates a topic with one partition and a replica on every live broker. */
    TopicPartition createPartition(String name) throws Exception {
        var partition = new TopicPartition(prefix + name, 0);
        admin.createTopics(List.of(new NewTopic(partition.topic(), Map.of(0, brokers)))).all().get();
        eventually(() -> equal(0L, offset(partition, OffsetSpec.latest())));
        return partition;
    }

    long offset(TopicPartition partition, OffsetSpec spec) throws Exception {
        return admin.listOffsets(Map.of(partition, spec)).partitionResult(partition).get().offset();
    }

    TransactionDescription transaction(String id) throws Exception {
        return admin.describeTransactions(List.of(id)).description(id).get();
    }

    KafkaProducer<String, String> producer(Map<String, String> settings) {
        return new KafkaProducer<>(with(settings), new StringSerializer(), new StringSerializer());
    }

    KafkaProducer<String, String> transactionalProducer(String id, int timeoutMs) {
        var producer = producer(Map.of("transactional.id", id, "transaction.timeout.ms", "" + timeoutMs));
        producer.initTransactions();
        return producer;
    }

    KafkaConsumer<String, String> consumer(Map<String, String> settings) {
        var all = with(settings);
        all.putAll(Map.of("enable.auto.commit", "false", "auto.offset.reset", "earliest"));
        return new KafkaConsumer<>(all, new StringDeserializer(), new StringDeserializer());
    }

    Properties with(Map<String, String> settings) {
        var all = new Properties();
        all.putAll(properties);
        all.putAll(settings);
        return all;
    }

    static void send(KafkaProducer<String, String> producer, TopicPartition to, String value) throws Exception {
        producer.send(new ProducerRecord<>(to.topic(), to.partition(), null, value)).get();
    }

    /** Subscribes to the partition's topic and polls until the partition is assigned. */
    static void join(KafkaConsumer<String, String> consumer, TopicPartition partition) throws Exception {
        consumer.subscribe(List.of(partition.topic()));
        eventually(() -> {
            consumer.poll(Duration.ofMillis(100));
            equal(Set.of(partition), consumer.assignment());
        });
    }

    static List<Integer> ids(Collection<Node> nodes) {
        return nodes.stream().map(Node::id).toList();
    }

    static <T> T only(Collection<T> values) {
        check(values.size() == 1, values);
        return values.iterator().next();
    }

    static void check(boolean condition, Object found) {
        if (!condition) throw new AssertionError("unexpected value: " + found);
    }

    static void equal(Object expected, Object found) {
        if (!Objects.equals(expected, found)) throw new AssertionError("expected " + expected + ", found " + found);
    }

    static void fails(Class<? extends Exception> expected, KafkaFuture<?> future) {
        fails(expected, future::get);
    }

    static void fails(Class<? extends Exception> expected, Step step) {
        try {
            step.run();
        } catch (Exception failure) {
            if (expected.isInstance(failure) || expected.isInstance(failure.getCause())) return;
            throw new AssertionError("expected " + expected.getSimpleName(), failure);
        }
        throw new AssertionError("expected " + expected.getSimpleName() + ", but the call succeeded");
    }

    /** Repeats a step while it fails an assertion or gets a retriable error. */
    static void eventually(Step step) throws Exception {
        long deadline = System.nanoTime() + TIMEOUT.toNanos();
        while (true) {
            try {
                step.run();
                return;
            } catch (AssertionError | ExecutionException failure) {
                boolean retriable = failure instanceof AssertionError || failure.getCause() instanceof RetriableException;
                if (!retriable || System.nanoTime() - deadline > 0) throw failure;
            }
            Thread.sleep(100);
        }
    }
}
