import MartletController
import MartletCryptography
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import MartletStreams
import Testing

@testable import MartletKafkaFront
@testable import MartletOperations

/// Every row of the tables of topic, cluster and group settings is applied, or rejects what it would ignore.
@Suite struct SettingSweepTests {
    /// For each setting with values that are not applied, values that clients send and that are kept, and one that is not.
    private static let inherent: [String: (kept: [String], rejected: String?)] = [
        "consumer.assignor.offload.enable": ([], "true"),
        "file.delete.delay.ms": (["0", "1000"], "60001"),
        "follower.replication.throttled.replicas": (["*", "0:1"], nil),
        "index.interval.bytes": ([], "1"),
        "leader.replication.throttled.replicas": (["*", "0:1"], nil),
        "max.message.bytes": (["33554432"], "33554433"),
        "message.downconversion.enable": (["false"], nil),
        "message.format.version": (["0.11.0", "2.8-IV1"], "0.10.2"),
        "preallocate": ([], "true"),
        "remote.copy.lag.bytes": (["0"], "1"),
        "remote.copy.lag.ms": ([], "-1"),
        "segment.index.bytes": (["52428800"], "1000"),
        "segment.jitter.ms": ([], "1000"),
        "unclean.leader.election.enable": ([], "true"),
    ]

    /// Cluster settings that `observed` cannot show, because they need logins, sockets, nodes or a store.
    private static let testedElsewhere = [
        "connection.failed.authentication.delay.ms": "loginsFollowTheirSettings",
        "connections.max.reauth.ms": "loginsFollowTheirSettings",
        "control.voters": "test_voters.py",
        "default.replication.factor": "test_cluster_settings.py",
        "delete.topic.enable": "BrokerSettingTests",
        "log.cleaner.enable": "CleanupPaceTests",
        "max.connections": "BrokerSettingTests",
        "max.connections.per.ip": "BrokerSettingTests",
        "max.connections.per.ip.overrides": "BrokerSettingTests",
        "producer.id.expiration.ms": "BrokerSettingTests",
        "remote.storage.delete.delay.ms": "test_tiering_faults.py",
        "remote.storage.region": "test_tiering_faults.py",
        "sasl.enabled.mechanisms": "BrokerSettingTests",
        "ssl.principal.mapping.rules": "test_kafka_principals.py",
        "user.name.prefixes": "test_typed_secrets.py",
    ]

    private let broker = Broker()

    init() throws {
        broker.shard.propose(.coordinatorsFounded)
        try broker.create("orders", partitions: 2)
    }

    /// Values other than the default, among which each setting has a valid one.
    private static func samples<Effect>(of setting: SettingDefinition<Effect>) -> [String] {
        let near = setting.defaultValue.flatMap { Int64($0) }.map { ["\($0 &+ 1)", "\($0 &- 1)"] }
        let words = [
            "true", "false", "1", "0", "60000", "compact", "gzip", "LogAppendTime", "replicated",
            "RecordNameStrategy", "read_committed", "read_uncommitted", "earliest", "latest",
        ]
        return ((near ?? []) + words).filter {
            $0 != setting.defaultValue && setting.rule($0) == nil
        }
    }

    @discardableResult
    private func alter(
        _ type: ConfigResource,
        _ name: String,
        _ values: [String: String?]
    ) throws -> KafkaErrorCode {
        var request = ClusterSettingTests.request(values, of: name)
        request.resources[0].resourceType = type.rawValue
        let response: IncrementalAlterConfigsResponse = try Client(broker).ask(request, version: 1)
        broker.pass(milliseconds: 100)
        return response.resources[0].errorCode
    }

    private func expectRejection<Effect>(
        by setting: SettingDefinition<Effect>,
        as name: String,
        _ type: ConfigResource,
        _ resource: String
    ) throws {
        let values = try #require(Self.inherent[name], "\(name) has no values in this test")
        for value in values.kept + [setting.defaultValue ?? ""] {
            #expect(try alter(type, resource, [setting.name: value]) == .none, "\(name)=\(value)")
        }
        guard let value = values.rejected else { return }
        #expect(try alter(type, resource, [setting.name: value]) == .invalidConfig, "\(name)")
    }

