import static org.apache.kafka.clients.consumer.AcknowledgeType.*;

import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Exercises KafkaShareConsumer and the Admin calls for share groups. Usage: ShareGroups CLIENT_PROPERTIES PREFIX.
 *
 * <p>It needs three brokers. In its last test it prints "kill BROKER_ID", and waits for a line on standard input.
 */
public class ShareGroups extends ClientTest {
    private static final Duration POLL = Duration.ofMillis(100);

    private volatile boolean isDrained;

    ShareGroups(String[] arguments) throws Exception {
        super(arguments);
    }

    public static void main(String[] arguments) throws Exception {
        var groups = new ShareGroups(arguments);
        groups.findBrokers();
        Map<String, Step> independent = Map.of(
            "accept, release, reject and dead letters", groups::deadLetters,
            "lock timeout", groups::lockTimeout,
            "renewal", groups::renewal,
            "read_committed", groups::transactions,
            "administration", groups::administration);
        var threads = independent.entrySet().stream().map(test -> new Thread(() -> groups.test(test.getKey(), test.getValue()))).toList();
        threads.forEach(Thread::start);
        for (var thread : threads) thread.join();
        groups.test("failover", groups::failover);
        groups.exit();
    }

    private void deadLetters() throws Exception {
        var dead = createPartition("dead");
        var queue = queue("jobs", Map.of("share.delivery.count.limit", "3", "errors.deadletterqueue.topic.name", dead.topic()));
        try (var producer = producer(Map.of("compression.type", "lz4", "linger.ms", "1000"))) {
            for (var value : List.of("accept", "release", "reject")) {
                var record = new ProducerRecord<>(queue.topic(), "key", value);
                record.headers().add("origin", "test".getBytes());
                producer.send(record);
            }
        }
        var deliveries = new ArrayList<String>();
        try (var consumer = shareConsumer(queue, Map.of())) {
            eventually(() -> {
                for (var record : consumer.poll(POLL)) {
                    deliveries.add(record.value() + " " + record.deliveryCount().orElseThrow());
                    consumer.acknowledge(record, AcknowledgeType.valueOf(record.value().toUpperCase()));
                }
                commit(consumer);
                equal(3L, progress(queue).startOffset());
            });
        }
        equal(List.of("accept 1", "release 1", "reject 1", "release 2", "release 3"), deliveries);
        var letters = new TreeMap<String, Map<String, String>>();
        try (var consumer = consumer(Map.of())) {
            consumer.assign(List.of(dead));
            eventually(() -> {
                for (var letter : consumer.poll(POLL)) {
                    var headers = new TreeMap<String, String>();
                    letter.headers().forEach(header -> headers.put(header.key(), new String(header.value())));
                    letters.put(letter.key() + "=" + letter.value(), headers);
                }
                equal(Set.of("key=reject", "key=release"), letters.keySet());
            });
        }
        equal(headers(queue, 2, 1, "Offset rejected by client."), letters.get("key=reject"));
        equal(headers(queue, 1, 3, "Offset delivery count exceeded the threshold."), letters.get("key=release"));
    }

    private static Map<String, String> headers(TopicPartition queue, int offset, int count, String message) {
        return Map.of(
            "origin", "test", "__dlq.errors.topic", queue.topic(), "__dlq.errors.partition", "0",
            "__dlq.errors.offset", "" + offset, "__dlq.errors.group", queue.topic(),
            "__dlq.errors.delivery.count", "" + count, "__dlq.errors.message", message);
    }

    private void lockTimeout() throws Exception {
        var queue = queue("expiring", Map.of("share.record.lock.duration.ms", "1000", "share.delivery.count.limit", "100"));
        fill(queue, 1);
        try (var slow = shareConsumer(queue, Map.of()); var other = shareConsumer(queue, Map.of())) {
            short first = only(next(slow)).deliveryCount().orElseThrow();
            var again = only(next(other));
            check(again.deliveryCount().orElseThrow() > first, again);
        }
    }

