internal import MartletBytes
internal import MartletEnvironment
internal import MartletKafkaWire
internal import MartletModel
internal import MartletRecords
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

    /// Appends a record under a producer ID of its own, by which the partition recognizes a retry.
    public func produce(
        _ record: ProducedRecord,
        to topic: String
    ) async throws(KafkaClientError) -> (partition: Int32, offset: Int64) {
        let count = try await cluster.topics.describeWhenLed(topic).partitions.count
        guard count > 0 else { throw .invalidResponse("Metadata lacks the topic's partitions") }
        let (id, epoch) = try await cluster.persist { () async throws(KafkaClientError) in
            try await requestID()
        }
        let index =
            record.partition
            ?? Int32(record.key?.murmur2Partition(among: count) ?? Runtime.random(in: 0..<count))
        guard (0..<count).contains(Int(index)) else {
            throw .refused(
                .unknownTopicOrPartition,
                "topic '\(topic)' has no partition \(index), only 0 to \(count - 1)"
            )
        }
        var builder = BatchBuilder(
            producerID: ProducerID(id),
            producerEpoch: ProducerEpoch(epoch),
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
