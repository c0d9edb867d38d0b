public import MartletKafkaWire
public import MartletRecords
internal import MartletBytes
internal import MartletModel
internal import NIOCore

/// Writes records to a topic, each once, and those of a key in their order.
///
/// Records gather in batches, which leave as they are full or with `flush`. One task at a time uses a
/// producer; answers are looked at when it is called.
public final class KafkaProducer {
    /// What a partition has taken.
    public struct Tally: Sendable, Equatable {
        public fileprivate(set) var records = 0
        public fileprivate(set) var firstOffset: Int64 = -1
        public fileprivate(set) var lastOffset: Int64 = -1
    }

    /// Records that never will be taken, and why the first of them were not.
    public struct Refusal: Sendable, Equatable {
        public fileprivate(set) var records = 0
        public fileprivate(set) var code: KafkaErrorCode
        public fileprivate(set) var reason: String
    }

    private struct Part: Sendable {
        let partition: Int
        let number: Int
        let records: ByteSlice
    }

    private struct Reply: Sendable {
        let parts: [Part]
        let version: Int16
        let answer: KafkaSession.Answer
    }

    /// Below the 1,048,588 bytes that topics take if nobody says otherwise.
    private static let batchBytesWanted = 1_000_000

    /// Records of one request, whatever the number of partitions.
    private static let requestBytesWanted = 8 << 20

    /// Records that are not acknowledged before `send` waits.
    private static let heldBytesMax = 32 << 20

    /// How long nothing may be acknowledged before it is given up.
    private static let patience = TimeAmount.seconds(30)

    private let client: KafkaClient
    private let topic: String
    private var leaders: [Int32]
    private var outboxes: [PartitionOutbox]
    private var connections: [Int32: BrokerConnection] = [:]
    private var keylessPartition: Int

    private let replies: AsyncStream<Reply>.Continuation
    private var incoming: AsyncStream<Reply>.Iterator
    private var underWay = 0
    private var lastProgress = NIODeadline.now()

    /// By partition.
    public private(set) var tallies: [Int32: Tally] = [:]
    public private(set) var refusal: Refusal?

    public init(
        _ client: KafkaClient,
        topic: String,
        codec: CompressionCodec = .none
    ) async throws(KafkaClientError) {
        let described = try await client.ledTopic(topic)
        let identity = try await client.producerIdentity()
        self.client = client
        self.topic = topic
        leaders = described.partitions.map(\.leaderID)
        let outbox = PartitionOutbox(
            identity.id,
            identity.epoch,
            codec: codec,
            batchBytesWanted: Self.batchBytesWanted
        )
        outboxes = [PartitionOutbox](repeating: outbox, count: leaders.count)
        // Many producers of a few records each must not all choose the same one.
        keylessPartition = Int.random(in: 0..<max(1, leaders.count))
        let (stream, replies) = AsyncStream.makeStream(of: Reply.self)
        self.replies = replies
        incoming = stream.makeAsyncIterator()
    }

    /// Puts a record among those that are to be written; waits if too many are.
    public func send(_ record: ProducedRecord) async throws(KafkaClientError) {
        let partition = try partition(of: record)
        let beginsBatch = outboxes[partition].isAtBatchEnd
        if underWay == 0 { lastProgress = .now() }
        outboxes[partition].add(record)
        guard beginsBatch else { return }
        await dispatch(emptying: false)
        while outboxes.reduce(0, { $0 + $1.byteCount }) > Self.heldBytesMax {
            await dispatch(emptying: true)
            try await settleNext()
        }
    }

    /// Waits until every record has been taken or refused.
    public func flush() async throws(KafkaClientError) {
        if underWay == 0 { lastProgress = .now() }
        while !outboxes.allSatisfy(\.isEmpty) {
            await dispatch(emptying: true)
            try await settleNext()
        }
        keylessPartition = (keylessPartition + 1) % outboxes.count
    }

    public func close() async {
        for connection in connections.values { await connection.close() }
        connections = [:]
    }

    private func partition(of record: ProducedRecord) throws(KafkaClientError) -> Int {
        if let partition = record.partition {
            guard outboxes.indices.contains(Int(partition)) else {
                throw .refused(
                    .unknownTopicOrPartition,
                    "topic '\(topic)' has no partition \(partition), only 0 to \(outboxes.count - 1)"
                )
            }
            return Int(partition)
        }
        if let key = record.key { return KeyPartition.of(key, among: outboxes.count) }
        // Full batches to one partition after the other cost less than a few records to each.
        if outboxes[keylessPartition].isAtBatchEnd, !outboxes[keylessPartition].isEmpty {
            keylessPartition = (keylessPartition + 1) % outboxes.count
        }
        return keylessPartition
    }
}

// Requests out, one after the other to each leader without waiting for answers.
extension KafkaProducer {
    private func dispatch(emptying: Bool) async {
        while true {
            var parts: [Int32: [Part]] = [:]
            var bytes: [Int32: Int] = [:]
            for partition in outboxes.indices {
                let leader = leaders[partition]
                guard bytes[leader, default: 0] < Self.requestBytesWanted,
                    let batch = outboxes[partition].next(emptying: emptying)
                else { continue }
                parts[leader, default: []].append(
                    Part(partition: partition, number: batch.number, records: batch.records)
                )
                bytes[leader, default: 0] += batch.records.count
            }
            guard !parts.isEmpty else { return }
            for (leader, parts) in parts { await post(parts, to: leader) }
        }
    }

