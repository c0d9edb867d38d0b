import Configuration
import ArgumentParser
import Bytes
import Client
import Streams

#if canImport(Glibc)
import Glibc
#endif

struct Produce: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Write records to a topic: arguments, or lines of standard input.",
        discussion: """
            Each record is written once, and on a majority's disks before the command ends.
              martlet produce orders 'first' 'second'
              martlet produce orders --key-separator : < orders.txt
              martlet consume orders -o json | martlet produce copy --input json
              martlet produce settings -k colour --null       (deletes the key when compacted)
            """
    )

    @Argument(help: "The topic's name.")
    var topic: String

    @Argument(help: "Values of records; lines of standard input if there are none.")
    var values: [String] = []

    // `--key` is that of a certificate, here as everywhere.
    @Option(name: [.customShort("k"), .long], help: "The key of all records.")
    var recordKey: String?

    @Option(help: "What parts keys from values in lines.")
    var keySeparator: String?

    @Option(
        name: [.customShort("H"), .long],
        help: "A header of all records, NAME=VALUE; repeatedly."
    )
    var header: [String] = []

    @Option(help: "The partition; else by the key, as Kafka's client for Java has it, or by turns.")
    var partition: Int32?

    @Option(
        help: "What a line is: lines (a value each) or json (as 'consume -o json' writes them)."
    )
    var input = RecordInput.Format.lines

    @Option(help: "How batches are compressed: none, gzip, snappy, lz4 or zstd.", transform: codec)
    var compression = CompressionCodec.none

    @Flag(help: "One record without a value.")
    var null = false

    @Option(name: .shortAndLong, help: "How the outcome is written: table, json or yaml.")
    var output = OutputFormat.table

    @OptionGroup var brokers: Brokers

    func validate() throws {
        if null, !values.isEmpty { throw ValidationError("--null is a record without a value.") }
        if recordKey != nil, keySeparator != nil {
            throw ValidationError("--record-key and --key-separator contradict each other.")
        }
    }

    func run() async throws {
        try await brokers.withClient { client in
            let producer = try await KafkaProducer(client, topic: topic, codec: compression)
            do {
                try await write(to: producer)
                await producer.close()
            } catch {
                await producer.close()
                throw error
            }
            try report(producer)
        }
    }

    private func write(to producer: KafkaProducer) async throws {
        let input = RecordInput(
            format: input,
            keySeparator: Array((keySeparator ?? "").utf8),
            key: recordKey.map { ByteSlice($0) },
            partition: partition,
            headers: header.map { Self.header($0) }
        )
        if null || !values.isEmpty {
            for value in null ? [nil] : values.map(Optional.some) {
                var record = try input.record(from: [])
                record.value = value.map { ByteSlice($0) }
                try await producer.send(record)
            }
            return try await producer.flush()
        }
        if isatty(STDIN_FILENO) == 1 {
            Output.writeError("A record a line; Ctrl-D ends.\n")
        }
        var lines = InputLines()
        while let more = try lines.next() {
            for line in more { try await producer.send(try input.record(from: line)) }
            // Whoever types, or writes a line now and then, has each written at once.
            if lines.mustWait { try await producer.flush() }
        }
        try await producer.flush()
    }

    private static func codec(_ name: String) throws -> CompressionCodec {
        let names = CompressionCodec.allCases.map { "\($0)" }
        guard let place = names.firstIndex(of: name) else {
            throw ValidationError("--compression is one of \(names.joined(separator: ", ")).")
        }
        return CompressionCodec.allCases[place]
    }

    private static func header(_ word: String) -> (name: ByteSlice, value: ByteSlice?) {
        let parts = word.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        return (ByteSlice(String(parts[0])), parts.count > 1 ? ByteSlice(String(parts[1])) : nil)
    }

    private func report(_ producer: KafkaProducer) throws {
        let tallies = producer.tallies.sorted { $0.key < $1.key }
        let count = tallies.reduce(0) { $0 + $1.value.records }
        let value: OutputValue = [
            "topic": .text(topic), "records": .number(Int64(count)),
            "partitions": .list(
                tallies.map { partition, tally in
                    [
                        "partition": .number(Int64(partition)),
                        "records": .number(Int64(tally.records)),
                        "first_offset": .number(tally.firstOffset),
                        "last_offset": .number(tally.lastOffset),
                    ]
                }
            ),
        ]
        value.show(as: output) {
            guard count > 0 || producer.refusal == nil else { return }
            let partitions = Count.of(tallies.count, "partition")
            print("wrote \(Count.of(count, "record")) to \(topic), \(partitions)")
        }
        guard let refusal = producer.refusal else { return }
        Output.printError(
            CLIError(
                failure: "\(Count.of(refusal.records, "record")) not taken: \(refusal.reason)",
                cause: "the server refused a batch that held them (\(refusal.code))",
                fix: "martlet topic describe \(topic)   (shows what the topic takes)"
            )
        )
        throw ExitCode.failure
    }
}
