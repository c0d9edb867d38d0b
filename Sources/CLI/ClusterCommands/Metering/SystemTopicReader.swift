import MartletCLISupport
import MartletClient
import MartletClientCore
import MartletKafkaWire
import MartletModel
import MartletStreams

/// Reads the audit or the usage topic up to its current end.
struct SystemTopicReader {
    /// A record is appended after its event, but by the leader's clock, which may be behind by this much.
    private static let clockSkewMilliseconds: Int64 = 3_600_000

    let topic: String
    let client: KafkaClient

    /// The offset of the oldest record, or of the first that can concern `time` or later.
    func start(for time: Int64? = nil) async throws -> Int64 {
        try await offset(of: time.map { .time(max(0, $0 - Self.clockSkewMilliseconds)) } ?? .start)
    }

    /// Passes each record's offset and value to `body`, until that returns false.
    func read(from start: Int64, _ body: (Int64, ByteSlice) throws -> Bool) async throws {
        let partition = MartletClient.TopicPartition(topic: topic, partition: 0)
        var configuration = ConsumerConfiguration(partitions: [partition])
        configuration.initialOffsets = [partition: start]
        configuration.endOffsets = [partition: try await offset(of: .end)]
        configuration.isolation = .readUncommitted
        try await client.withConsumer(configuration) { consumer in
            for try await record in consumer.records {
                guard try body(record.offset, record.wireRecord.value ?? .empty) else { return }
            }
        }
    }

    private func offset(of query: MartletClientCore.OffsetQuery) async throws -> Int64 {
        do throws(KafkaClientError) {
            return try await client.partitions.offsets(of: query, in: topic, partitions: [0])[0]
                ?? 0
        } catch {
            guard case .refused(.unknownTopicOrPartition, _) = error else { throw error }
            throw CommandFailure(
                failure: "there is no topic '\(topic)'",
                cause: "only the tenant 'default' has it, and only once authentication is required",
                fix: "log in as a cluster admin, and check 'martlet cluster secure --status'"
            )
        }
    }
}
