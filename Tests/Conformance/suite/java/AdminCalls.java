import static org.apache.kafka.common.acl.AclOperation.*;

import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.clients.admin.ConfigEntry.ConfigSource;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.*;

/**
 * Makes every served Admin call and asserts the results. Usage: AdminCalls CLIENT_PROPERTIES PREFIX.
 *
 * <p>It needs at least two live brokers, and none may stop or start while it runs. It deletes its topics at the end.
 */
public class AdminCalls extends ClientTest {
    private static final Set<AclOperation> GROUP_OPERATIONS =
        Set.of(READ, DELETE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS);
    private static final int TRANSACTION_TIMEOUT_MS = 300_000;

    private final String missing = prefix + "missing";
    private final Set<String> topics = new HashSet<>();

    AdminCalls(String[] arguments) throws Exception {
        super(arguments);
    }

    public static void main(String[] arguments) throws Exception {
        var calls = new AdminCalls(arguments);
        calls.findBrokers();
        calls.test("cluster", calls::cluster);
        calls.test("topics", calls::topics);
        calls.test("invalid topics", calls::invalidTopics);
        calls.test("topic settings", calls::topicSettings);
        calls.test("broker settings", calls::brokerSettings);
        calls.test("group settings", calls::groupSettings);
        calls.test("records", calls::records);
        calls.test("reassignments", calls::reassignments);
        calls.test("group offsets", calls::groupOffsets);
        calls.test("classic group", () -> calls.group(GroupType.CLASSIC));
        calls.test("consumer group", () -> calls.group(GroupType.CONSUMER));
        calls.test("transactions", calls::transactions);
        calls.test("ending transactions", calls::endingTransactions);
        calls.test("users", calls::users);
        calls.test("unsupported calls", calls::unsupportedCalls);
        calls.test("topic deletion", calls::topicDeletion);
        calls.exit();
    }

    private void cluster() throws Exception {
        var cluster = admin.describeCluster(new DescribeClusterOptions().includeAuthorizedOperations(true));
        check(!cluster.clusterId().get().isEmpty(), "an empty cluster ID");
        check(brokers.contains(cluster.controller().get().id()), cluster.controller().get());
        equal(Set.of(CREATE, ALTER, DESCRIBE, CLUSTER_ACTION, DESCRIBE_CONFIGS, ALTER_CONFIGS, IDEMPOTENT_WRITE),
            cluster.authorizedOperations().get());
        equal(null, admin.describeCluster().authorizedOperations().get());

        var features = admin.describeFeatures().featureMetadata().get().finalizedFeatures();
        equal((short) 2, features.get("transaction.version").maxVersionLevel());
        equal((short) 1, features.get("group.version").maxVersionLevel());
        equal((short) 25, features.get("metadata.version").maxVersionLevel());

        eventually(() -> {
            var quorum = admin.describeMetadataQuorum().quorumInfo().get();
            check(brokers.contains(quorum.leaderId()) && quorum.highWatermark() > 0, quorum);
            var current = quorum.voters().stream().filter(voter -> voter.logEndOffset() >= quorum.highWatermark());
            check(current.map(QuorumInfo.ReplicaState::replicaId).toList().containsAll(brokers), quorum);
            check(quorum.nodes().keySet().containsAll(brokers), quorum);
        });
        eventually(() -> {
            var all = admin.describeCluster(new DescribeClusterOptions().includeFencedBrokers(true)).nodes().get();
            equal(admin.describeMetadataQuorum().quorumInfo().get().nodes().keySet(), Set.copyOf(ids(all)));
            for (var node : all) equal(!brokers.contains(node.id()), node.isFenced());
        });
    }