    /** The client returns a renewed record from its next poll, without another delivery. */
    private void renewal() throws Exception {
        var queue = queue("renewed", Map.of());
        fill(queue, 1);
        try (var consumer = shareConsumer(queue, Map.of())) {
            consumer.acknowledge(only(next(consumer)), RENEW);
            commit(consumer);
            var renewed = only(next(consumer));
            equal(Optional.of((short) 1), renewed.deliveryCount());
            consumer.acknowledge(renewed, ACCEPT);
            commit(consumer);
        }
        equal(1L, progress(queue).startOffset());
    }

    private void transactions() throws Exception {
        var queue = queue("committed", Map.of("share.isolation.level", "read_committed"));
        try (var producer = transactionalProducer(queue.topic(), 60_000)) {
            for (var value : List.of("first", "aborted", "last")) {
                producer.beginTransaction();
                send(producer, queue, value);
                if (value.equals("aborted")) producer.abortTransaction();
                else producer.commitTransaction();
            }
        }
        var values = new ArrayList<String>();
        try (var consumer = shareConsumer(queue, Map.of("share.acknowledgement.mode", "implicit"))) {
            eventually(() -> {
                consumer.poll(POLL).forEach(record -> values.add(record.value()));
                equal(6L, progress(queue).startOffset());
            });
        }
        equal(List.of("first", "last"), values);
    }

    private void administration() throws Exception {
        var queue = queue("administered", Map.of());
        String group = queue.topic();
        fill(queue, 10);
        try (var consumer = shareConsumer(queue, Map.of("share.acquire.mode", "record_limit", "max.poll.records", "4"))) {
            var records = next(consumer);
            equal(4, records.size());
            records.forEach(record -> consumer.acknowledge(record, ACCEPT));
            commit(consumer);
            equal(4L, progress(queue).startOffset());
            equal(Optional.of(6L), progress(queue).lag());
            var described = admin.describeShareGroups(List.of(group)).all().get().get(group);
            equal(GroupState.STABLE, described.groupState());
            equal(Set.of(queue), only(described.members()).assignment().topicPartitions());
            check(shareGroups().contains(group), group);
            fails(GroupNotEmptyException.class, admin.alterShareGroupOffsets(group, Map.of(queue, 0L)).all());
            fails(GroupNotEmptyException.class, admin.deleteShareGroups(List.of(group)).all());
        }
        eventually(() -> equal(GroupState.EMPTY, admin.describeShareGroups(List.of(group)).all().get().get(group).groupState()));
        admin.alterShareGroupOffsets(group, Map.of(queue, 2L)).all().get();
        equal(2L, progress(queue).startOffset());
        admin.deleteShareGroupOffsets(group, Set.of(queue.topic())).all().get();
        equal(null, offsets(queue).get(queue));
        admin.alterShareGroupOffsets(group, Map.of(queue, 7L)).all().get();
        admin.deleteShareGroups(List.of(group)).all().get();
        check(!shareGroups().contains(group), group);
        equal(null, offsets(queue).get(queue));
    }

