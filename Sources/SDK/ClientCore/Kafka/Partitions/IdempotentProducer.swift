internal import MartletKafkaWire
internal import MartletModel
internal import MartletResilience

/// Writes single records exactly once, for callers that need no batching.
public struct IdempotentProducer: Sendable {
    /// It outlasts a request to a frozen leader and the election that follows.
    private static let deliveryTimeout = Duration.seconds(30)

    private let cluster: any KafkaCluster

    public init(_ cluster: any KafkaCluster) { self.cluster = cluster }

    /// Asks once for a new producer ID.
    public func requestID() async throws(KafkaClientError) -> (id: Int64, epoch: Int16) {
        let response: InitProducerIDResponse = try await cluster.call(
            InitProducerIDRequest(
                transactionalID: nil,
                transactionTimeoutMs: cluster.timeoutMilliseconds
            )
        )
        // Write on any topic is enough for an ID, so that is the permission to ask for.
        guard response.errorCode != .clusterAuthorizationFailed else {
            throw .refused(.topicAuthorizationFailed, "not authorized to write to any topic")
        }
        try response.errorCode.check(about: "producer ID")
        return (response.producerID, response.producerEpoch)
    }

    /// A producer ID, and the partition count by which its records are placed.
    public struct Series: Sendable {
        public let id: Int64
        public let partitionCount: Int

        public init(id: Int64, partitionCount: Int) {
            self.id = id
            self.partitionCount = partitionCount
        }
    }

    public func beginSeries(in topic: String) async throws(KafkaClientError) -> Series {
        let count = try await cluster.topics.describeWhenLed(topic).partitions.count
        guard count > 0 else { throw .invalidResponse("Metadata lacks the topic's partitions") }
        let (id, _) = try await cluster.persist { () async throws(KafkaClientError) in
            try await requestID()
        }
        return Series(id: id, partitionCount: count)
    }

    /// Appends the record at `position` of a series; a repeated call returns the first one's result.
    ///
    /// The position is the batch's producer epoch, so the caller needs no sequence for each partition,
    /// and a partition rejects a delayed request once it has a later record (KIP-360).
    public func produce(
        _ record: ProducedRecord,
        to topic: String,
        at position: Int16,
        of series: Series
    ) async throws(KafkaClientError) -> (partition: Int32, offset: Int64) {
        let count = series.partitionCount
        let spread = Int((series.id.magnitude + UInt64(position.magnitude)) % UInt64(count))
        let index = record.partition ?? Int32(record.key?.murmur2Partition(among: count) ?? spread)
        guard (0..<count).contains(Int(index)) else {
            throw .refused(
                .unknownTopicOrPartition,
                "topic '\(topic)' has no partition \(index), only 0 to \(count - 1)"
            )
        }
        var builder = BatchBuilder(
            producerID: ProducerID(series.id),
            producerEpoch: ProducerEpoch(position),
            baseSequence: 0
        )
        builder.add(
            key: record.key,
            value: record.value,
            timestamp: record.timestamp,
            headers: record.headers
        )
        let appended = try await append(builder.batch, to: TopicPartition(topic, index))
        return (index, appended)
    }

    private func append(
        _ batch: ByteSlice,
        to partition: TopicPartition
    ) async throws(KafkaClientError) -> Int64 {
        let request = ProduceRequest(batch, for: partition, timeoutMs: cluster.timeoutMilliseconds)
        return try await Retry.run(
            for: Self.deliveryTimeout,
            backoff: KafkaRetries.backoff,
            while: { $0.isRetriable }
        ) { () async throws(KafkaClientError) in
            try await cluster.partitions.atLeader(of: partition) {
                (leader) async throws(KafkaClientError) in
                let response: ProduceResponse = try await cluster.call(request, at: leader)
                let answer = try response.onlyPartition()
                try answer.errorCode.check(answer.errorMessage, about: partition.subject)
                return answer.baseOffset
            }
        }
    }
}

extension ProduceRequest {
    /// A request for one partition, with `acks=all`.
    init(_ batch: ByteSlice, for partition: TopicPartition, timeoutMs: Int32) {
        let topic = Topic(
            name: ByteSlice(partition.topic),
            partitions: [Partition(index: partition.index, records: RecordsPayload(batch))]
        )
        self.init(acks: -1, timeoutMs: timeoutMs, topics: [topic])
    }
}

extension ProduceResponse {
    func onlyPartition() throws(KafkaClientError) -> Partition {
        guard let answer = topics.first?.partitions.first else {
            throw .invalidResponse("Produce lacks the requested partition")
        }
        return answer
    }
}