    private void topics() throws Exception {
        String name = prefix + "topic";
        var topic = new NewTopic(name, 2, (short) 2).configs(Map.of("retention.ms", "3600000"));
        CreateTopicsResult created = null;
        for (boolean dryRun : List.of(true, false)) {
            created = admin.createTopics(List.of(topic), new CreateTopicsOptions().validateOnly(dryRun));
            equal(2, created.numPartitions(name).get());
            equal(2, created.replicationFactor(name).get());
            expect(created.config(name).get().get("retention.ms"), "3600000", ConfigSource.DYNAMIC_TOPIC_CONFIG);
        }
        Uuid id = created.topicId(name).get();
        equal(id, describe(name).topicId());
        fails(TopicExistsException.class, create(topic));

        var three = Map.of(name, NewPartitions.increaseTo(3));
        admin.createPartitions(three, new CreatePartitionsOptions().validateOnly(true)).all().get();
        admin.createPartitions(three).all().get();
        fails(InvalidPartitionsException.class, admin.createPartitions(three).all());

        var byId = TopicCollection.ofTopicIds(List.of(id));
        var options = new DescribeTopicsOptions().includeAuthorizedOperations(true).partitionSizeLimitPerResponse(2);
        eventually(() -> {
            var paged = admin.describeTopics(List.of(name), options).allTopicNames().get().get(name);
            expectHealthy(paged);
            equal(List.of(), paged.partitions().get(0).elr());
            equal(List.of(), paged.partitions().get(0).lastKnownElr());
            expectHealthy(admin.describeTopics(byId, options).allTopicIds().get().get(id));
            check(admin.listTopics().names().get().contains(name), "a list without " + name);
        });
        admin.deleteTopics(byId).all().get();
        fails(UnknownTopicOrPartitionException.class, () -> describe(name));
        fails(UnknownTopicIdException.class, admin.deleteTopics(byId).all());
    }

    private void expectHealthy(TopicDescription topic) {
        equal(false, topic.isInternal());
        equal(Set.of(READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS),
            topic.authorizedOperations());
        equal(List.of(0, 1, 2), topic.partitions().stream().map(TopicPartitionInfo::partition).toList());
        for (var partition : topic.partitions()) {
            var replicas = Set.copyOf(ids(partition.replicas()));
            // Two requested replicas are backed by three.
            check(replicas.size() == 3 && replicas.containsAll(brokers), partition);
            check(partition.leader() != null && replicas.contains(partition.leader().id()), partition);
            equal(Set.copyOf(brokers), Set.copyOf(ids(partition.isr())));
        }
    }

    private void invalidTopics() {
        short one = 1;
        for (String name : List.of("no spaces", "__consumer_offsets", "__transaction_state")) {
            fails(InvalidTopicException.class, create(new NewTopic(name, 1, one)));
        }
        fails(InvalidRequestException.class, create(new NewTopic("__cluster_metadata", 1, one)));
        fails(InvalidPartitionsException.class, create(new NewTopic(missing, 0, one)));
        fails(InvalidReplicationFactorException.class, create(new NewTopic(missing, 1, (short) 99)));
        fails(InvalidReplicaAssignmentException.class, create(new NewTopic(missing, Map.of(0, List.of(999)))));
        for (String value : Arrays.asList("soon", null)) {
            var settings = Collections.singletonMap("retention.ms", value);
            fails(InvalidConfigurationException.class, create(new NewTopic(missing, 1, one).configs(settings)));
        }
        try (var producer = producer(Map.of())) {
            fails(InvalidTopicException.class, () -> send(producer, new TopicPartition("__consumer_offsets", 0), "x"));
        }
        fails(UnknownTopicOrPartitionException.class, () -> describe("__consumer_offsets"));
    }

    private void topicSettings() throws Exception {
        var topic = new ConfigResource(ConfigResource.Type.TOPIC, createPartition("settings").topic());
        alter(topic, OpType.SET, "retention.ms", "60000").get();
        var retention = setting(topic, "retention.ms");
        expect(retention, "60000", ConfigSource.DYNAMIC_TOPIC_CONFIG);
        equal(ConfigEntry.ConfigType.LONG, retention.type());
        equal(List.of("retention.ms", "log.retention.ms"), retention.synonyms().stream().map(s -> s.name()).toList());
        alter(topic, OpType.DELETE, "retention.ms", null).get();
        expect(setting(topic, "retention.ms"), "604800000", ConfigSource.DEFAULT_CONFIG);
        alter(topic, OpType.APPEND, "cleanup.policy", "compact").get();
        equal("delete,compact", setting(topic, "cleanup.policy").value());
        alter(topic, OpType.SUBTRACT, "cleanup.policy", "delete").get();
        equal("compact", setting(topic, "cleanup.policy").value());
        check(isListed(topic), topic);

        fails(InvalidConfigurationException.class, alter(topic, OpType.APPEND, "retention.ms", "1"));
        fails(InvalidRequestException.class, alter(topic, OpType.SET, "retention.ms", null));
        var twice = Collections.nCopies(2, new AlterConfigOp(new ConfigEntry("retention.ms", "1"), OpType.SET));
        fails(InvalidRequestException.class, admin.incrementalAlterConfigs(Map.of(topic, twice)).all());
        fails(UnknownTopicOrPartitionException.class, () -> setting(new ConfigResource(topic.type(), missing), ""));
        fails(InvalidTopicException.class, () -> setting(new ConfigResource(topic.type(), "no spaces"), ""));
    }

