import ArgumentParser
import MartletCLISupport
import MartletClient
import MartletClientCore
import MartletHost
import MartletKafkaWire
import MartletModel

#if canImport(Glibc)
import Glibc
#endif

struct Produce: AsyncParsableCommand {
    typealias Compression = ProducerConfiguration.Compression

    static let configuration = CommandConfiguration(
        commandName: "produce",
        abstract: "Write records to a topic, from arguments or from lines of standard input.",
        discussion: """
            The producer is idempotent, and waits until a majority of replicas has stored each record.

            Examples:
              martlet produce orders first second
              martlet produce orders --key-separator '\\t' < orders.tsv
              martlet consume orders -o json | martlet produce copy --input json
              martlet produce orders --input csv --key-column id < orders.csv
              martlet produce settings -k color --null
            """
    )

    @Argument(help: "The topic's name.", completion: .topic)
    var topic: String

    @Argument(help: "The records. (default: the lines of standard input)")
    var values: [ByteArgument] = []

    // `--key` is the TLS private key.
    @Option(name: [.customShort("k"), .long], help: "The key of every record.")
    var recordKey: ByteArgument?

    @Option(
        help: "Split each line into key and value at this text; \\t, \\0 and \\xNN are expanded."
    )
    var keySeparator: ByteArgument?

    @Option(
        name: [.customShort("H"), .long],
        help: ArgumentHelp("A header for every record. Repeatable.", valueName: "name=value")
    )
    var header: [ByteArgument] = []

    @Option(
        name: .shortAndLong,
        help: "The partition. (default: by the key's hash, or round-robin)"
    )
    var partition: Int32?

    @Option(
        help:
            "The input format: a value per line, JSON as 'consume -o json' prints it, or CSV, whose rows become JSON objects."
    )
    var input = RecordInput.Format.lines

    @Flag(
        help:
            "Split at line feeds only; keep carriage returns and byte order marks. In CSV, keep spaces around cells."
    )
    var raw = false

    @Option(
        name: [.customShort("z"), .long],
        help: "The compression codec: none, gzip, snappy, lz4 or zstd.",
        transform: codec
    )
    var compression = Compression.none

    @Flag(help: "Write one tombstone: a record with a null value.")
    var null = false

    @OptionGroup(title: "CSV") var csv: CSVOptions
    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection") var kafka: KafkaOptions

    func validate() throws {
        if null, !values.isEmpty { throw ValidationError("--null cannot be combined with values.") }
        if recordKey != nil, keySeparator != nil {
            throw ValidationError("--record-key and --key-separator cannot be combined.")
        }
        if recordKey != nil, csv.keyColumn != nil {
            throw ValidationError("--record-key and --key-column cannot be combined.")
        }
        if input == .json, keySeparator != nil {
            throw ValidationError("--input json takes the key from a field, not --key-separator.")
        }
        if input != .csv, csv.isGiven { throw ValidationError("The CSV options need --input csv.") }
        if input == .csv, null || !values.isEmpty || keySeparator != nil {
            throw ValidationError(
                "--input csv reads standard input (< FILE), and takes no values, --null or --key-separator."
            )
        }
    }

    func run() async throws {
        let table = try input == .csv ? readTable() : nil
        try await kafka.withClient(topics: [topic]) { client in
            try await client.withWriter(to: topic, compression: compression) { producer in
                let isTyped = table == nil && !null && values.isEmpty && isatty(STDIN_FILENO) == 1
                if isTyped { Output.writeError("Enter one record per line; finish with Ctrl-D.\n") }
                do {
                    try await Progress.during("writing to \(topic)", if: !isTyped) {
                        try await write(table, to: producer)
                    }
                } catch {
                    if error is KafkaClientError, producer.recordCount > 0 {
                        let count = Self.written(producer.recordCount)
                        Output.note("at least \(count) before this error")
                    }
                    throw error
                }
                try report(producer)
            }
        }
    }

    private func readTable() throws(CLIError) -> CSVTable {
        let file = InputFile()
        if file.isTerminal { Output.writeError("Enter a header and rows; finish with Ctrl-D.\n") }
        let bytes = try file.readAll(bytesMax: CSVTable.bytesMax, fix: "split the file")
        let table = try CSVTable(bytes, csv, keepsSpaces: raw)
        if let note = table.headerNote { Output.note(note) }
        return table
    }

