public import MartletKafkaWire
public import MartletModel

/// Reads offsets and records from the partitions' leaders, and deletes records.
///
/// The methods for available partitions serve monitoring and browsing. They ask all leaders at once and omit
/// what is unavailable, instead of waiting for an election.
public struct KafkaPartitions: Sendable {
    public let cluster: any KafkaCluster

    private static let browsedPartitionBytes: Int32 = 256 << 10
    private static let browsedResponseBytes: Int32 = 1 << 20

    /// A small response can decompress to gigabytes, so the batches beyond this are left for the next fetch.
    private static let browsedRecordBytes = 4 << 20

    /// The offsets in these partitions, or in all; a time after the last record gives the end.
    public func offsets(
        of query: OffsetQuery,
        in topic: String,
        partitions: [Int32]? = nil
    ) async throws(KafkaClientError) -> [Int32: Int64] {
        try await cluster.persist { () async throws(KafkaClientError) in
            let described = try await cluster.topics.describeWhenLed(topic)
            let wanted = described.partitions.filter { partitions?.contains($0.index) ?? true }
            var found: [Int32: Int64] = [:]
            for leader in Set(wanted.map(\.leaderID)).sorted() {
                let led = wanted.filter { $0.leaderID == leader }.map(\.index)
                let response: ListOffsetsResponse = try await cluster.call(
                    request(query, in: [(ByteSlice(topic), led)]),
                    at: leader
                )
                for answer in response.topics.flatMap(\.partitions) {
                    try answer.errorCode.check(about: "partition \(answer.index) of '\(topic)'")
                    found[answer.index] = answer.offset
                }
            }
            let late = found.filter { $0.value < 0 }.keys.sorted()
            guard !late.isEmpty, case .time = query else { return found }
            let ends = try await offsets(of: .end, in: topic, partitions: late)
            return found.merging(ends) { $1 }
        }
    }

    /// Returns the offset of each available partition; it is -1 for a time after the last record.
    public func availableOffsets(
        of query: OffsetQuery,
        in topics: [MetadataResponse.Topic]
    ) async -> [TopicPartition: Int64] {
        var wanted: [Int32: [(name: ByteSlice, partitions: [Int32])]] = [:]
        for topic in topics {
            for (leader, led) in Dictionary(grouping: topic.partitions, by: \.leaderID) {
                wanted[leader, default: []].append((topic.name ?? .empty, led.map(\.index)))
            }
        }
        let requests = wanted.mapValues { request(query, in: $0) }
        let responses: [Int32: ListOffsetsResponse] = await cluster.callAvailable(requests)
        var offsets: [TopicPartition: Int64] = [:]
        for topic in responses.values.flatMap(\.topics) {
            for partition in topic.partitions where partition.errorCode == KafkaErrorCode.none {
                offsets[TopicPartition(topic.name.text, partition.index)] = partition.offset
            }
        }
        return offsets
    }

    private func request(
        _ query: OffsetQuery,
        in topics: [(name: ByteSlice, partitions: [Int32])]
    ) -> ListOffsetsRequest {
        ListOffsetsRequest(
            replicaID: -1,
            isolationLevel: query == .committedEnd ? 1 : 0,
            topics: topics.map { name, partitions in
                .init(
                    name: name,
                    partitions: partitions.map { .init(index: $0, timestamp: query.timestamp) }
                )
            },
            timeoutMs: cluster.timeoutMilliseconds
        )
    }

