import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;

/**
 * Uses one tenant, under names that every tenant shares.
 * Usage: TenantCalls ADMIN_PROPERTIES PREFIX TENANT USER_PROPERTIES, where the user is `reader` and has no ACL.
 */
public class TenantCalls extends ClientTest {
    private final String tenant;
    private final ClientTest reader;
    private TopicPartition orders;

    TenantCalls(String[] arguments) throws Exception {
        super(arguments);
        tenant = arguments[2];
        reader = new ClientTest(new String[] {arguments[3], arguments[1]}) {};
    }

    public static void main(String[] arguments) throws Exception {
        var calls = new TenantCalls(arguments);
        calls.findBrokers();
        calls.test("transactions and groups", calls::transactionsAndGroups);
        calls.test("ACLs", calls::acls);
        calls.test("quotas", calls::quotas);
        calls.exit();
    }

    private void transactionsAndGroups() throws Exception {
        orders = createPartition("orders");
        var group = prefix + "billing";
        try (var producer = transactionalProducer(prefix + "tx", 300_000);
                var consumer = consumer(Map.of(
                    "group.id", group, "group.protocol", "consumer", "isolation.level", "read_committed"))) {
            consumer.subscribe(new SubscriptionPattern(prefix + ".*"));
            eventually(() -> {
                consumer.poll(Duration.ofMillis(100));
                equal(Set.of(orders), consumer.assignment());
            });
            producer.beginTransaction();
            send(producer, orders, tenant);
            var offsets = Map.of(orders, new OffsetAndMetadata(0, tenant));
            producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
            producer.commitTransaction();
            var values = new ArrayList<String>();
            eventually(() -> {
                consumer.poll(Duration.ofMillis(100)).forEach(record -> values.add(record.value()));
                equal(List.of(tenant), values);
            });
            equal(tenant, consumer.committed(Set.of(orders)).get(orders).metadata());
        }
        var groups = admin.listGroups().all().get().stream().map(GroupListing::groupId);
        equal(List.of(group), groups.filter(id -> id.contains(prefix)).toList());
        var transactions = admin.listTransactions().all().get().stream().map(TransactionListing::transactionalId);
        equal(List.of(prefix + "tx"), transactions.filter(id -> id.contains(prefix)).toList());
    }

    private void acls() throws Exception {
        var topic = List.of(orders.topic());
        fails(TopicAuthorizationException.class, reader.admin.describeTopics(topic).allTopicNames());
        fails(ClusterAuthorizationException.class, reader.admin.describeAcls(AclBindingFilter.ANY).values());
        var allow = binding(PatternType.PREFIXED, prefix, AclOperation.ALL, AclPermissionType.ALLOW);
        var deny = binding(PatternType.LITERAL, orders.topic(), AclOperation.DELETE, AclPermissionType.DENY);
        admin.createAcls(List.of(allow, deny)).all().get();
        var applying = new AclBindingFilter(
            new ResourcePatternFilter(ResourceType.TOPIC, orders.topic(), PatternType.MATCH),
            AccessControlEntryFilter.ANY);
        equal(Set.of(allow, deny), Set.copyOf(admin.describeAcls(applying).values().get()));
        var options = new DescribeTopicsOptions().includeAuthorizedOperations(true);
        var described = reader.admin.describeTopics(topic, options).allTopicNames().get().get(orders.topic());
        check(described.authorizedOperations().contains(AclOperation.WRITE), described);
        check(!described.authorizedOperations().contains(AclOperation.DELETE), described);
        fails(TopicAuthorizationException.class, reader.admin.deleteTopics(topic).all());
        equal(Set.of(allow, deny), Set.copyOf(admin.deleteAcls(List.of(applying)).all().get()));
        equal(0, admin.describeAcls(applying).values().get().size());
    }

    private void quotas() throws Exception {
        var user = new ClientQuotaEntity(Map.of(ClientQuotaEntity.USER, "reader"));
        var rate = (double) tenant.length() * 1_000_000;
        var change = new ClientQuotaAlteration(user, List.of(new ClientQuotaAlteration.Op("consumer_byte_rate", rate)));
        admin.alterClientQuotas(List.of(change)).all().get();
        var filter = ClientQuotaFilter.contains(
            List.of(ClientQuotaFilterComponent.ofEntity(ClientQuotaEntity.USER, "reader")));
        equal(Map.of(user, Map.of("consumer_byte_rate", rate)), admin.describeClientQuotas(filter).entities().get());
    }

    private static AclBinding binding(PatternType pattern, String name, AclOperation operation, AclPermissionType type) {
        return new AclBinding(
            new ResourcePattern(ResourceType.TOPIC, name, pattern),
            new AccessControlEntry("User:reader", "*", operation, type));
    }
}
