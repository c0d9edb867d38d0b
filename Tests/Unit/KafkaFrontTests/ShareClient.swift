import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

@testable import MartletKafkaFront

/// A member of a share group on one connection, with the partitions of one topic in its session.
final class ShareClient {
    private let broker: Broker
    let client: Client
    let group: ByteSlice
    let member: ByteSlice
    var epoch: Int32 = 0
    private(set) var topicID = KafkaUUID.zero
    private var partitions: [Int32] = []

    /// Joins the group, and lets time pass until its start offsets are set.
    init(
        _ broker: Broker,
        _ member: ByteSlice = "a",
        group: ByteSlice = "workers",
        topic: ByteSlice = "jobs",
        client: Client? = nil
    ) throws {
        self.broker = broker
        self.client = client ?? Client(broker)
        self.group = group
        self.member = member
        let joined = try heartbeat(epoch: 0, topics: [topic])
        let assigned = try #require(joined.assignment?.topicPartitions.first)
        (topicID, partitions) = (assigned.topicID, assigned.partitions)
        // Only a fetch that wants records starts the group, and that first one never gets any.
        var opening = request(maxRecords: 0)
        let topic = broker.shard.metadata?.topics.first { KafkaUUID($0.id) == assigned.topicID }
        let id = try #require(topic?.partitions.first?.group)
        let started = broker.owner(of: id).partition(id)?.shareGroupIDs ?? []
        if !started.contains(where: { $0.text.hasSuffix(group.text) }) { opening.maxRecords = 1 }
        _ = try send(opening)
        broker.pass(milliseconds: 100)
    }

    @discardableResult
    func heartbeat(epoch: Int32, topics: [ByteSlice]? = nil) throws -> ShareGroupHeartbeatResponse {
        let request = ShareGroupHeartbeatRequest(
            groupID: group,
            memberID: member,
            memberEpoch: epoch,
            subscribedTopicNames: topics
        )
        return try client.ask(request, version: 1)
    }

    /// The session's next fetch.
    func request(
        maxRecords: Int32 = 100,
        isExact: Bool = true,
        wait: Int32 = 0
    ) -> ShareFetchRequest {
        defer { epoch += 1 }
        return ShareFetchRequest(
            groupID: group,
            memberID: member,
            shareSessionEpoch: epoch,
            maxWaitMs: wait,
            maxRecords: maxRecords,
            shareAcquireMode: isExact ? 1 : 0,
            topics: [.init(topicID: topicID, partitions: partitions.map { .init(index: $0) })]
        )
    }

    func send(_ request: ShareFetchRequest) throws -> ShareFetchResponse {
        try client.askWorkers(request, version: 2)
    }

    /// The acquired ranges, as `first-last#deliveryCount`.
    func fetch(_ maxRecords: Int32 = 100, isExact: Bool = true) throws -> [String] {
        let response = try send(request(maxRecords: maxRecords, isExact: isExact))
        try #require(response.errorCodes == [])
        return response.ranges
    }

    /// Like `fetch`, but waits for a partition in which the group has yet to start.
    func fetchSoon() throws -> [String] {
        try client.send(request(wait: 1_000), version: 2)
        broker.pass(milliseconds: 1_100)
        return (try client.answer(version: 2) as ShareFetchResponse?)?.ranges ?? []
    }

    /// Acknowledges records of partition 0.
    @discardableResult
    func acknowledge(
        _ offsets: ClosedRange<Int64>,
        _ kinds: ShareAcknowledgement.Kind...
    ) throws -> KafkaErrorCode {
        let batch = ShareAcknowledgeRequest.AcknowledgementBatch(
            firstOffset: offsets.lowerBound,
            lastOffset: offsets.upperBound,
            acknowledgeTypes: kinds.map(\.rawValue)
        )
        let partition = ShareAcknowledgeRequest.Partition(index: 0, acknowledgementBatches: [batch])
        let request = ShareAcknowledgeRequest(
            groupID: group,
            memberID: member,
            shareSessionEpoch: epoch,
            isRenewAck: kinds.contains(.renew),
            topics: [.init(topicID: topicID, partitions: [partition])]
        )
        epoch += 1
        let response: ShareAcknowledgeResponse = try client.ask(request, version: 2)
        return response.errorCodes.first ?? .none
    }
}

extension ShareFetchResponse {
    var ranges: [String] {
        topics.flatMap(\.partitions).flatMap(\.acquiredRecords).map {
            "\($0.firstOffset)-\($0.lastOffset)#\($0.deliveryCount)"
        }
    }
}

extension Client {
    @discardableResult
    func configure(group: String = "workers", _ settings: [String: String]) throws -> KafkaErrorCode
    {
        let resource = IncrementalAlterConfigsRequest.Resource(
            resourceType: 32,
            resourceName: group,
            configs: settings.map { .init(name: $0.key, configOperation: 0, value: $0.value) }
        )
        let response: IncrementalAlterConfigsResponse = try ask(
            IncrementalAlterConfigsRequest(resources: [resource]),
            version: 1
        )
        return try #require(response.resources.first).errorCode
    }

    /// The start offset and lag in a partition, or nil if the group does not consume it.
    func progress(
        of group: ByteSlice = "workers",
        in topic: ByteSlice = "jobs",
        partition: Int32 = 0
    ) throws -> [Int64]? {
        let request = DescribeShareGroupOffsetsRequest(
            groups: [.init(groupID: group, topics: [.init(name: topic, partitions: [partition])])]
        )
        let response: DescribeShareGroupOffsetsResponse = try ask(request, version: 1)
        let found = try #require(response.groups.first?.topics.first?.partitions.first)
        return found.startOffset < 0 ? nil : [found.startOffset, found.lag]
    }
}
