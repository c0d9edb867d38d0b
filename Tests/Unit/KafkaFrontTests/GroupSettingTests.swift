import MartletController
import MartletKafkaWire
import MartletModel
import Testing

@Suite struct GroupSettingTests {
    private let broker = Broker()

    init() throws { try broker.create("orders", partitions: 2) }

    private func set(_ name: String, _ value: String?, group: String = "g") throws -> KafkaErrorCode
    {
        let config = IncrementalAlterConfigsRequest.Config(
            name: "consumer." + name,
            configOperation: value == nil ? 1 : 0,
            value: value
        )
        let resource = IncrementalAlterConfigsRequest.Resource(
            resourceType: 32,
            resourceName: group,
            configs: [config]
        )
        let response: IncrementalAlterConfigsResponse = try Client(broker).ask(
            IncrementalAlterConfigsRequest(resources: [resource]),
            version: 1
        )
        return try #require(response.resources.first).errorCode
    }

    @discardableResult
    private func join(
        _ member: ByteSlice = "a",
        group: ByteSlice = "g"
    ) throws -> ConsumerGroupHeartbeatResponse {
        let request = ConsumerGroupHeartbeatRequest(
            groupID: group,
            memberID: member,
            rebalanceTimeoutMs: 300_000,
            subscribedTopicNames: ["orders"],
            topicPartitions: []
        )
        return try Client(broker).ask(request, version: 1)
    }

    private func state(of group: ByteSlice = "g") throws -> String? {
        let response: ConsumerGroupDescribeResponse = try Client(broker).ask(
            ConsumerGroupDescribeRequest(groupIDs: [group]),
            version: 1
        )
        return response.groups.first?.groupState
    }

    @Test func theSessionTimeoutAppliesToItsGroupOnly() throws {
        #expect(try set("session.timeout.ms", "55000") == .none)
        try join()
        try join(group: "other")
        broker.pass(milliseconds: 54_000)
        #expect(try state() == "Stable")
        #expect(try state(of: "other") == "Empty")
        broker.pass(milliseconds: 2_000)
        #expect(try state() == "Empty")
    }

    @Test func aRunningGroupFollowsItsHeartbeatInterval() throws {
        #expect(try join().heartbeatIntervalMs == 5_000)
        #expect(try set("heartbeat.interval.ms", " 7000 ") == .none)
        #expect(try join().heartbeatIntervalMs == 7_000)
        #expect(try set("heartbeat.interval.ms", nil) == .none)
        #expect(try join().heartbeatIntervalMs == 5_000)
    }

    @Test func alterConfigsResetsWhatItDoesNotName() throws {
        #expect(try set("heartbeat.interval.ms", "7000") == .none)
        let resource = AlterConfigsRequest.Resource(resourceType: 32, resourceName: "g")
        let _: AlterConfigsResponse = try Client(broker).ask(
            AlterConfigsRequest(resources: [resource]),
            version: 2
        )
        #expect(try join().heartbeatIntervalMs == 5_000)
    }

    @Test func assignmentsWaitForTheirInterval() throws {
        #expect(try set("assignment.interval.ms", "2000") == .none)
        #expect(try join("a").memberEpoch == 1)
        #expect(try join("b").memberEpoch == 1)
        #expect(try state() == "Assigning")
        broker.pass(milliseconds: 2_100)
        #expect(try join("b").memberEpoch == 2)
    }

    @Test func invalidSettingsAreRejected() throws {
        for value in ["44999", "60001", "", "50 000", "99999999999"] {
            #expect(try set("session.timeout.ms", value) == .invalidConfig)
        }
        #expect(try set("assignor.offload.enable", "maybe") == .invalidConfig)
        #expect(try set("unknown", "1") == .invalidConfig)
        #expect(try set("session.timeout.ms", "50000", group: "") == .invalidRequest)
    }

    @Test func theNumberOfConfiguredGroupsIsLimited() {
        func config(_ group: Int, _ value: String = "1") -> GroupConfig {
            GroupConfig(
                group: ByteSlice("\(group)"),
                settings: [TopicSetting(name: "a", value: value)]
            )
        }
        var full = MetadataImage()
        full.groupConfigs = (0..<GroupConfig.countMax).map { config($0) }.sorted {
            $0.group < $1.group
        }
        var controller = Controller(image: full)
        let records: [ClusterRecord] = [
            .groupConfigured(config(-1), removed: []),
            .groupConfigured(config(0, "2"), removed: []),
            .groupConfigured(GroupConfig(group: "0", settings: []), removed: ["a"]),
            .groupConfigured(config(-1), removed: []),
        ]
        let deltas = records.map { controller.apply($0) }
        #expect(
            deltas == [
                .refused(.tooManyGroupConfigs(limit: 10_000)), .groupConfigured, .groupConfigured,
                .groupConfigured,
            ]
        )
    }
}
