import MartletGroups
import MartletKafkaWire
import MartletModel
import Testing

@testable import MartletKafkaFront

/// Settings as ordinary clients send them.
@Suite struct ConfigTests {
    private let broker = Broker()

    private func created(_ name: String, _ configs: [String: String]) throws -> KafkaErrorCode? {
        let topic = CreateTopicsRequest.Topic(
            name: ByteSlice(name),
            numPartitions: 1,
            replicationFactor: 1,
            configs: configs.map { CreateTopicsRequest.Config(name: $0.key, value: $0.value) }
        )
        let response: CreateTopicsResponse = try Client(broker).ask(
            CreateTopicsRequest(topics: [topic]),
            version: 7
        )
        return response.topics.first?.errorCode
    }

    private func described(
        _ name: String,
        _ type: ConfigResource = .topic
    ) throws -> [String: DescribeConfigsResponse.Config] {
        let resource = DescribeConfigsRequest.Resource(
            resourceType: type.rawValue,
            resourceName: name,
            configurationKeys: nil
        )
        let response: DescribeConfigsResponse = try Client(broker).ask(
            DescribeConfigsRequest(resources: [resource], includeDocumentation: true),
            version: 4
        )
        let configs = try #require(response.resources.first?.configs)
        return Dictionary(configs.map { ($0.name, $0) }) { first, _ in first }
    }

    private func alter(
        _ resource: ConfigResource,
        _ name: String,
        _ changes: [(name: String, operation: Int8, value: String?)]
    ) throws -> KafkaErrorCode? {
        let configs = changes.map {
            IncrementalAlterConfigsRequest.Config(
                name: $0.name,
                configOperation: $0.operation,
                value: $0.value
            )
        }
        let request = IncrementalAlterConfigsRequest(resources: [
            IncrementalAlterConfigsRequest.Resource(
                resourceType: resource.rawValue,
                resourceName: name,
                configs: configs
            )
        ])
        let response: IncrementalAlterConfigsResponse = try Client(broker).ask(request, version: 1)
        return response.resources.first?.errorCode
    }

    @Test func minInSyncReplicasIsAnyPositiveNumber() throws {
        #expect(try created("a", ["min.insync.replicas": "0"]) == .invalidConfig)
        #expect(try created("a", ["min.insync.replicas": "2"]) == KafkaErrorCode.none)
        #expect(try described("a")["min.insync.replicas"]?.value == "2")
    }

    @Test func periodsAndUnderscoresCollide() throws {
        #expect(try created("a.b_c", [:]) == KafkaErrorCode.none)
        #expect(try created("a_b.c", [:]) == .invalidTopicException)
        #expect(try created("a.b_c", [:]) == .topicAlreadyExists)
        #expect(try created("a-b.c", [:]) == KafkaErrorCode.none)
    }

    /// As Kafka Streams makes the topics by which it shares records out anew.
    @Test func whatMeansNothingHereIsKeptAndShown() throws {
        let settings = [
            "segment.bytes": "52428800", "cleanup.policy": "delete", "retention.ms": "-1",
            "message.timestamp.type": "CreateTime",
        ]
        #expect(try created("repartition", settings) == KafkaErrorCode.none)
        let found = try described("repartition")
        #expect(found["segment.bytes"]?.value == "52428800")
        #expect(found["segment.bytes"]?.configType == SettingKind.int.rawValue)
        #expect(found["segment.bytes"]?.documentation?.isEmpty == false)
        #expect(found["segment.ms"]?.value == "604800000")
        #expect(found["unclean.leader.election.enable"]?.value == "false")
    }

    @Test func valuesThatWouldPromiseSomethingAreRefused() throws {
        for (name, value) in [
            ("unclean.leader.election.enable", "true"), ("remote.storage.enable", "true"),
            ("segment.bytes", "many"), ("preallocate", "perhaps"),
            ("leader.replication.throttled.replicas", "all"),
        ] {
            #expect(try created("a", [name: value]) == .invalidConfig, "\(name)=\(value)")
        }
    }

    @Test func blanksInListsDoNotCount() throws {
        #expect(try created("a", ["cleanup.policy": " compact, delete "]) == KafkaErrorCode.none)
        #expect(try described("a")["cleanup.policy"]?.value == "compact,delete")
        broker.pass(milliseconds: 1_000)
        #expect(try alter(.topic, "a", [("cleanup.policy", 3, " delete")]) == KafkaErrorCode.none)
        #expect(try described("a")["cleanup.policy"]?.value == "compact")
    }

    /// As `kafka-reassign-partitions.sh` has it, by `--execute --throttle` and then by `--verify`.
    @Test func throttlesOfMovesAreSetAndDeleted() throws {
        try broker.create("a")
        let rates = [
            "leader.replication.throttled.rate", "follower.replication.throttled.rate",
            "replica.alter.log.dirs.io.max.bytes.per.second",
        ]
        let lists = [
            "leader.replication.throttled.replicas", "follower.replication.throttled.replicas",
        ]
        #expect(try described("1", .broker)[rates[0]]?.value == "67108864")
        #expect(try alter(.broker, "1", rates.map { ($0, 0, "1000000") }) == KafkaErrorCode.none)
        #expect(try described("1", .broker)[rates[0]]?.value == "1000000")
        #expect(broker.shard.copyBytesPerSecond == 1_000_000)
        #expect(try alter(.topic, "a", lists.map { ($0, 0, "0:1,0:2") }) == KafkaErrorCode.none)
        #expect(try described("a")[lists[0]]?.value == "0:1,0:2")
        #expect(try alter(.broker, "1", [(rates[1], 0, "1000000")]) == KafkaErrorCode.none)
        #expect(try alter(.broker, "1", [(rates[1], 0, "999999")]) == .invalidConfig)
        #expect(try alter(.broker, "1", rates.map { ($0, 1, nil) }) == KafkaErrorCode.none)
        #expect(broker.shard.copyBytesPerSecond == 64 << 20)
        #expect(try alter(.topic, "a", lists.map { ($0, 1, nil) }) == KafkaErrorCode.none)
        #expect(try described("a")[lists[0]]?.value?.isEmpty == true)
    }

    @Test func otherSettingsOfBrokersAreNotForClients() throws {
        #expect(try alter(.broker, "1", [("num.io.threads", 0, "8")]) == .invalidRequest)
        #expect(
            try alter(.broker, "1", [("leader.replication.throttled.rate", 0, "fast")])
                == .invalidConfig
        )
        #expect(try alter(.broker, "9", []) == .brokerIDNotRegistered)
    }

    @Test func aBrokerTellsItsSettings() throws {
        let found = try described("1", .broker)
        #expect(found["node.id"]?.value == "1")
        #expect(found["node.id"]?.configSource == ConfigSource.node.rawValue)
        #expect(found["broker.rack"]?.value == broker.rack)
        #expect(found["num.partitions"]?.value == "1")
        #expect(found["log.retention.ms"]?.value == "604800000")
        let changeable = found.values.filter { !$0.readOnly }.map(\.name)
        let expected = ClusterSetting.all.map(\.name) + ["leader.replication.throttled.rate"]
        #expect(changeable.sorted() == expected.sorted())
        #expect(try described("", .broker).isEmpty)
        #expect(try described("2", .broker).isEmpty)
    }
}
