internal import ArgumentParser
internal import MartletClient

/// Writes the same records as `Tests/Performance/librdkafka_produce.c`, with default settings.
struct ProduceCommand: AsyncParsableCommand {
    typealias Compression = ProducerConfiguration.Compression

    static let configuration = CommandConfiguration(
        commandName: "produce",
        abstract: "Measures how long one task takes to write records to a topic."
    )

    /// The number of distinct values and keys.
    private static let poolSize = 4_096

    @Argument(help: "The Kafka endpoints, separated by commas.")
    var brokers: String

    @Argument(help: "An existing topic.")
    var topic: String

    @Argument(help: "The number of records.")
    var count: Int

    @Argument(help: "The size of each value in bytes.")
    var size: Int

    @Argument(help: "none, gzip, snappy, lz4 or zstd.", transform: codec)
    var compression: Compression

    @Argument(help: "1 for records with keys, 0 for none.")
    var keyed: Int

    func validate() throws {
        guard count > 0, size >= 0 else {
            throw ValidationError("The count must be positive, and the size not negative.")
        }
    }

    private static func codec(_ name: String) throws -> Compression {
        guard let codec = Compression.allCases.first(where: { "\($0)" == name }) else {
            throw ValidationError("expected none, gzip, snappy, lz4 or zstd")
        }
        return codec
    }

    @concurrent
    func run() async throws {
        var seed: UInt32 = 1
        let values = (0..<Self.poolSize).map { _ in
            (0..<size).map { _ -> UInt8 in
                seed = seed &* 1_664_525 &+ 1_013_904_223
                return 97 + UInt8(seed >> 28)
            }
        }
        let keys: [[UInt8]?] = (0..<Self.poolSize).map {
            keyed == 1 ? Array("key-\($0)".utf8) : nil
        }
        let endpoints = brokers.split(separator: ",").map(String.init)
        try await StreamsClient.withClient(configuration: .init(endpoints: endpoints)) { client in
            let producer = try client.makeProducer(.init(compression: compression))
            // Connecting and getting a producer ID are not measured.
            try await producer.send(ProducerRecord(topic: topic, value: values[0]))
            let start = ContinuousClock.now
            for number in 0..<count {
                let index = number % Self.poolSize
                try await producer.enqueue(
                    ProducerRecord(topic: topic, key: keys[index], value: values[index])
                )
            }
            try await producer.flush()
            print(#"{"seconds": \#((ContinuousClock.now - start) / .seconds(1))}"#)
        }
    }
}