    private void brokerSettings() throws Exception {
        String rate = "leader.replication.throttled.rate";
        for (int id : brokers) {
            var broker = new ConfigResource(ConfigResource.Type.BROKER, "" + id);
            expect(setting(broker, "node.id"), "" + id, ConfigSource.STATIC_BROKER_CONFIG);
            alter(broker, OpType.SET, rate, "99000000").get();
            expect(setting(broker, rate), "99000000", ConfigSource.DYNAMIC_BROKER_CONFIG);
            alter(broker, OpType.DELETE, rate, null).get();
            equal(ConfigSource.DEFAULT_CONFIG, setting(broker, rate).source());
            fails(InvalidRequestException.class, alter(broker, OpType.SET, "node.id", "9"));
            check(isListed(broker), broker);
        }
        var cluster = new ConfigResource(ConfigResource.Type.BROKER, "");
        alter(cluster, OpType.SET, "log.retention.hours", "720").get();
        expect(setting(cluster, "log.retention.hours"), "720", ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG);
        for (int id : brokers) {
            var broker = new ConfigResource(ConfigResource.Type.BROKER, "" + id);
            expect(setting(broker, "log.retention.ms"), "2592000000", ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG);
        }
        alter(cluster, OpType.DELETE, "log.retention.hours", null).get();
    }

    private void groupSettings() throws Exception {
        var group = new ConfigResource(ConfigResource.Type.GROUP, prefix + "configured");
        String timeout = "consumer.session.timeout.ms";
        var change = List.of(new AlterConfigOp(new ConfigEntry(timeout, "50000"), OpType.SET));
        admin.incrementalAlterConfigs(Map.of(group, change), new AlterConfigsOptions().validateOnly(true)).all().get();
        expect(setting(group, timeout), "45000", ConfigSource.DEFAULT_CONFIG);
        admin.incrementalAlterConfigs(Map.of(group, change)).all().get();
        fails(InvalidConfigurationException.class, alter(group, OpType.SET, timeout, "1"));
        expect(setting(group, timeout), "50000", ConfigSource.DYNAMIC_GROUP_CONFIG);
        check(isListed(group), group);
        alter(group, OpType.DELETE, timeout, null).get();
        check(!isListed(group), group);
    }

    private void records() throws Exception {
        var partition = createPartition("records");
        equal(-1L, offset(partition, OffsetSpec.maxTimestamp()));
        long start = System.currentTimeMillis();
        try (var producer = producer(Map.of())) {
            for (int delay : List.of(0, 10, 30, 20)) {
                producer.send(new ProducerRecord<>(partition.topic(), 0, start + delay, "key", "value")).get();
            }
        }
        equal(4L, offset(partition, OffsetSpec.latest()));
        equal(2L, offset(partition, OffsetSpec.maxTimestamp()));
        equal(1L, offset(partition, OffsetSpec.forTimestamp(start + 5)));
        equal(-1L, offset(partition, OffsetSpec.forTimestamp(start + 31)));
        equal(-1L, offset(partition, OffsetSpec.latestTiered()));
        for (int broker : brokers) eventually(() -> expectStored(partition, broker));

        var deleted = admin.deleteRecords(Map.of(partition, RecordsToDelete.beforeOffset(2)));
        equal(2L, deleted.lowWatermarks().get(partition).get().lowWatermark());
        equal(2L, offset(partition, OffsetSpec.earliest()));
        equal(2L, offset(partition, OffsetSpec.earliestLocal()));
        fails(OffsetOutOfRangeException.class,
            admin.deleteRecords(Map.of(partition, RecordsToDelete.beforeOffset(9))).all());
    }