    private func write(_ table: CSVTable?, to producer: TopicWriter) async throws {
        let input = RecordInput(
            format: input,
            keySeparator: RecordInput.separator(keySeparator?.escaped ?? ""),
            isRaw: raw,
            key: recordKey?.slice,
            partition: partition,
            headers: header.map { Self.header($0) }
        )
        var sender = LineSender(input: input, producer: producer)
        do {
            if var table {
                while let row = try table.next() {
                    var record = input.record(value: row.value)
                    record.key = row.key ?? record.key
                    try await producer.send(record)
                }
            } else if null {
                try await producer.send(input.record(value: nil))
            } else if values.isEmpty {
                try await sendStandardInput(with: &sender)
            } else {
                try await sender.send(values.map { ArraySlice($0.bytes) })
            }
        } catch var error as CLIError {
            // Every line before the invalid one is written, so the user knows where to resume.
            try await producer.flush()
            error.fix = "\(Self.written(producer.recordCount)) before this error; \(error.fix)"
            throw error
        }
        try await producer.flush()
        if let first = sender.firstUnsplit {
            Output.warn(
                "wrote \(Count.of(sender.unsplitCount, "record")) without a key, starting at line "
                    + "\(first): the separator '\(keySeparator?.description ?? "")' was not found"
            )
        }
    }

    private func sendStandardInput(with sender: inout LineSender) async throws {
        var reader = LineReader(isRaw: raw, alternative: "add --raw to keep the bytes unchanged")
        var checker = LineSender(input: sender.input, producer: sender.producer, isChecking: true)
        try reader.preview { (lines) throws(CLIError) in try checker.check(lines) }
        while let lines = try reader.next() {
            try await sender.send(lines)
            // Lines that trickle in are written at once.
            if reader.wouldBlock { try await sender.producer.flush() }
            Progress.update("wrote \(Count.of(sender.producer.recordCount, "record")) to \(topic)")
        }
    }

    private static func written(_ count: Int) -> String {
        "\(Count.of(count, "record")) \(count == 1 ? "was" : "were") written"
    }

    private static func codec(_ name: String) throws -> Compression {
        guard let codec = Compression.allCases.first(where: { "\($0)" == name }) else {
            let names = Compression.allCases.map { "\($0)" }
            throw ValidationError("expected one of \(names.joined(separator: ", "))")
        }
        return codec
    }

    private static func header(_ word: ByteArgument) -> (name: ByteSlice, value: ByteSlice?) {
        let parts = word.bytes.split(
            separator: UInt8(ascii: "="),
            maxSplits: 1,
            omittingEmptySubsequences: false
        )
        return (ByteSlice(Array(parts[0])), parts.count > 1 ? ByteSlice(Array(parts[1])) : nil)
    }

    private func report(_ producer: TopicWriter) throws(CommandFailure) {
        let tallies = producer.tallies.sorted { $0.key < $1.key }
        let count = producer.recordCount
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
        value.show(as: output.format) {
            guard count > 0 || producer.refusal == nil else { return }
            let partitions = Count.of(tallies.count, "partition")
            Output.message("wrote \(Count.of(count, "record")) to \(topic), \(partitions)")
        }
        guard let refusal = producer.refusal else { return }
        throw CommandFailure(
            failure: "\(Count.of(refusal.records, "record")) rejected: \(refusal.reason)",
            cause: "the server rejected a batch (\(refusal.code))",
            fix: "check the topic's settings: martlet topic describe \(topic)"
        )
    }
}

/// Sends lines as records, and keeps track of their numbers.
private struct LineSender {
    let input: RecordInput
    let producer: TopicWriter
    var lineNumber = 0

    /// Whether no line is written yet, so that an error leaves nothing to resume.
    var isChecking = false

    /// The lines in which the key separator was missing.
    var unsplitCount = 0
    var firstUnsplit: Int?

    mutating func send(_ lines: [ArraySlice<UInt8>]) async throws {
        let expectsKeys = input.format == .lines && !input.keySeparator.isEmpty
        for line in lines {
            lineNumber += 1
            guard let record = try record(from: line) else { continue }
            if expectsKeys, record.key == nil {
                unsplitCount += 1
                firstUnsplit = firstUnsplit ?? lineNumber
            }
            try await producer.send(record)
        }
    }

    /// Throws for the first of the lines that `send` would reject.
    mutating func check(_ lines: [ArraySlice<UInt8>]) throws(CLIError) {
        for line in lines {
            lineNumber += 1
            _ = try record(from: line)
        }
    }

    private func record(from line: ArraySlice<UInt8>) throws(CLIError) -> ProducedRecord? {
        do throws(JSONRecord.Invalid) {
            return try input.record(from: line)
        } catch {
            throw CLIError(
                failure: "line \(lineNumber): \(error.problem)",
                cause: error.expected,
                fix: "correct the line"
                    + (isChecking ? "" : " and resume from it: tail -n +\(lineNumber) FILE")
            )
        }
    }
}

extension TopicWriter {
    /// How many records the brokers have acknowledged.
    fileprivate var recordCount: Int { tallies.values.reduce(0) { $0 + $1.records } }
}

extension Produce: TakesBytes {
    var data: [ByteArgument?] { [recordKey, keySeparator] + (values + header).map(Optional.some) }
}
