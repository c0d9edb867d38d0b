package import MartletClientCore
internal import MartletKafkaWire
internal import MartletModel
internal import MartletResilience

/// Reads topics through a Kafka client, and follows their leaders.
package struct KafkaTopicSource: TopicSource {
    /// The client retries only within its timeout, which one request to a frozen leader uses up.
    private static let attemptsMax = 3

    private let client: any KafkaCluster

    package init(_ client: any KafkaCluster) { self.client = client }

    package func names() async throws -> [String] {
        // A query starts with this request, so a wrong address fails at once.
        try await client.metadata(of: nil).topics.compactMap(\.name?.text)
    }

    package func topicID(of topic: String) async throws -> String {
        try await retrying { String(describing: try await client.topics.describe(topic).topicID) }
    }

    package func offsets(of query: OffsetQuery, in topic: String) async throws -> [Int32: Int64] {
        try await retrying { try await client.partitions.offsets(of: query, in: topic) }
    }

    package func fetch(
        _ partition: TopicPartition,
        from offset: Int64,
        bytesMax: Int
    ) async throws -> RecordPage? {
        let answer = try await retrying {
            try await client.partitions.fetchBatches(
                of: partition,
                from: offset,
                committedOnly: true,
                bytesMax: Int32(clamping: bytesMax)
            )
        }
        guard let answer else { return nil }
        let fetched = try FetchedBatches(answer, from: offset)
        guard fetched.nextOffset > offset else {
            throw KafkaClientError.invalidResponse("Fetch returned no complete batch")
        }
        return RecordPage(
            batches: fetched.batches,
            nextOffset: fetched.nextOffset,
            byteCount: answer.records?.count ?? 0
        )
    }

    private func retrying<Value>(_ request: () async throws -> Value) async throws -> Value {
        func switchesBroker(after error: any Error) async -> Bool {
            guard (error as? KafkaClientError)?.isRetriable == true else { return false }
            await client.switchDefaultBroker()
            return true
        }
        do {
            return try await Retry.run(attempts: Self.attemptsMax, while: switchesBroker, request)
        } catch {
            try Task.checkCancellation()
            throw error
        }
    }
}