    /** Every record is delivered, and none again once its acknowledgement has been confirmed. */
    private void failover() throws Exception {
        int total = 600;
        var queue = queue("failover", Map.of());
        fill(queue, total);
        Set<Long> delivered = ConcurrentHashMap.newKeySet(), confirmed = ConcurrentHashMap.newKeySet();
        var halfway = new CountDownLatch(3);
        var killed = new CountDownLatch(1);
        Callable<Void> member = () -> {
            try (var consumer = shareConsumer(queue, Map.of("share.acquire.mode", "record_limit", "max.poll.records", "20"))) {
                for (int round = 0; !isDrained; ) {
                    var before = Set.copyOf(confirmed);
                    var offsets = new ArrayList<Long>();
                    for (var record : consumer.poll(POLL)) {
                        check(!before.contains(record.offset()), "redelivered " + record);
                        equal("" + record.offset(), record.value());
                        offsets.add(record.offset());
                        consumer.acknowledge(record, ACCEPT);
                    }
                    delivered.addAll(offsets);
                    if (offsets.isEmpty()) continue;
                    // Each member holds records when the leader dies.
                    if (++round == 3) {
                        halfway.countDown();
                        killed.await();
                    }
                    var errors = consumer.commitSync(Duration.ofSeconds(2)).values();
                    if (!errors.isEmpty() && errors.stream().allMatch(Optional::isEmpty)) confirmed.addAll(offsets);
                }
            }
            return null;
        };
        var pool = Executors.newCachedThreadPool();
        var members = List.of(pool.submit(member), pool.submit(member), pool.submit(member));
        check(halfway.await(60, TimeUnit.SECONDS), "the members do not get records");
        var description = admin.describeTopics(List.of(queue.topic())).allTopicNames().get().get(queue.topic());
        System.out.println("kill " + only(description.partitions()).leader().id());
        System.in.read();
        killed.countDown();
        eventually(() -> {
            for (var running : members) if (running.isDone()) running.get();
            equal(total, delivered.size());
        });
        eventually(() -> equal((long) total, progress(queue).startOffset()));
        isDrained = true;
        for (var running : members) running.get();
    }

    /** Creates a topic, and configures a share group of the same name to read it from the start. */
    private TopicPartition queue(String name, Map<String, String> settings) throws Exception {
        var queue = createPartition(name);
        var all = new HashMap<>(settings);
        all.put("share.auto.offset.reset", "earliest");
        configure(queue, all);
        return queue;
    }

    private void configure(TopicPartition queue, Map<String, String> settings) throws Exception {
        var changes = settings.entrySet().stream()
            .map(entry -> new AlterConfigOp(new ConfigEntry(entry.getKey(), entry.getValue()), AlterConfigOp.OpType.SET));
        var group = new ConfigResource(ConfigResource.Type.GROUP, queue.topic());
        admin.incrementalAlterConfigs(Map.of(group, changes.toList())).all().get();
    }

    /** Each record's value is its offset. */
    private void fill(TopicPartition queue, int count) {
        try (var producer = producer(Map.of("batch.size", "500"))) {
            for (int offset = 0; offset < count; offset++) producer.send(new ProducerRecord<>(queue.topic(), "" + offset));
        }
    }

    private KafkaShareConsumer<String, String> shareConsumer(TopicPartition queue, Map<String, String> settings) {
        var all = with(Map.of("group.id", queue.topic(), "share.acknowledgement.mode", "explicit", "fetch.max.wait.ms", "100"));
        all.putAll(settings);
        var consumer = new KafkaShareConsumer<>(all, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(queue.topic()));
        return consumer;
    }

    private static List<ConsumerRecord<String, String>> next(KafkaShareConsumer<String, String> consumer) throws Exception {
        var records = new ArrayList<ConsumerRecord<String, String>>();
        eventually(() -> {
            consumer.poll(POLL).forEach(records::add);
            check(!records.isEmpty(), "no records");
        });
        return records;
    }

    private static void commit(KafkaShareConsumer<String, String> consumer) {
        consumer.commitSync().values().forEach(error -> error.ifPresent(cause -> { throw cause; }));
    }

    private Map<TopicPartition, SharePartitionOffsetInfo> offsets(TopicPartition queue) throws Exception {
        var wanted = Map.of(queue.topic(), new ListShareGroupOffsetsSpec().topicPartitions(List.of(queue)));
        return admin.listShareGroupOffsets(wanted).partitionsToOffsetInfo(queue.topic()).get();
    }

    private SharePartitionOffsetInfo progress(TopicPartition queue) throws Exception {
        var progress = offsets(queue).get(queue);
        check(progress != null, "no progress");
        return progress;
    }

    private List<String> shareGroups() throws Exception {
        return admin.listGroups(ListGroupsOptions.forShareGroups()).all().get().stream().map(GroupListing::groupId).toList();
    }
}