    private void expectStored(TopicPartition partition, int broker) throws Exception {
        var directories = admin.describeLogDirs(List.of(broker)).allDescriptions().get().get(broker);
        var directory = only(directories.values());
        var stored = directory.replicaInfos().get(partition);
        check(stored != null && stored.size() > 0 && !stored.isFuture(), directory);
        check(directory.totalBytes().orElse(0) > 0, directory);
        var replica = new TopicPartitionReplica(partition.topic(), 0, broker);
        var found = admin.describeReplicaLogDirs(List.of(replica)).all().get().get(replica);
        equal(only(directories.keySet()), found.getCurrentReplicaLogDir());
    }

    private void reassignments() throws Exception {
        var partition = createPartition("moved");
        var target = List.of(brokers.get(1), brokers.get(0));
        reassign(partition, target).get();
        eventually(() -> {
            equal(Map.of(), admin.listPartitionReassignments(Set.of(partition)).reassignments().get());
            var election = admin.electLeaders(ElectionType.PREFERRED, Set.of(partition)).partitions().get();
            check(election.get(partition).orElse(null) instanceof ElectionNotNeededException, election);
            var moved = only(describe(partition.topic()).partitions());
            equal(target, ids(moved.replicas()));
            equal(moved.replicas().get(0), moved.leader());
        });
        fails(NoReassignmentInProgressException.class, reassign(partition, null));
        fails(InvalidReplicaAssignmentException.class, reassign(partition, List.of(999)));
        fails(UnknownTopicOrPartitionException.class, reassign(new TopicPartition(missing, 0), target));
    }

    private void groupOffsets() throws Exception {
        var partition = createPartition("offsets");
        String group = prefix + "simple";
        var offsets = Map.of(partition, new OffsetAndMetadata(7, Optional.of(1), "note"));
        eventually(() -> admin.alterConsumerGroupOffsets(group, offsets).all().get());
        equal(offsets, admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get());
        equal(true, describeGroup(group).isSimpleConsumerGroup());
        fails(UnknownTopicOrPartitionException.class,
            admin.deleteConsumerGroupOffsets(group, Set.of(new TopicPartition(missing, 0))).all());
        admin.deleteConsumerGroupOffsets(group, Set.of(partition)).all().get();
        var named = Map.of(group, new ListConsumerGroupOffsetsSpec().topicPartitions(List.of(partition)));
        equal(Collections.singletonMap(partition, null), admin.listConsumerGroupOffsets(named).all().get().get(group));
        fails(GroupIdNotFoundException.class, admin.deleteConsumerGroupOffsets(missing, Set.of(partition)).all());
        fails(GroupIdNotFoundException.class, admin.deleteConsumerGroups(List.of(missing)).all());
    }

    private void group(GroupType type) throws Exception {
        String protocol = type.name().toLowerCase(Locale.ROOT);
        String group = prefix + protocol;
        var partition = createPartition(protocol);
        var settings =
            Map.of("group.id", group, "group.protocol", protocol, "group.instance.id", "one", "client.id", "member");
        try (var consumer = consumer(settings)) {
            join(consumer, partition);
            var offsets = Map.of(partition, new OffsetAndMetadata(0));
            consumer.commitSync(offsets);
            eventually(() -> expectStable(group, type, partition));
            fails(GroupNotEmptyException.class, admin.deleteConsumerGroups(List.of(group)).all());
            fails(UnknownMemberIdException.class, admin.alterConsumerGroupOffsets(group, offsets).all());
            fails(GroupSubscribedToTopicException.class,
                admin.deleteConsumerGroupOffsets(group, Set.of(partition)).all());
        }
        // A static member stays in its group when it closes.
        var member = new RemoveMembersFromConsumerGroupOptions(List.of(new MemberToRemove("one")));
        admin.removeMembersFromConsumerGroup(group, member).all().get();
        eventually(() -> equal(GroupState.EMPTY, describeGroup(group).groupState()));
        admin.deleteConsumerGroups(List.of(group)).all().get();
        fails(GroupIdNotFoundException.class, () -> describeGroup(group));
    }