    /// Fetches once from each available partition that has a position, without waiting for records.
    ///
    /// No partition of a deleted topic is available, even if another topic has taken its name.
    ///
    /// - Throws: `KafkaClientError.refused` if the caller may not read the topic.
    public func fetchAvailable(
        from positions: [Int32: Int64],
        in topic: MetadataResponse.Topic,
        codecs: any BatchCodecs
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
                topics: [FetchRequest.Topic(name: name, topicID: topic.topicID, partitions: $0)]
            )
        }
        let responses: [Int32: FetchResponse] = await cluster.callAvailable(
            requests,
            versionLimit: requests.values.first?.versionLimit
        )
        var fetched: [Int32: FetchedPartition] = [:]
        var bytesLeft = Self.browsedRecordBytes
        for answer in responses.sorted(by: { $0.key < $1.key }).flatMap(\.value.topics).flatMap(
            \.partitions
        ) {
            guard let position = positions[answer.index], !answer.errorCode.isRetriable,
                answer.errorCode != .offsetOutOfRange
            else { continue }
            try answer.errorCode.check(about: "records of '\(name.text)'")
            let read = try FetchedRecords(
                answer,
                from: position,
                codecs: codecs,
                bytesMax: bytesLeft
            )
            bytesLeft -= read.byteCount
            fetched[answer.index] = FetchedPartition(
                records: read.records,
                nextOffset: read.nextOffset
            )
        }
        return fetched
    }

    /// Fetches at least one whole batch from the partition's leader; the log must extend past `position`.
    ///
    /// With a `topicID`, a topic that has been created again counts as deleted.
    ///
    /// - Returns: Nil if `position` is outside the log.
    public func fetchBatches(
        of partition: TopicPartition,
        topicID: KafkaUUID = .zero,
        from position: Int64,
        committedOnly: Bool,
        bytesMax: Int32
    ) async throws(KafkaClientError) -> FetchResponse.Partition? {
        try await atLeader(of: partition) { (leader) async throws(KafkaClientError) in
            let answer = try await fetchOnce(
                partition,
                topicID: topicID,
                from: position,
                at: leader,
                committedOnly: committedOnly,
                bytesMax: bytesMax,
                waitMilliseconds: 500
            )
            guard answer.errorCode != .offsetOutOfRange else { return nil }
            guard answer.errorCode != .unknownTopicID else {
                throw .refused(.unknownTopicOrPartition, "\(partition.subject) was deleted")
            }
            guard answer.errorCode == KafkaErrorCode.none else {
                throw answer.errorCode.fetchError(of: "offset \(position) of \(partition.subject)")
            }
            guard answer.records?.joined.isEmpty == false else { throw .timedOut }
            return answer
        }
    }

    /// Fetches committed batches once from the partition's leader, without waiting for new ones.
    ///
    /// - Throws: `refused(.offsetOutOfRange, _)` if `position` is outside the log.
    public func committedBatches(
        of partition: TopicPartition,
        from position: Int64,
        before end: Int64 = .max,
        bytesMax: Int32 = 8 << 20,
        codecs: any BatchCodecs
    ) async throws(KafkaClientError) -> CommittedBatches {
        let answer = try await atLeader(of: partition) { (leader) async throws(KafkaClientError) in
            let answer = try await fetchOnce(
                partition,
                from: position,
                at: leader,
                committedOnly: true,
                bytesMax: bytesMax
            )
            try answer.errorCode.check(about: partition.subject)
            return answer
        }
        return try CommittedBatches(answer, from: position, before: end, codecs: codecs)
    }

    /// The offset after the batches that one fetch at `offset` returns.
    ///
    /// - Returns: Nil for a storage error, and `Int64.max` at the end of the log.
    public func endOfBatches(
        in partition: TopicPartition,
        at offset: Int64
    ) async throws(KafkaClientError) -> Int64? {
        try await atLeader(of: partition) { (leader) async throws(KafkaClientError) -> Int64? in
            let answer = try await fetchOnce(
                partition,
                from: offset,
                at: leader,
                committedOnly: false,
                bytesMax: 1 << 20
            )
            guard answer.errorCode != .kafkaStorageError else {
                // A former leader may go on answering, as a follower.
                cluster.leaders.forget(partition)
                return nil
            }
            try answer.errorCode.check(about: partition.subject)
            guard offset < answer.highWatermark else { return .max }
            let end = try FetchedBatches(answer, from: offset).nextOffset
            guard end > offset else { throw .timedOut }
            return end
        }
    }

    /// Has a partition's leader delete the records before `offset`, and returns the new start.
    public func deleteRecords(
        in partition: TopicPartition,
        before offset: Int64,
        at leader: Int32
    ) async throws(KafkaClientError) -> Int64 {
        let topic = DeleteRecordsRequest.Topic(
            name: ByteSlice(partition.topic),
            partitions: [.init(index: partition.index, offset: offset)]
        )
        let response: DeleteRecordsResponse = try await cluster.call(
            DeleteRecordsRequest(topics: [topic], timeoutMs: cluster.timeoutMilliseconds),
            at: leader
        )
        guard let answer = response.topics.first?.partitions.first else {
            throw .invalidResponse("DeleteRecords lacks the requested partition")
        }
        try answer.errorCode.check(about: "records of \(partition.topic)-\(partition.index)")
        return answer.lowWatermark
    }

    /// Runs `body` with the partition's leader, and again after transient errors.
    public func atLeader<Value: Sendable>(
        of partition: TopicPartition,
        _ body: (Int32) async throws(KafkaClientError) -> Value
    ) async throws(KafkaClientError) -> Value {
        try await cluster.persist { () async throws(KafkaClientError) in
            do throws(KafkaClientError) {
                return try await body(try await cluster.leaders.leader(of: partition, in: cluster))
            } catch {
                cluster.leaders.forget(partition)
                throw error
            }
        }
    }

    /// Sends one fetch for one partition; the caller checks the partition's error code.
    private func fetchOnce(
        _ partition: TopicPartition,
        topicID: KafkaUUID = .zero,
        from position: Int64,
        at broker: Int32,
        committedOnly: Bool,
        bytesMax: Int32,
        waitMilliseconds: Int32 = 0
    ) async throws(KafkaClientError) -> FetchResponse.Partition {
        let wanted = FetchRequest.Partition(
            index: partition.index,
            fetchOffset: position,
            partitionMaxBytes: bytesMax
        )
        let name = ByteSlice(partition.topic)
        let request = FetchRequest(
            maxWaitMs: waitMilliseconds,
            minBytes: 1,
            maxBytes: bytesMax,
            isolationLevel: committedOnly ? 1 : 0,
            topics: [FetchRequest.Topic(name: name, topicID: topicID, partitions: [wanted])]
        )
        let response: FetchResponse = try await cluster.call(
            request,
            at: broker,
            versionLimit: request.versionLimit
        )
        try response.errorCode.check(about: partition.subject)
        guard let answer = response.topics.first?.partitions.first else {
            throw .invalidResponse("Fetch lacks the requested partition")
        }
        return answer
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
