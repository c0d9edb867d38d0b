internal import MartletBytes
internal import MartletClientCore
internal import MartletKafkaWire

/// Sends batches to partition leaders, and finds the new leader after a failure.
///
/// Concurrent callers share each metadata lookup and each reconnect, with its login.
actor KafkaLink {
    nonisolated let client: KafkaClient

    /// By topic, the leader of each partition.
    private var leaders: [String: Task<[Int32], any Error>] = [:]

    /// By node, a first request that opens the client's connection.
    private var connections: [Int32: Task<Void, any Error>] = [:]

    init(_ client: KafkaClient) { self.client = client }

    /// Opens the connections to the topic's leaders, or throws if a partition has none.
    func connect(to topic: String) async throws {
        let lookup = lookUp(topic)
        do {
            for leader in Set(try await lookup.value) { try await at(leader) {} }
        } catch {
            if leaders[topic] == lookup { leaders[topic] = nil }
            throw error
        }
    }

    /// Sends one batch once, with `acks=all`.
    func produce(_ batch: ByteSlice, to topic: String, partition: Int) async throws {
        let records = ProduceRequest.Partition(
            index: Int32(partition),
            records: RecordsPayload(batch)
        )
        let request = ProduceRequest(
            acks: -1,
            timeoutMs: 10_000,
            topics: [ProduceRequest.Topic(name: ByteSlice(topic), partitions: [records])]
        )
        let lookup = lookUp(topic)
        do {
            let leader = try await lookup.value.dropFirst(partition).first ?? -1
            let response: ProduceResponse = try await at(leader) {
                try await client.call(request, at: leader)
            }
            for answer in response.topics.flatMap(\.partitions) where answer.errorCode != .none {
                let message = answer.errorMessage ?? "topic '\(topic)': \(answer.errorCode)"
                throw KafkaClientError.refused(answer.errorCode, message)
            }
        } catch {
            if Failover.isTransient(error), leaders[topic] == lookup { leaders[topic] = nil }
            throw error
        }
    }

    private func lookUp(_ topic: String) -> Task<[Int32], any Error> {
        if let lookup = leaders[topic] { return lookup }
        let lookup = Task<[Int32], any Error> { [client] in
            try await client.topics.describe(topic).partitions.map(\.leaderID)
        }
        leaders[topic] = lookup
        return lookup
    }

    private func at<Value>(_ node: Int32, _ body: () async throws -> Value) async throws -> Value {
        let opening =
            connections[node]
            ?? Task<Void, any Error> { [client] in
                let _: MetadataResponse = try await client.call(
                    MetadataRequest(topics: []),
                    at: node
                )
            }
        connections[node] = opening
        do {
            try await opening.value
            return try await body()
        } catch {
            if connections[node] == opening { connections[node] = nil }
            throw error
        }
    }
}