    @SuppressWarnings({"deprecation", "removal"})
    private void expectStable(String group, GroupType type, TopicPartition partition) throws Exception {
        var described = describeGroup(group);
        equal(type, described.type());
        equal(GroupState.STABLE, described.groupState());
        equal(type == GroupType.CLASSIC ? "range" : "uniform", described.partitionAssignor());
        equal(GROUP_OPERATIONS, described.authorizedOperations());
        var member = only(described.members());
        equal(Optional.of("one"), member.groupInstanceId());
        equal("member", member.clientId());
        check(member.host().startsWith("/"), member);
        equal(Set.of(partition), member.assignment().topicPartitions());

        var classic = admin.describeClassicGroups(List.of(group)).all();
        if (type == GroupType.CLASSIC) equal(ClassicGroupState.STABLE, classic.get().get(group).state());
        else fails(GroupIdNotFoundException.class, classic);

        var filter = new ListGroupsOptions().withTypes(Set.of(type)).inGroupStates(Set.of(GroupState.STABLE));
        var listed = admin.listGroups(filter).all().get();
        check(listed.contains(new GroupListing(group, Optional.of(type), "consumer", Optional.of(GroupState.STABLE))),
            listed);
        var consumers = admin.listConsumerGroups().all().get();
        check(consumers.stream().anyMatch(listing -> listing.groupId().equals(group)), consumers);
    }

    private void transactions() throws Exception {
        var partition = createPartition("transactions");
        String id = prefix + "caf\u00e9";
        try (var producer = transactionalProducer(id, TRANSACTION_TIMEOUT_MS)) {
            equal(TransactionState.EMPTY, transaction(id).state());
            producer.beginTransaction();
            send(producer, partition, "value");
            var open = transaction(id);
            equal(TransactionState.ONGOING, open.state());
            equal(Set.of(partition), open.topicPartitions());
            equal((long) TRANSACTION_TIMEOUT_MS, open.transactionTimeoutMs());
            check(open.transactionStartTimeMs().isPresent(), open);

            var listing = List.of(new TransactionListing(id, open.producerId(), TransactionState.ONGOING));
            eventually(() -> {
                equal(listing, list(new ListTransactionsOptions().filterProducerIds(List.of(open.producerId()))));
                equal(listing, list(matching("caf.").filterStates(List.of(TransactionState.ONGOING))));
                equal(List.of(), list(matching("caf")));
                equal(List.of(), list(matching("caf.").filterOnDuration(3_600_000)));
            });
            fails(InvalidRegularExpression.class, () -> list(matching("(")));
            for (int broker : brokers) {
                eventually(() -> {
                    var state = activeProducer(partition, new DescribeProducersOptions().brokerId(broker));
                    equal(open.producerId(), state.producerId());
                    equal(OptionalLong.of(0), state.currentTransactionStartOffset());
                });
            }
            producer.commitTransaction();
        }
        eventually(() -> equal(TransactionState.COMPLETE_COMMIT, transaction(id).state()));
        fails(TransactionalIdNotFoundException.class, () -> transaction(missing));
    }

    private void endingTransactions() throws Exception {
        var partition = createPartition("hanging");
        String id = prefix + "hanging";
        try (var producer = transactionalProducer(id, TRANSACTION_TIMEOUT_MS)) {
            producer.beginTransaction();
            send(producer, partition, "value");
            equal(0L, stableOffset(partition));
            var state = activeProducer(partition, new DescribeProducersOptions());
            admin.abortTransaction(new AbortTransactionSpec(
                partition, state.producerId(), (short) state.producerEpoch(), state.coordinatorEpoch().orElse(0)))
                .all().get();
            check(stableOffset(partition) >= 2, "a transaction that is still open");

            var fenced = admin.fenceProducers(List.of(id));
            equal(state.producerId(), fenced.producerId(id).get());
            check(fenced.epochId(id).get() > state.producerEpoch(), fenced.epochId(id).get());
            fails(ProducerFencedException.class, producer::commitTransaction);
        }
        try (var producer = transactionalProducer(id, TRANSACTION_TIMEOUT_MS)) {
            producer.beginTransaction();
            send(producer, partition, "value");
            admin.forceTerminateTransaction(id).result().get();
            equal(offset(partition, OffsetSpec.latest()), stableOffset(partition));
            fails(ProducerFencedException.class, producer::abortTransaction);
        }
    }

