internal import MartletBytes
internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel

/// The transactions of one partition's mirror, in the protocol versions that Kafka has had since 2.5.
///
/// It does not recover from errors: the next producer for the partition aborts what this one left open.
struct TransactionalProducer {
    /// Later versions belong to KIP-890, which changes the epoch with every transaction.
    private static let versionMax: Int16 = 3
    private static let produceVersionMax: Int16 = 11
    private static let timeoutMilliseconds: Int32 = 60_000

    let id: ProducerID
    let epoch: ProducerEpoch

    /// The base sequence of the next batch.
    private(set) var sequence: Int32 = 0

    private let client: KafkaClient
    private let partition: TopicPartition
    private let name: ByteSlice
    private let coordinator: Int32
    private var leader: Int32?
    private var groupCoordinator: Int32?

    /// Fences the partition's previous producer.
    init(_ client: KafkaClient, _ partition: TopicPartition) async throws {
        let name = "martlet-mirror-\(partition.topic)-\(partition.index)"
        let request = InitProducerIDRequest(
            transactionalID: ByteSlice(name),
            transactionTimeoutMs: Self.timeoutMilliseconds
        )
        let (node, response) = try await retrying {
            () async throws -> (Int32, InitProducerIDResponse) in
            let node = try await client.findCoordinator(name, isTransaction: true)
            let response: InitProducerIDResponse = try await client.call(
                request,
                at: node,
                versionMax: Self.versionMax
            )
            try response.errorCode.require("transactional ID '\(name)'")
            return (node, response)
        }
        self.client = client
        self.partition = partition
        self.name = ByteSlice(name)
        coordinator = node
        id = ProducerID(response.producerID)
        epoch = ProducerEpoch(response.producerEpoch)
    }

    /// The position and checkpoint of the last committed transaction for this incarnation of the topic.
    func checkpoint(of topic: TopicDescription) async throws -> (Int64, PartitionCheckpoint)? {
        let offsets = try await client.groupOffsets(PartitionCheckpoint.group, in: partition)
        guard let stored = offsets[partition] else { return nil }
        let checkpoint = try PartitionCheckpoint.decode(stored)
        return checkpoint.target == topic.identity ? (stored.offset, checkpoint) : nil
    }

    /// Adds batches, which continue at `sequence`, to the transaction, and returns their base offsets.
    mutating func produce(_ batches: [(bytes: ByteSlice, count: Int)]) async throws -> [Int64] {
        guard !batches.isEmpty else { return [] }
        let topic = ByteSlice(partition.topic)
        let addition = AddPartitionsToTxnRequest(
            transactionalID: name,
            producerID: id.number,
            producerEpoch: epoch.number,
            topics: [AddPartitionsToTxnRequest.Topic(name: topic, partitions: [partition.index])]
        )
        try await send(addition, to: coordinator) { (response: AddPartitionsToTxnResponse) in
            response.topics.first?.partitions.first?.errorCode
        }
        let requests = batches.map { batch in
            let records = ProduceRequest.Partition(
                index: partition.index,
                records: RecordsPayload(batch.bytes)
            )
            return ProduceRequest(
                transactionalID: name,
                acks: -1,
                timeoutMs: Self.timeoutMilliseconds,
                topics: [ProduceRequest.Topic(name: topic, partitions: [records])]
            )
        }
        if leader == nil {
            let index = partition.index
            leader = try await client.topic(partition.topic).partitions.first { $0.index == index }?
                .leaderID
        }
        // A broker takes any sequence from a producer that it does not know, so the first must not be overtaken.
        let alone = sequence == 0 ? 1 : 0
        let bases =
            try await send(Array(requests.prefix(alone))) + send(Array(requests.dropFirst(alone)))
        for batch in batches { sequence = (sequence &+ Int32(batch.count)) & .max }
        return bases
    }

    private func send(_ requests: [ProduceRequest]) async throws -> [Int64] {
        let responses: [ProduceResponse] = try await client.pipeline(
            requests,
            at: leader ?? -1,
            versionMax: Self.produceVersionMax
        )
        return try responses.map { response in
            let answer = response.topics.first?.partitions.first
            try (answer?.errorCode ?? .unknownServerError).require(
                "the target",
                answer?.errorMessage
            )
            guard let base = answer?.baseOffset, base.isPosition else {
                throw KafkaClientError.invalidResponse("Produce lacks the base offset")
            }
            return base
        }
    }

    /// Commits the transaction, or one without records, together with the checkpoint.
    mutating func commit(_ checkpoint: PartitionCheckpoint, at position: Int64) async throws {
        let group = ByteSlice(PartitionCheckpoint.group)
        let addition = AddOffsetsToTxnRequest(
            transactionalID: name,
            producerID: id.number,
            producerEpoch: epoch.number,
            groupID: group
        )
        try await send(addition, to: coordinator) { (response: AddOffsetsToTxnResponse) in
            response.errorCode
        }
        let offset = TxnOffsetCommitRequest.Partition(
            index: partition.index,
            committedOffset: position,
            committedMetadata: try checkpoint.encoded
        )
        let offsets = TxnOffsetCommitRequest(
            transactionalID: name,
            groupID: group,
            producerID: id.number,
            producerEpoch: epoch.number,
            topics: [
                TxnOffsetCommitRequest.Topic(name: ByteSlice(partition.topic), partitions: [offset])
            ]
        )
        if groupCoordinator == nil {
            groupCoordinator = try await client.findCoordinator(PartitionCheckpoint.group)
        }
        try await send(offsets, to: groupCoordinator ?? -1) { (response: TxnOffsetCommitResponse) in
            response.topics.first?.partitions.first?.errorCode
        }
        let end = EndTxnRequest(
            transactionalID: name,
            producerID: id.number,
            producerEpoch: epoch.number,
            committed: true
        )
        try await send(end, to: coordinator) { (response: EndTxnResponse) in response.errorCode }
    }

    /// Sends a request again while the previous transaction's markers are being written.
    private func send<Request: KafkaMessage, Response: KafkaMessage>(
        _ request: Request,
        to node: Int32,
        _ errorCode: (Response) -> KafkaErrorCode?
    ) async throws {
        let code = try await retrying { () async throws -> KafkaErrorCode in
            let response: Response = try await client.call(
                request,
                at: node,
                versionMax: Self.versionMax
            )
            let code = errorCode(response) ?? .unknownServerError
            if code == .concurrentTransactions { try code.require(Request.api.name) }
            return code
        }
        try code.require(Request.api.name)
    }
}
