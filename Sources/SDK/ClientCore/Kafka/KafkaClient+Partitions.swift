public import MartletKafkaWire
public import MartletRecords
internal import MartletBytes

/// One partition of a topic.
public struct TopicPartition: Sendable, Hashable {
    public var topic: String
    public var index: Int32

    public init(_ topic: String, _ index: Int32) {
        self.topic = topic
        self.index = index
    }
}

/// The committed records that one fetch returned for a partition.
public struct FetchedPartition: Sendable {
    public var records: [Record]

    /// Where the next fetch begins; it equals the requested offset if the response had no room.
    public var nextOffset: Int64

    public init(records: [Record], nextOffset: Int64) {
        self.records = records
        self.nextOffset = nextOffset
    }
}

// Reads for monitoring and browsing. They ask all leaders at once and omit the partitions that are
// unavailable, instead of waiting for an election.
extension KafkaClient {
    private static let browsedPartitionBytes: Int32 = 256 << 10
    private static let browsedResponseBytes: Int32 = 1 << 20

    /// Returns the offset of each available partition; it is -1 for a time after the last record.
    public nonisolated func availableOffsets(
        of query: OffsetQuery,
        in topics: [MetadataResponse.Topic]
    ) async -> [TopicPartition: Int64] {
        var wanted: [Int32: [ListOffsetsRequest.Topic]] = [:]
        for topic in topics {
            for (leader, led) in Dictionary(grouping: topic.partitions, by: \.leaderID) {
                let partitions = led.map {
                    ListOffsetsRequest.Partition(index: $0.index, timestamp: query.timestamp)
                }
                wanted[leader, default: []].append(
                    ListOffsetsRequest.Topic(name: topic.name ?? .empty, partitions: partitions)
                )
            }
        }
        let requests = wanted.mapValues {
            ListOffsetsRequest(
                replicaID: -1,
                isolationLevel: query == .committedEnd ? 1 : 0,
                topics: $0,
                timeoutMs: timeoutMilliseconds
            )
        }
        let responses: [Int32: ListOffsetsResponse] = await callAvailable(requests)
        var offsets: [TopicPartition: Int64] = [:]
        for topic in responses.values.flatMap(\.topics) {
            for partition in topic.partitions where partition.errorCode == KafkaErrorCode.none {
                offsets[TopicPartition(topic.name.text, partition.index)] = partition.offset
            }
        }
        return offsets
    }

    /// Fetches once from each available partition that has a position, without waiting for records.
    ///
    /// - Throws: `KafkaClientError.refused` if the caller may not read the topic.
    public nonisolated func fetchAvailable(
        from positions: [Int32: Int64],
        in topic: MetadataResponse.Topic
    ) async throws(KafkaClientError) -> [Int32: FetchedPartition] {
        var wanted: [Int32: [FetchRequest.Partition]] = [:]
        for partition in topic.partitions {
            guard let position = positions[partition.index] else { continue }
            wanted[partition.leaderID, default: []].append(
                FetchRequest.Partition(
                    index: partition.index,
                    fetchOffset: position,
                    partitionMaxBytes: Self.browsedPartitionBytes
                )
            )
        }
        let name = topic.name ?? .empty
        let requests = wanted.mapValues {
            FetchRequest(
                maxWaitMs: 0,
                minBytes: 1,
                maxBytes: Self.browsedResponseBytes,
                isolationLevel: 1,
                topics: [FetchRequest.Topic(name: name, partitions: $0)]
            )
        }
        let responses: [Int32: FetchResponse] = await callAvailable(requests)
        var fetched: [Int32: FetchedPartition] = [:]
        for answer in responses.values.flatMap(\.topics).flatMap(\.partitions) {
            guard let position = positions[answer.index], !answer.errorCode.isRetriable,
                answer.errorCode != .offsetOutOfRange
            else { continue }
            try answer.errorCode.check(about: "records of '\(name.text)'")
            let read = try FetchedRecords(answer, from: position)
            fetched[answer.index] = FetchedPartition(
                records: read.records,
                nextOffset: read.nextOffset
            )
        }
        return fetched
    }

    /// Sends each broker its request at once, and omits the brokers that do not answer.
    nonisolated func callAvailable<Request: KafkaMessage, Response: KafkaMessage>(
        _ requests: [Int32: Request]
    ) async -> [Int32: Response] {
        await withTaskGroup(of: (Int32, Response?).self) { group in
            for (broker, request) in requests where broker >= 0 {
                group.addTask { (broker, try? await self.call(request, at: broker)) }
            }
            var responses: [Int32: Response] = [:]
            for await (broker, response) in group { responses[broker] = response }
            return responses
        }
    }
}