    private void users() throws Exception {
        String user = prefix + "user";
        var credential = new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096);
        alterUser(new UserScramCredentialUpsertion(user, credential, "password")).get();
        equal(List.of(credential), admin.describeUserScramCredentials().all().get().get(user).credentialInfos());
        fails(DuplicateResourceException.class,
            admin.describeUserScramCredentials(List.of(user, user)).description(user));
        var weak = new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 1);
        fails(UnacceptableCredentialException.class, alterUser(new UserScramCredentialUpsertion(user, weak, "x")));
        var deletion = new UserScramCredentialDeletion(user, credential.mechanism());
        alterUser(deletion).get();
        fails(ResourceNotFoundException.class, alterUser(deletion));
        fails(ResourceNotFoundException.class, admin.describeUserScramCredentials(List.of(user)).description(user));
    }

    @SuppressWarnings({"deprecation", "removal"})
    private void unsupportedCalls() throws Exception {
        fails(UnsupportedVersionException.class, admin.describeDelegationToken().delegationTokens());
        equal(0, admin.listClientMetricsResources().all().get().size());
    }

    private void topicDeletion() throws Exception {
        admin.deleteTopics(topics).all().get();
        eventually(() -> check(Collections.disjoint(topics, admin.listTopics().names().get()), "a deleted topic"));
        fails(UnknownTopicOrPartitionException.class, admin.deleteTopics(List.of(missing)).all());
    }

    @Override
    TopicPartition createPartition(String name) throws Exception {
        var partition = super.createPartition(name);
        topics.add(partition.topic());
        return partition;
    }

    private KafkaFuture<Void> create(NewTopic topic) {
        return admin.createTopics(List.of(topic)).all();
    }

    private TopicDescription describe(String topic) throws Exception {
        return admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic);
    }

    private ConsumerGroupDescription describeGroup(String group) throws Exception {
        var options = new DescribeConsumerGroupsOptions().includeAuthorizedOperations(true);
        return admin.describeConsumerGroups(List.of(group), options).all().get().get(group);
    }

    private ConfigEntry setting(ConfigResource resource, String name) throws Exception {
        var options = new DescribeConfigsOptions().includeSynonyms(true);
        return admin.describeConfigs(List.of(resource), options).all().get().get(resource).get(name);
    }

    private KafkaFuture<Void> alter(ConfigResource resource, OpType operation, String name, String value) {
        var change = new AlterConfigOp(new ConfigEntry(name, value), operation);
        return admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all();
    }

    private boolean isListed(ConfigResource resource) throws Exception {
        var listed = admin.listConfigResources(Set.of(resource.type()), new ListConfigResourcesOptions());
        return listed.all().get().contains(resource);
    }

    private static void expect(ConfigEntry entry, String value, ConfigSource source) {
        equal(value, entry.value());
        equal(source, entry.source());
    }

    /** Null replicas cancel the reassignment. */
    private KafkaFuture<Void> reassign(TopicPartition partition, List<Integer> replicas) {
        var target = Optional.ofNullable(replicas).map(NewPartitionReassignment::new);
        return admin.alterPartitionReassignments(Map.of(partition, target)).all();
    }

    private ListTransactionsOptions matching(String pattern) {
        return new ListTransactionsOptions().filterOnTransactionalIdPattern(prefix + pattern);
    }

    private List<TransactionListing> list(ListTransactionsOptions options) throws Exception {
        return List.copyOf(admin.listTransactions(options).all().get());
    }

    private ProducerState activeProducer(TopicPartition partition, DescribeProducersOptions options) throws Exception {
        return only(admin.describeProducers(List.of(partition), options).all().get().get(partition).activeProducers());
    }

    private long stableOffset(TopicPartition partition) throws Exception {
        var options = new ListOffsetsOptions(IsolationLevel.READ_COMMITTED);
        return admin.listOffsets(Map.of(partition, OffsetSpec.latest()), options).all().get().get(partition).offset();
    }

    private KafkaFuture<Void> alterUser(UserScramCredentialAlteration alteration) {
        return admin.alterUserScramCredentials(List.of(alteration)).all();
    }
}