    /// What the components that settings steer are configured with, and what some requests get.
    private func observed() throws -> [String] {
        let (cache, image) = (broker.front.context.metadata, try #require(broker.shard.metadata))
        var (groups, pace) = (cache.groupSettings, CleanupPace())
        let timing = groups.timings["g"] ?? groups.defaultTiming
        groups.timings = [:]
        pace.beginCheck(under: cache.clusterSettings, at: .zero)
        let page: DescribeTopicPartitionsResponse = try Client(broker).ask(
            DescribeTopicPartitionsRequest(),
            version: 0
        )
        var fetch = FetchRequest(allOf: "orders")
        (fetch.sessionEpoch, fetch.maxWaitMs) = (0, 0)
        let fetched: FetchResponse = try Client(broker).ask(fetch, version: 12)
        // The broker's random numbers only count up, so the next session would get the same ID.
        (fetch.sessionID, fetch.sessionEpoch) = (fetched.sessionID, -1)
        let _: FetchResponse = try Client(broker).ask(fetch, version: 12)
        let parts: [Any] = [
            groups, timing, pace, cache.transactionSettings, cache.limits,
            cache.clusterSettings.topicDefaults, cache.clusterSettings.partitionCount,
            cache.clusterSettings.createsTopicsAutomatically,
            ShareGroupSettings(of: "g", on: broker.shard), BalancerSettings(image),
            image.trashRetention as Any, page.topics.map(\.partitions.count),
            fetched.sessionID != 0,
        ]
        return parts.map { "\($0)" }
    }

    private func hasEffect<Effect>(
        _ setting: SettingDefinition<Effect>,
        _ type: ConfigResource,
        _ resource: String
    ) throws -> Bool {
        let before = try observed()
        let hasChanged = try Self.samples(of: setting).contains {
            try alter(type, resource, [setting.name: $0]) == .none && observed() != before
        }
        try alter(type, resource, [setting.name: nil])
        let differences = zip(before, try observed()).filter { $0 != $1 }
        #expect(differences.isEmpty, "\(setting.name) is not undone: \(differences)")
        return hasChanged
    }

    @Test func topicSettings() throws {
        let placement = [
            PlacementPolicy.replicasSetting, PlacementPolicy.regionsSetting,
            PlacementPolicy.leaderRegionSetting,
        ]
        for setting in TopicSettingDefinition.all {
            switch setting.effect {
            case .inherent: try expectRejection(by: setting, as: setting.name, .topic, "orders")
            case .placement: #expect(placement.contains(setting.name))
            case .applied:
                let hasEffect = Self.samples(of: setting).contains {
                    let stored = [TopicSetting(name: setting.name, value: $0)]
                    return TopicSettings(stored, defaults: TopicSettings()) != TopicSettings()
                }
                #expect(hasEffect, "\(setting.name)")
                guard setting.inherentRule != nil else { continue }
                try expectRejection(by: setting, as: setting.name, .topic, "orders")
            }
        }
    }

    @Test func clusterSettings() throws {
        let bounds = GroupDefault.all.flatMap { [$0.lowest.name, $0.highest.name] }
        for setting in ClusterSetting.all
        where !bounds.contains(setting.name) && Self.testedElsewhere[setting.name] == nil {
            if setting.inherentRule != nil {
                try expectRejection(by: setting, as: setting.effect?.name ?? "", .broker, "")
            } else {
                #expect(try hasEffect(setting, .broker, ""), "\(setting.name)")
            }
        }
    }

    @Test func groupSettings() throws {
        for setting in GroupSetting.all {
            if case .inherent = setting.effect {
                try expectRejection(by: setting, as: setting.name, .group, "g")
            } else {
                #expect(try hasEffect(setting, .group, "g"), "\(setting.name)")
            }
        }
    }

    @Test func boundsOfGroupSettings() throws {
        for limits in GroupDefault.all {
            let name = String(limits.value.name.trimmingPrefix("group."))
            let value = limits.value.defaultValue + 1
            let names = [limits.lowest.name, limits.value.name, limits.highest.name]
            let pinned = Dictionary(uniqueKeysWithValues: names.map { ($0, Optional("\(value)")) })
            try #require(try alter(.broker, "", pinned) == .none)
            let codes = try (-1...1).map { try alter(.group, "g", [name: "\(value + Int64($0))"]) }
            #expect(codes == [.invalidConfig, .none, .invalidConfig], "\(name)")
        }
    }

    @Test(arguments: ["flush.messages", "flush.ms"])
    func aFlushLimitWaitsForTheDisk(name: String) {
        let durabilities = ["1", "\(Int64.max)"].map { value in
            let stored = [(name, value), ("durability", "replicated")].map {
                TopicSetting(name: $0.0, value: $0.1)
            }
            return TopicSettings(stored, defaults: TopicSettings()).durability
        }
        #expect(durabilities == [.synced, .replicated])
    }

    @Test func loginsFollowTheirSettings() throws {
        let values = [
            "connections.max.reauth.ms": "20000",
            "connection.failed.authentication.delay.ms": "3000",
        ]
        try #require(try alter(.broker, "", values) == .none)
        broker.put("alice", "pencil")
        #expect(
            try Client(broker).logIn("alice", "pencil", by: .sha256)?.sessionLifetimeMs == 20_000
        )
        let client = Client(broker)
        #expect(try client.logIn("alice", "pen", by: .sha256) == nil)
        broker.pass(milliseconds: 2_000)
        #expect(client.isOpen)
        broker.pass(milliseconds: 2_000)
        #expect(!client.isOpen)
    }