    private func post(_ parts: [Part], to leader: Int32) async {
        underWay += 1
        let replies = replies
        do throws(KafkaClientError) {
            let connection = try await connection(to: leader)
            let version = try connection.version(of: .produce)
            let partitions = parts.map {
                ProduceRequest.Partition(
                    index: Int32($0.partition),
                    records: RecordsPayload($0.records)
                )
            }
            let request = ProduceRequest(
                acks: -1,
                timeoutMs: client.timeoutMilliseconds,
                topics: [ProduceRequest.Topic(name: ByteSlice(topic), partitions: partitions)]
            )
            connection.send(request, version, heldFor: request.timeoutMs) { answer in
                replies.yield(Reply(parts: parts, version: version, answer: answer))
            }
        } catch {
            replies.yield(Reply(parts: parts, version: 0, answer: .failure(error)))
        }
    }

    private func connection(
        to leader: Int32
    ) async throws(KafkaClientError) -> BrokerConnection {
        let opened = try await client.reopen(connections[leader], toNode: leader)
        connections[leader] = opened
        return opened
    }
}

// Answers in.
extension KafkaProducer {
    private func settleNext() async throws(KafkaClientError) {
        guard underWay > 0, let reply = await incoming.next(isolation: #isolation) else { return }
        underWay -= 1
        var hasFailed = false
        do throws(KafkaClientError) {
            let response: ProduceResponse = try BrokerConnection.response(
                in: reply.answer.get(),
                reply.version
            )
            let answers = response.topics.flatMap(\.partitions)
            for part in reply.parts {
                let answer = answers.first { $0.index == Int32(part.partition) }
                hasFailed = !settle(part, answer) || hasFailed
            }
        } catch {
            guard error.isRetriable else { throw error }
            for part in reply.parts { outboxes[part.partition].settle(part.number, .again) }
            hasFailed = true
        }
        if hasFailed { try await lookForLeaders() }
    }

    /// False if it failed for a reason that should pass.
    private func settle(_ part: Part, _ answer: ProduceResponse.Partition?) -> Bool {
        let code = answer?.errorCode ?? .unknownServerError
        switch code {
        case .none, .duplicateSequenceNumber:
            let offset = code == .none ? answer?.baseOffset ?? -1 : -1
            count(part, offset)
            return true
        case .outOfOrderSequenceNumber, .unknownProducerID:
            guard outboxes[part.partition].isBehindOthers(part.number) else { break }
            outboxes[part.partition].settle(part.number, .again)
            return true
        default:
            guard code.isRetriable else { break }
            outboxes[part.partition].settle(part.number, .again)
            return false
        }
        let records = outboxes[part.partition].settle(part.number, .refused) ?? 0
        let reason = answer?.errorMessage ?? "partition \(part.partition) of '\(topic)': \(code)"
        refusal = refusal ?? Refusal(code: code, reason: reason)
        refusal?.records += records
        return true
    }

    private func count(_ part: Part, _ offset: Int64) {
        lastProgress = .now()
        guard let records = outboxes[part.partition].settle(part.number, .taken(offset: offset))
        else { return }
        var tally = tallies[Int32(part.partition)] ?? Tally()
        tally.records += records
        if offset >= 0 {
            if tally.firstOffset < 0 { tally.firstOffset = offset }
            tally.lastOffset = offset + Int64(records) - 1
        }
        tallies[Int32(part.partition)] = tally
    }

    /// After a failure: a moment later the topic may have other leaders.
    private func lookForLeaders() async throws(KafkaClientError) {
        guard NIODeadline.now() - lastProgress < Self.patience, await Pause.beforeNextTry() else {
            throw .timedOut
        }
        do throws(KafkaClientError) {
            let partitions = try await client.topic(topic).partitions
            for partition in partitions where outboxes.indices.contains(Int(partition.index)) {
                leaders[Int(partition.index)] = partition.leaderID
            }
        } catch {
            guard error.isRetriable else { throw error }
        }
    }
}

extension KafkaClient {
    /// A number under which the cluster keeps the order of a producer's batches.
    fileprivate func producerIdentity() async throws(KafkaClientError) -> (
        id: ProducerID, epoch: ProducerEpoch
    ) {
        try await persist { () async throws(KafkaClientError) in
            let response: InitProducerIDResponse = try await call(
                InitProducerIDRequest(
                    transactionalID: nil,
                    transactionTimeoutMs: timeoutMilliseconds
                )
            )
            // Write on any topic is enough for an ID, so that is the permission to ask for.
            guard response.errorCode != .clusterAuthorizationFailed else {
                throw .refused(.topicAuthorizationFailed, "not authorized to write to any topic")
            }
            try response.errorCode.check(about: "producer ID")
            return (ProducerID(response.producerID), ProducerEpoch(response.producerEpoch))
        }
    }
}
