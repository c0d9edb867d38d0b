internal import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import Synchronization

/// Sends batches to partition leaders, and finds the new leader after a failure.
///
/// Concurrent callers share each metadata lookup.
final class KafkaLink: Sendable {
    private typealias Lookup = Task<[Int32], any Error>

    private static let produceTimeoutMilliseconds: Int32 = 10_000

    let client: KafkaClient

    /// Replaces the client's shared connection to this node, for as long as it is open.
    private let dedicated: (node: Int32, connection: BrokerConnection)?

    /// By topic, the leader of each partition.
    private let leaders = Mutex<[String: Lookup]>([:])

    init(_ client: KafkaClient, dedicated: (node: Int32, connection: BrokerConnection)? = nil) {
        self.client = client
        self.dedicated = dedicated
    }

    /// Opens the connections to the topic's leaders, or throws if a partition has none.
    func connect(to topic: String) async throws {
        try await withLeaders(of: topic) { leaders in
            guard dedicated == nil else { return }
            for leader in Set(leaders) { _ = try await client.connection(toNode: leader) }
        }
    }

    /// Sends one batch once, with `acks=all`.
    func produce(_ batch: RecordsPayload, to topic: String, partition: Int) async throws {
        let records = ProduceRequest.Partition(index: Int32(partition), records: batch)
        let request = ProduceRequest(
            acks: -1,
            timeoutMs: Self.produceTimeoutMilliseconds,
            topics: [ProduceRequest.Topic(name: ByteSlice(topic), partitions: [records])]
        )
        try await withLeaders(of: topic) { leaders in
            let leader = leaders.dropFirst(partition).first ?? -1
            let response: ProduceResponse =
                if let dedicated, dedicated.node == leader, dedicated.connection.isOpen {
                    try await dedicated.connection.call(request, heldFor: request.timeoutMs)
                } else {
                    try await client.call(request, at: leader)
                }
            for answer in response.topics.first?.partitions ?? [] {
                try answer.errorCode.check(answer.errorMessage, about: "a batch")
            }
        }
    }

    /// Looks the leaders up again after `body` or the lookup has failed with a transient error.
    private func withLeaders(of topic: String, _ body: ([Int32]) async throws -> Void) async throws
    {
        let lookup = leaders.withLock { [client] leaders in
            if let lookup = leaders[topic] { return lookup }
            let lookup = Lookup {
                try await client.topics.describe(topic).partitions.map(\.leaderID)
            }
            leaders[topic] = lookup
            return lookup
        }
        do {
            try await body(try await lookup.value)
        } catch  where Failover.isTransient(error) {
            leaders.withLock { if $0[topic] == lookup { $0[topic] = nil } }
            throw error
        }
    }
}

extension Workload.Topic {
    /// Builds a batch whose records all have this value and the current time.
    func batch(of value: ByteSlice) -> RecordsPayload {
        let timestamp = WallClock.now
        var builder = BatchBuilder()
        for _ in 0..<batchRecords { builder.add(key: nil, value: value, timestamp: timestamp) }
        return RecordsPayload(builder.batch)
    }
}