    @Test func aDurationThatAFinerUnitOverridesIsRejected() throws {
        #expect(try alter(.broker, "", ["log.retention.ms": "1000"]) == .none)
        #expect(try alter(.broker, "", ["log.retention.hours": "720"]) == .invalidConfig)
        let replacement = ["log.retention.hours": "720", "log.retention.ms": nil]
        #expect(try alter(.broker, "", replacement) == .none)
    }

    @Test func theUploadsOfACompactedTopicLeaveTheDisksToBeCompacted() {
        let limits = [
            [:], ["max.compaction.lag.ms": "5"], ["local.retention.ms": "-1"],
        ].map { (values: [String: String]) in
            let all = values.merging(["cleanup.policy": "compact", "retention.ms": "-1"]) { $1 }
            let stored = all.map { TopicSetting(name: $0.key, value: $0.value) }
            return TopicSettings(stored, defaults: TopicSettings()).tieringPolicy.localMilliseconds
        }
        #expect(limits == [604_800_000, 5, nil])
    }

    @Test func aStoredValueCanBeWrittenBackAndImported() throws {
        let stored = TopicSetting(name: "preallocate", value: "true")
        broker.shard.propose(.topicConfigured(topic: "orders", settings: [stored], removed: []))
        broker.pass(milliseconds: 100)
        #expect(try alter(.topic, "orders", ["preallocate": "true", "retention.ms": "1"]) == .none)
        try broker.create("copy", ["preallocate": "true", "import.source": "backup:1"])
    }

    @Test func aCommitCannotAskForALongerRetention() throws {
        let codes = try [-1, 604_800_000, 604_800_001].map { (milliseconds: Int64) in
            var request = OffsetCommitRequest(1, of: "orders", for: "g")
            request.retentionTimeMs = milliseconds
            let response: OffsetCommitResponse = try Client(broker).ask(request, version: 4)
            return response.topics[0].partitions[0].errorCode
        }
        #expect(codes == [.none, .none, .policyViolation])
    }
}
