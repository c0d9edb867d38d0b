import MartletClientCore
import MartletCompression
import MartletKafkaWire
import MartletModel
import Testing

@testable import MartletClient

extension StreamsClient {
    /// Runs `body` with a client of the shared cluster and a new topic, which every broker knows.
    static func withNewTopic(
        partitions: Int32 = 1,
        configs: [String: String] = [:],
        _ body: (StreamsClient, String) async throws -> Void
    ) async throws {
        try await withClient(configuration: .patient(SharedCluster.streamsConfiguration)) {
            client in
            try await body(
                client,
                client.createReadyTopic(partitions: partitions, configs: configs)
            )
        }
    }

    func createReadyTopic(
        partitions: Int32 = 1,
        configs: [String: String] = [:]
    ) async throws -> String {
        let topic = uniqueName("produced")
        try await admin.createTopic(topic, partitions: partitions, configs: configs)
        try await waitForPartitions(Int(partitions), of: topic)
        return topic
    }

    func waitForPartitions(_ count: Int, of topic: String) async throws {
        try await eventually("every broker to know \(topic)") {
            for broker in try await core.metadata(of: []).brokers {
                let found = try await core.metadata(of: [topic], at: broker.nodeID).topics.first
                guard found?.partitions.count(where: { $0.leaderID >= 0 }) == count else {
                    return false
                }
            }
            return true
        }
    }

    /// The committed records of a partition, once no transaction is open in it.
    func storedRecords(in topic: String, partition: Int32 = 0) async throws -> [Record] {
        var (records, position) = ([Record](), Int64(0))
        try await eventually("the records of \(topic)") {
            guard let end = try? await admin.offsets(.latest, of: topic)[partition] else {
                return false
            }
            while position < end {
                let described = try await core.topics.describe(topic)
                let fetched = try await core.partitions.fetchAvailable(
                    from: [partition: position],
                    in: described,
                    codecs: .system
                )
                guard let more = fetched[partition], more.nextOffset > position else {
                    return false
                }
                records += more.records
                position = more.nextOffset
            }
            return true
        }
        return records
    }

    func storedValues(in topic: String, partition: Int32 = 0) async throws -> [String] {
        try await storedRecords(in: topic, partition: partition).map { $0.value?.text ?? "null" }
    }
}

extension ClientConfiguration {
    /// The configuration with timeouts that a debug cluster on a loaded machine keeps.
    static func patient(_ configuration: ClientConfiguration) -> ClientConfiguration {
        var configuration = configuration
        configuration.timeouts = Timeouts(connect: .seconds(20), request: .seconds(60))
        return configuration
    }
}

/// The `MartletError` that `body` must throw.
func streamsError(
    sourceLocation: SourceLocation = #_sourceLocation,
    _ body: () async throws -> Void
) async throws -> MartletError {
    var thrown: (any Error)?
    do { try await body() } catch { thrown = error }
    return try #require(
        thrown as? MartletError,
        "got \(String(describing: thrown))",
        sourceLocation: sourceLocation
    )
}

extension EncodedRecords {
    /// The records as a broker reads them.
    func decoded() throws -> [Record] {
        let bytes = try #require(
            batch(ProducerIdentity(id: 1, epoch: 0), sequence: 0, isTransactional: false)
        )
        let parsed = try RecordBatch(bytes.joined)
        var reader = parsed.records(in: try parsed.decompressedPayload())
        var records: [Record] = []
        while let record = try reader.next() { records.append(record) }
        return records
    }
}
