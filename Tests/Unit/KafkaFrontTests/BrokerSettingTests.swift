import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

@testable import MartletKafkaFront

extension Broker {
    @discardableResult
    func configure(_ values: [String: String?]) throws -> KafkaErrorCode {
        let response: IncrementalAlterConfigsResponse = try client("root").ask(
            ClusterSettingTests.request(values),
            version: 1
        )
        pass(milliseconds: 100)
        return response.resources[0].errorCode
    }
}

/// Kafka's broker settings take effect on a running node.
@Suite struct BrokerSettingTests {
    private let broker = Broker()

    init() throws {
        broker.shard.propose(.coordinatorsFounded)
        try broker.create("orders")
    }

    /// Expects the error of `request` to change with a setting.
    private func check(
        _ name: String,
        _ value: String,
        _ codes: [KafkaErrorCode],
        _ request: (Client) throws -> KafkaErrorCode
    ) throws {
        let before = try request(Client(broker))
        try broker.configure([name: value])
        #expect(try [before, request(Client(broker))] == codes, "\(name)")
    }

    @Test func limitsOfRequests() throws {
        try check("transaction.max.timeout.ms", "3600000", [.invalidTransactionTimeout, .none]) {
            let request = InitProducerIDRequest(
                transactionalID: "t",
                transactionTimeoutMs: 3_600_000
            )
            return (try $0.ask(request, version: 4) as InitProducerIDResponse).errorCode
        }
        try check(
            "group.min.session.timeout.ms",
            "100",
            [.invalidSessionTimeout, .memberIDRequired]
        ) {
            let request = JoinGroupRequest(
                groupID: "j",
                sessionTimeoutMs: 100,
                protocolType: "consumer",
                protocols: [.init(name: "range")]
            )
            return (try $0.ask(request, version: 5) as JoinGroupResponse).errorCode
        }
        try check("offset.metadata.max.bytes", "9000", [.offsetMetadataTooLarge, .none]) {
            var request = OffsetCommitRequest(1, of: "orders", for: "g")
            request.topics[0].partitions[0].committedMetadata = ByteSlice(
                String(repeating: "m", count: 9_000)
            )
            return (try $0.ask(request, version: 8) as OffsetCommitResponse).topics[0].partitions[0]
                .errorCode
        }
        try check("sasl.enabled.mechanisms", "SCRAM-SHA-256", [.none, .unsupportedSASLMechanism]) {
            (try $0.ask(SASLHandshakeRequest(mechanism: "SCRAM-SHA-512"), version: 1)
                as SASLHandshakeResponse).errorCode
        }
        try check("delete.topic.enable", "false", [.none, .topicDeletionDisabled]) {
            try broker.create("doomed")
            return
                (try $0.ask(DeleteTopicsRequest(topicNames: ["doomed"]), version: 5)
                as DeleteTopicsResponse).topics[0].errorCode
        }
    }

    @Test(arguments: ["consumer", "share"])
    func groupsFollowTheClusterDefaults(type: String) throws {
        try broker.configure([
            "group.\(type).min.heartbeat.interval.ms": "500",
            "group.\(type).heartbeat.interval.ms": "500",
            "group.\(type).max.size": "1",
        ])
        func join(_ id: ByteSlice) throws -> (code: KafkaErrorCode, interval: Int32) {
            if type == "share" {
                let request = ShareGroupHeartbeatRequest(
                    groupID: "g",
                    memberID: id,
                    subscribedTopicNames: ["orders"]
                )
                let response: ShareGroupHeartbeatResponse = try Client(broker).ask(
                    request,
                    version: 1
                )
                return (response.errorCode, response.heartbeatIntervalMs)
            }
            let request = ConsumerGroupHeartbeatRequest(
                groupID: "g",
                memberID: id,
                rebalanceTimeoutMs: 1_000,
                subscribedTopicNames: ["orders"],
                topicPartitions: []
            )
            let response: ConsumerGroupHeartbeatResponse = try Client(broker).ask(
                request,
                version: 1
            )
            return (response.errorCode, response.heartbeatIntervalMs)
        }
        #expect(try join("a").interval == 500 && join("b").code == .groupMaxSizeReached)
    }

    @Test func stateExpiresAsSet() throws {
        try Client(broker).commit(1, of: "orders", for: "g")
        _ = try Client(broker).write("v", to: "orders")
        try broker.configure([
            "offsets.retention.minutes": "1", "offsets.retention.check.interval.ms": "1000",
            "producer.id.expiration.ms": "7000", "connections.max.idle.ms": "30000",
        ])
        let idle = Client(broker)
        for isKept in [true, false] {
            broker.pass(milliseconds: isKept ? 20_000 : 45_000)
            #expect(try Client(broker).offsets(of: "g").isEmpty != isKept && idle.isOpen == isKept)
        }
        #expect(
            try broker.partition(of: "orders").configuration.producerExpirationMilliseconds == 7_000
        )
    }

    @Test func connectionsAreLimitedExceptForALocalReserve() throws {
        try broker.configure([
            "max.connections": "3", "max.connections.per.ip": "1",
            "max.connections.per.ip.overrides": "[fd00::2]:2",
        ])
        let clients = ["10.0.0.1", "10.0.0.1", "fd00::2", "fd00::2", "10.0.0.3", "127.0.0.1"].map {
            Client(broker, from: $0)
        }
        #expect(clients.map(\.isOpen) == [true, false, true, true, false, true])
        let local = (0..<MartletKafkaFront.Limits.reservedLocalConnections).map { _ in
            Client(broker, from: "127.0.0.1")
        }
        #expect(local.map(\.isOpen).firstIndex(of: false) == local.count - 1)
        clients[0].session.caller.abort()
        #expect(Client(broker, from: "10.0.0.1").isOpen)
    }

    @Test func allSettingsFit() throws {
        var values: [String: String?] = [:]
        for setting in ClusterSetting.all {
            values[setting.name] = ClusterSettings().describe(setting, voters: 1).value
        }
        #expect(try broker.configure(values) == .none)
        // The rest is for the internal settings.
        #expect(values.count <= ControllerLimits.topicSettingsMax - 4)
    }

    /// All results but the last are those of Kafka 3.9's `SslPrincipalMapper`.
    @Test func principalRules() {
        let cases: [(rules: String, subject: String, user: String?)] = [
            ("DEFAULT", "CN=Duke,O=Acme", "CN=Duke,O=Acme"),
            ("RULE:^CN=(.*?),OU=Apps.*$/$1/L, DEFAULT", "CN=Duke,OU=Apps,O=Acme", "duke"),
            ("RULE:^CN=(.*?),OU=Apps.*$/$1/L, DEFAULT", "CN=Duke,O=Acme", "CN=Duke,O=Acme"),
            ("RULE:CN=(.+),O=(.+)/$1@$2/U", "CN=duke,O=Acme", "DUKE@ACME"),
            ("RULE:CN=(a)/$1/", "CN=ab", nil),
            ("RULE:CN=(.+)/$12-$3/", "CN=a", "a2-$3"),
            ("RULE:CN=(?<n>.+)\\/(x)?b/${n}$2\\$/", "CN=a/b", "a$"),
            ("RULE:.*/all/", "CN=a", "allall"),
            ("RULE:CN=(a+)+/x/,DEFAULT", "CN=" + String(repeating: "a", count: 60) + "!", nil),
        ]
        for (rules, subject, user) in cases {
            #expect(PrincipalMapping(rules).user(of: subject) == user, "\(rules)")
        }
    }
}
