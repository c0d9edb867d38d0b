internal import ArgumentParser
internal import MartletClient

/// Reads a topic from its start, one record at a time.
struct ConsumeCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "consume",
        abstract: "Measures how fast a consumer reads the records that a topic already has."
    )

    @Argument(help: "The Kafka endpoint, without TLS.")
    var endpoint: String

    @Argument(help: "The topic.")
    var topic: String

    @Argument(help: "The number of records to read.")
    var count: Int

    @Option(help: "Stall for this many seconds after the first record.")
    var stallSeconds = 0

    func run() async throws {
        let configuration = ClientConfiguration(endpoints: [endpoint])
        try await StreamsClient.withClient(configuration: configuration) { client in
            try await read(with: client)
        }
    }

    @concurrent
    private func read(with client: StreamsClient) async throws {
        try await client.withConsumer(ConsumerConfiguration(topics: [topic])) { consumer in
            var (records, bytes) = (0, 0)
            var start = ContinuousClock.now
            for try await record in consumer.records {
                if records == 0 {
                    start = .now
                    if stallSeconds > 0 { try await Task.sleep(for: .seconds(stallSeconds)) }
                }
                records += 1
                bytes += record.withValue { $0.count } ?? 0
                if records >= count { break }
            }
            let seconds = start.duration(to: .now) / .seconds(1)
            print(#"{"records": \#(records), "bytes": \#(bytes), "seconds": \#(seconds)}"#)
        }
    }
}
