import java.time.Duration;
import java.util.*;
import java.util.function.Consumer;
import org.apache.kafka.clients.admin.ListConsumerGroupOffsetsOptions;
import org.apache.kafka.clients.admin.TransactionState;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.common.Cluster;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.InvalidProducerEpochException;
import org.apache.kafka.common.errors.ProducerFencedException;

/**
 * Checks that a transactional producer survives timeouts and rebalances.
 * Usage: TransactionRecovery CLIENT_PROPERTIES PREFIX.
 */
public class TransactionRecovery extends ClientTest {
    private static final int LONG_TIMEOUT_MS = 300_000;
    private static final int SHORT_TIMEOUT_MS = 8_000;

    /** Calls a hook with the member's ID between JoinGroup and SyncGroup. */
    public static class HookedAssignor extends RangeAssignor {
        static Consumer<String> hook;

        @Override
        public GroupAssignment assign(Cluster cluster, GroupSubscription members) {
            hook.accept(only(members.groupSubscription().keySet()));
            return super.assign(cluster, members);
        }
    }

    TransactionRecovery(String[] arguments) throws Exception {
        super(arguments);
    }

    public static void main(String[] arguments) throws Exception {
        var recovery = new TransactionRecovery(arguments);
        recovery.findBrokers();
        var timeout = new Thread(() -> recovery.test("timeout", recovery::timeout));
        timeout.start();
        recovery.test("offsets with a stale member epoch", recovery::staleMemberEpoch);
        recovery.test("offsets while a rebalance completes", recovery::completingRebalance);
        timeout.join();
        recovery.exit();
    }

    private void staleMemberEpoch() throws Exception {
        var first = createPartition("first");
        var second = createPartition("second");
        String group = prefix + "stale";
        try (var consumer = consumer(Map.of("group.id", group, "group.protocol", "consumer"));
             var producer = transactionalProducer(group, LONG_TIMEOUT_MS)) {
            join(consumer, first);
            var stale = consumer.groupMetadata();
            join(consumer, second);
            producer.beginTransaction();
            fails(CommitFailedException.class, () -> producer.sendOffsetsToTransaction(offsets(first), stale));
            producer.abortTransaction();

            producer.beginTransaction();
            producer.sendOffsetsToTransaction(offsets(second), consumer.groupMetadata());
            producer.commitTransaction();
            expectCommitted(group, second);
        }
    }

    @SuppressWarnings({"deprecation", "removal"})
    private void completingRebalance() throws Exception {
        var partition = createPartition("completing");
        String group = prefix + "completing";
        var settings = Map.of("group.id", group, "partition.assignment.strategy", HookedAssignor.class.getName());
        try (var consumer = consumer(settings); var producer = transactionalProducer(group, LONG_TIMEOUT_MS)) {
            producer.beginTransaction();
            HookedAssignor.hook = member -> {
                HookedAssignor.hook = later -> { };
                var firstGeneration = new ConsumerGroupMetadata(group, 1, member, Optional.empty());
                producer.sendOffsetsToTransaction(offsets(partition), firstGeneration);
            };
            join(consumer, partition);
            producer.commitTransaction();
            expectCommitted(group, partition);
        }
    }

    private void timeout() throws Exception {
        var partition = createPartition("timeout");
        try (var aborting = transactionalProducer(prefix + "aborting", SHORT_TIMEOUT_MS);
             var sending = transactionalProducer(prefix + "sending", SHORT_TIMEOUT_MS);
             var committing = transactionalProducer(prefix + "committing", SHORT_TIMEOUT_MS)) {
            for (var producer : List.of(aborting, sending, committing)) {
                producer.beginTransaction();
                send(producer, partition, "timed out");
            }
            for (String name : List.of("aborting", "sending", "committing")) {
                eventually(() -> equal(TransactionState.COMPLETE_ABORT, transaction(prefix + name).state()));
            }
            fails(ProducerFencedException.class, committing::commitTransaction);
            fails(InvalidProducerEpochException.class, () -> send(sending, partition, "too late"));
            for (var producer : List.of(aborting, sending)) {
                producer.abortTransaction();
                producer.beginTransaction();
                send(producer, partition, "recovered");
                producer.commitTransaction();
            }
        }
        try (var consumer = consumer(Map.of("isolation.level", "read_committed"))) {
            consumer.assign(List.of(partition));
            var values = new ArrayList<String>();
            eventually(() -> {
                consumer.poll(Duration.ofMillis(100)).forEach(record -> values.add(record.value()));
                equal(List.of("recovered", "recovered"), values);
            });
        }
    }

    private static Map<TopicPartition, OffsetAndMetadata> offsets(TopicPartition partition) {
        return Map.of(partition, new OffsetAndMetadata(0, "sent in a transaction"));
    }

    private void expectCommitted(String group, TopicPartition partition) throws Exception {
        var stable = new ListConsumerGroupOffsetsOptions().requireStable(true);
        eventually(() -> equal(
            offsets(partition), admin.listConsumerGroupOffsets(group, stable).partitionsToOffsetAndMetadata().get()));
    }
}
