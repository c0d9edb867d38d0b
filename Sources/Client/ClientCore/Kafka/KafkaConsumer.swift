public import MartletRecords
internal import MartletBytes
internal import MartletKafkaWire
internal import NIOCore

/// Reads the records of a topic, of each partition in their order.
///
/// One task at a time uses a consumer, and calls `next` at least every few seconds if it is in a group.
public final class KafkaConsumer {
    /// Records of one partition.
    public struct Batch: Sendable {
        public let partition: Int32
        public let records: [Record]
    }

    private struct Reply: Sendable {
        let leader: Int32
        let assignment: Int
        let version: Int16
        let answer: KafkaSession.Answer
    }

    /// How long a node holds back an answer without records.
    private static let waitMilliseconds: Int32 = 500
    private static let partitionBytesMax: Int32 = 1 << 20
    private static let answerBytesMax: Int32 = 16 << 20

    private let client: KafkaClient
    private let topic: String
    private let readsUncommitted: Bool
    private let membership: GroupMembership?

    /// Where partitions are begun; in a group those of which it has committed nothing.
    private let starts: [Int32: Int64]

    private var leaders: [Int32: Int32] = [:]
    private var connections: [Int32: BrokerConnection] = [:]
    private var asked: Set<Int32> = []

    /// Raised as partitions change: answers to what was asked before are not looked at.
    private var assignment = 0
    private let replies: AsyncStream<Reply>.Continuation
    private var incoming: AsyncStream<Reply>.Iterator

    /// Behind the last record that `next` returned, by partition; those that are read.
    public private(set) var positions: [Int32: Int64] = [:]
    private var committed: [Int32: Int64] = [:]

    /// Reads the partitions that have a start, or, as a member of `group`, those that it is given.
    public init(
        _ client: KafkaClient,
        topic: String,
        group: String? = nil,
        starts: [Int32: Int64],
        readsUncommitted: Bool = false
    ) {
        self.client = client
        self.topic = topic
        self.starts = starts
        self.readsUncommitted = readsUncommitted
        membership = group.map { GroupMembership(client, group: $0, topic: topic) }
        let (stream, replies) = AsyncStream.makeStream(of: Reply.self)
        self.replies = replies
        incoming = stream.makeAsyncIterator()
    }

    /// Enters the group, if there is one; call it before `next`.
    public func begin() async throws(KafkaClientError) {
        guard let membership else { return try await assign(starts) }
        let partitions = try await membership.join()
        let committed = try await client.committedOffsets(
            of: membership.name,
            awaitingTransactions: true
        )
        var positions: [Int32: Int64] = [:]
        // One that was added meanwhile is read from its beginning.
        for partition in partitions { positions[partition] = starts[partition] ?? 0 }
        for offset in committed where offset.topic == topic {
            if positions[offset.partition] != nil { positions[offset.partition] = offset.offset }
        }
        try await assign(positions)
    }

    private func assign(_ positions: [Int32: Int64]) async throws(KafkaClientError) {
        assignment += 1
        asked = []
        self.positions = positions
        committed = positions
        try await findLeaders()
    }

    /// Records that have come since; none after half a second without any.
    public func next() async throws(KafkaClientError) -> [Batch] {
        if let membership, try await !membership.isCurrent() { try await begin() }
        guard !positions.isEmpty else {
            _ = await Pause.beforeNextTry()
            return []
        }
        do throws(KafkaClientError) {
            for leader in Set(positions.keys.compactMap { leaders[$0] }).sorted()
            where !asked.contains(leader) { try await ask(leader) }
            guard let reply = await incoming.next(isolation: #isolation),
                reply.assignment == assignment
            else { return [] }
            asked.remove(reply.leader)
            return try await read(
                BrokerConnection.response(in: reply.answer.get(), reply.version)
            )
        } catch {
            guard error.isRetriable, await Pause.beforeNextTry() else { throw error }
            try await findLeaders()
            return []
        }
    }

    /// Has the group go on behind what `next` returned, or, where they are given, from these offsets.
    public func commit(
        except unread: [Int32: Int64] = [:]
    ) async throws(KafkaClientError) {
        guard let membership else { return }
        let done = positions.merging(unread) { min($0, $1) }.filter { positions[$0.key] != nil }
        guard !done.isEmpty, done != committed else { return }
        try await membership.commit(done)
        committed = done
    }

    public func close() async {
        await membership?.leave()
        for connection in connections.values { await connection.close() }
        connections = [:]
    }
}

extension KafkaConsumer {
    private func findLeaders() async throws(KafkaClientError) {
        leaders = [:]
        for partition in try await client.ledTopic(topic).partitions {
            leaders[partition.index] = partition.leaderID
        }
    }

    private func ask(_ leader: Int32) async throws(KafkaClientError) {
        let connection = try await connection(to: leader)
        let version = try connection.version(of: .fetch)
        let partitions = positions.sorted { $0.key < $1.key }
            .filter { leaders[$0.key] == leader }
            .map {
                FetchRequest.Partition(
                    index: $0.key,
                    fetchOffset: $0.value,
                    partitionMaxBytes: Self.partitionBytesMax
                )
            }
        let request = FetchRequest(
            maxWaitMs: Self.waitMilliseconds,
            minBytes: 1,
            maxBytes: Self.answerBytesMax,
            isolationLevel: readsUncommitted ? 0 : 1,
            topics: [FetchRequest.Topic(name: ByteSlice(topic), partitions: partitions)]
        )
        let (replies, assignment) = (replies, assignment)
        connection.send(request, version, heldFor: Self.waitMilliseconds) { answer in
            replies.yield(
                Reply(leader: leader, assignment: assignment, version: version, answer: answer)
            )
        }
        asked.insert(leader)
    }

    private func connection(
        to leader: Int32
    ) async throws(KafkaClientError) -> BrokerConnection {
        let opened = try await client.reopen(connections[leader], toNode: leader)
        connections[leader] = opened
        return opened
    }

    private func read(_ response: FetchResponse) async throws(KafkaClientError) -> [Batch] {
        try response.errorCode.check(about: "records of '\(topic)'")
        var batches: [Batch] = []
        var failure: KafkaClientError?
        for answer in response.topics.flatMap(\.partitions) {
            guard let position = positions[answer.index] else { continue }
            do throws(KafkaClientError) {
                try answer.errorCode.check(about: "partition \(answer.index) of '\(topic)'")
                let fetched = try FetchedRecords(answer, from: position)
                positions[answer.index] = fetched.nextOffset
                guard !fetched.records.isEmpty else { continue }
                batches.append(Batch(partition: answer.index, records: fetched.records))
            } catch .refused(.offsetOutOfRange, _) {
                try await findPlace(in: answer.index, insteadOf: position)
            } catch {
                failure = error
            }
        }
        // What has come is not thrown away: a failure that lasts comes again.
        if let failure, batches.isEmpty { throw failure }
        return batches
    }

    /// Retention has passed a reader, or a log has ended before him.
    private func findPlace(
        in partition: Int32,
        insteadOf position: Int64
    ) async throws(KafkaClientError) {
        let first = try await client.offsets(of: .start, in: topic, partitions: [partition])
        let last = try await client.offsets(of: .end, in: topic, partitions: [partition])
        guard let first = first[partition], let last = last[partition] else { return }
        positions[partition] = min(max(position, first), last)
    }
}
