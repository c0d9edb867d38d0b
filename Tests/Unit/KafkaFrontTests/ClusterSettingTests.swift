import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

@testable import MartletKafkaFront

@Suite struct ClusterSettingTests {
    private let broker = Broker()

    static func request(
        _ values: [String: String?],
        of name: String = "",
        validateOnly: Bool = false
    ) -> IncrementalAlterConfigsRequest {
        let configs = values.map {
            IncrementalAlterConfigsRequest.Config(
                name: $0.key,
                configOperation: $0.value == nil ? 1 : 0,
                value: $0.value
            )
        }
        let resource = IncrementalAlterConfigsRequest.Resource(
            resourceType: ConfigResource.broker.rawValue,
            resourceName: name,
            configs: configs
        )
        return IncrementalAlterConfigsRequest(resources: [resource], validateOnly: validateOnly)
    }

    private func send(_ request: IncrementalAlterConfigsRequest) throws -> KafkaErrorCode {
        let response: IncrementalAlterConfigsResponse = try Client(broker).ask(request, version: 1)
        return response.resources[0].errorCode
    }

    private func set(_ values: [String: String?]) throws {
        try #require(try send(Self.request(values)) == KafkaErrorCode.none)
    }

    private func described(
        _ type: ConfigResource,
        _ name: String
    ) throws -> [String: DescribeConfigsResponse.Config] {
        let resource = DescribeConfigsRequest.Resource(
            resourceType: type.rawValue,
            resourceName: name,
            configurationKeys: nil
        )
        let response: DescribeConfigsResponse = try Client(broker).ask(
            DescribeConfigsRequest(resources: [resource], includeSynonyms: true),
            version: 4
        )
        return Dictionary(uniqueKeysWithValues: response.resources[0].configs.map { ($0.name, $0) })
    }

    private func autoCreate(_ name: ByteSlice) throws -> MetadataResponse.Topic {
        let request = MetadataRequest(
            topics: [MetadataRequest.Topic(name: name)],
            allowAutoTopicCreation: true
        )
        let response: MetadataResponse = try Client(broker).ask(request, version: 9)
        return response.topics[0]
    }

    private static func produce(to topic: ByteSlice, ageInHours: Int64 = 0) -> ProduceRequest {
        var builder = BatchBuilder()
        builder.add(key: nil, value: "value", timestamp: Broker.wallTime - ageInHours * 3_600_000)
        return ProduceRequest(builder.batch, to: topic)
    }

    private func produce(to topic: ByteSlice, ageInHours: Int64 = 0) throws -> KafkaErrorCode {
        let request = Self.produce(to: topic, ageInHours: ageInHours)
        let response: ProduceResponse = try Client(broker).ask(request, version: 9)
        return response.topics[0].partitions[0].errorCode
    }

    private func logStart(of topic: String, on broker: Broker) throws -> Int64? {
        let group = try #require(broker.shard.metadata?.topic(named: topic)?.partitions[0].group)
        return broker.owner(of: group).partition(group)?.logStartOffset.number
    }

    @Test func topicCreationFollowsTheSettings() throws {
        try set(["num.partitions": " 4 "])
        #expect(try autoCreate("a").partitions.count == 4)
        try set(["auto.create.topics.enable": "FALSE"])
        #expect(try autoCreate("b").errorCode == .unknownTopicOrPartition)
        try broker.create("b", partitions: -1)
        #expect(try autoCreate("b").partitions.count == 4)
        try set(["num.partitions": nil, "auto.create.topics.enable": nil])
        #expect(try autoCreate("c").partitions.count == 1)
    }

    @Test func existingTopicsFollowADefaultUnlessTheyOverrideIt() throws {
        try broker.create("a")
        try broker.create("b", ["retention.ms": "-1", "max.message.bytes": "1000"])
        for topic: ByteSlice in ["a", "b"] {
            #expect(try produce(to: topic, ageInHours: 2) == KafkaErrorCode.none)
        }
        broker.pass(milliseconds: 6_000)
        #expect(try logStart(of: "a", on: broker) == 0)
        try set(["log.retention.hours": "1", "message.max.bytes": "10"])
        broker.pass(milliseconds: 6_000)
        #expect(try logStart(of: "a", on: broker) == 1)
        #expect(try logStart(of: "b", on: broker) == 0)
        #expect(try produce(to: "a") == .messageTooLarge)
        #expect(try produce(to: "b") == KafkaErrorCode.none)
    }

    @Test func sourcesAndSynonymsFollowPrecedence() throws {
        try broker.create("a")
        try broker.create("b", ["retention.ms": "5"])
        try set(["log.retention.hours": "1", "log.retention.minutes": "2"])
        let inherited = try #require(try described(.topic, "a")["retention.ms"])
        #expect(inherited.value == "120000")
        #expect(inherited.configSource == ConfigSource.cluster.rawValue)
        let own = try #require(try described(.topic, "b")["retention.ms"])
        #expect(
            own.synonyms.map { "\($0.name)=\($0.value ?? "") \($0.source)" } == [
                "retention.ms=5 1", "log.retention.minutes=2 3", "log.retention.hours=1 3",
                "log.retention.ms=604800000 5",
            ]
        )
        #expect(try described(.broker, "1")["log.retention.ms"]?.value == "120000")
        let stored = try described(.broker, "").mapValues(\.value)
        #expect(stored == ["log.retention.hours": "1", "log.retention.minutes": "2"])
        try set(["log.retention.minutes": "-1"])
        #expect(try described(.topic, "a")["retention.ms"]?.value == "-1")
    }

    @Test(arguments: [
        ("num.partitions", "0"), ("num.partitions", "10001"), ("default.replication.factor", "2"),
        ("auto.create.topics.enable", "yes"), ("log.retention.ms", "0"), ("log.retention.ms", "7x"),
        ("log.retention.hours", "9223372036854775807"), ("message.max.bytes", "-1"),
        ("unclean.leader.election.enable", "true"), ("group.min.session.timeout.ms", "1800001"),
        ("group.consumer.session.timeout.ms", "6000"), ("connections.max.reauth.ms", "1"),
        ("max.connections.per.ip.overrides", "host:1"),
        ("ssl.principal.mapping.rules", "RULE:(/x/"),
        ("ssl.principal.mapping.rules", "RULE:a/b"), ("ssl.principal.mapping.rules", "RULE:a/$x/"),
        ("ssl.principal.mapping.rules", ""),
    ])
    func anInvalidValueRejectsTheWholeChange(name: String, value: String) throws {
        #expect(
            try send(Self.request([name: value, "log.retention.bytes": "1"])) == .invalidConfig
        )
        #expect(try described(.broker, "").isEmpty)
    }

    @Test func onlyTheClusterResourceStoresSettings() throws {
        #expect(try send(Self.request(["num.partitions": "2"], of: "1")) == .invalidRequest)
        #expect(try send(Self.request(["retention.ms": "2"])) == .invalidRequest)
        let dryRun = Self.request(["num.partitions": "2"], validateOnly: true)
        #expect(try send(dryRun) == KafkaErrorCode.none)
        #expect(try described(.broker, "").isEmpty)
    }

    @Test func alterConfigsReplacesSettingsAndThrottleTogether() throws {
        try set(["num.partitions": "2", "leader.replication.throttled.rate": "1000"])
        #expect(try described(.broker, "").count == 2)
        let resource = AlterConfigsRequest.Resource(
            resourceType: ConfigResource.broker.rawValue,
            resourceName: "",
            configs: [AlterConfigsRequest.Config(name: "log.retention.ms", value: "-1")]
        )
        let _: AlterConfigsResponse = try Client(broker).ask(
            AlterConfigsRequest(resources: [resource]),
            version: 1
        )
        #expect(try described(.broker, "").mapValues(\.value) == ["log.retention.ms": "-1"])
    }

    @Test func aLeaderWithStaleMetadataDeletesNothing() throws {
        let cluster = BrokerCluster()
        try cluster.prepareOrders(replicas: 1)
        let stale = try #require(cluster.leader(of: try cluster.group(ofPartition: 0)))
        let other = try #require(cluster.brokers.first { $0 !== stale })
        // The partition has one replica, so its leader keeps serving while it is cut off.
        cluster.isolate(stale.shard.node)
        cluster.pass(milliseconds: 5_000)
        let altered: IncrementalAlterConfigsResponse = try cluster.ask(
            other,
            Self.request(["log.retention.ms": "-1", "log.retention.check.interval.ms": "1000"]),
            version: 1
        )
        try #require(altered.resources[0].errorCode == KafkaErrorCode.none)
        let old = Self.produce(to: "orders", ageInHours: 8 * 24)
        let produced: ProduceResponse = try cluster.ask(stale, old, version: 9)
        try #require(produced.topics[0].partitions[0].errorCode == KafkaErrorCode.none)
        cluster.pass(milliseconds: 20_000)
        cluster.rejoin(stale.shard.node)
        cluster.pass(milliseconds: 12_000)
        #expect(try logStart(of: "orders", on: stale) == 0)

        let _: IncrementalAlterConfigsResponse = try cluster.ask(
            other,
            Self.request(["log.retention.ms": nil]),
            version: 1
        )
        cluster.pass(milliseconds: 6_000)
        #expect(try logStart(of: "orders", on: stale) == 1)
    }
}
