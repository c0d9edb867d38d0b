import MartletNodeSettings
import ArgumentParser
import MartletBytes
import MartletClientCore
import MartletKafkaWire
import MartletModel
import MartletStreams
import Synchronization

struct Consume: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Print a topic's records up to its current end, or follow it.",
        discussion: """
            Examples:
              martlet consume orders                              one value per line
              martlet consume orders --from -10 --follow          the last ten, then new records
              martlet consume orders --from 15m --format '%T %k %v\\n'
              martlet consume orders --group billing -o json      resume and commit as a group

            --from takes \(RecordPosition.syntax).
            --format expands \(RecordFormat.syntax).
            """
    )

    @Argument(help: "The topic's name.")
    var topic: String

    @Option(
        parsing: .unconditional,
        help:
            "Where to start: start, end, an offset, -10, 15m or an RFC 3339 time. With --group, it applies to partitions without a committed offset."
    )
    var from = RecordPosition.start

    @Option(name: .shortAndLong, help: "Read only this partition. Repeatable.")
    var partition: [Int32] = []

    @Option(name: .shortAndLong, help: "Join this consumer group and commit offsets.")
    var group: String?

    @Flag(name: .shortAndLong, help: "Wait for new records until interrupted.")
    var follow = false

    @Option(name: .customShort("n"), help: "Stop after this many records.")
    var count: Int?

    @Flag(help: "Include records of open and aborted transactions.")
    var uncommitted = false

    @Option(
        name: .shortAndLong,
        help: "The output format; json is one object per line. (default: raw values)"
    )
    var output: OutputFormat?

    @Option(help: "A template for each record.")
    var format: String?

    @OptionGroup(title: "Connection") var kafka: KafkaOptions

    func validate() throws {
        if output != nil, format != nil {
            throw ValidationError("--output and --format cannot be combined.")
        }
        if group != nil, !partition.isEmpty {
            throw ValidationError(
                "--group and --partition cannot be combined: the group assigns the partitions."
            )
        }
        if let count, count < 1 {
            throw ValidationError("-n must be at least 1.")
        }
    }

    func run() async throws {
        let format = try recordFormat()
        let stop = StopRequest()
        // Leaving the group spares its other members the wait for the session timeout.
        let trap = SignalTrap { isFirst in if isFirst { stop.request() } else { Output.endAtOnce() }
        }
        try await kafka.withClient { client in
            if output == .table { _ = Output.write(Array(RecordFormat.tableHeader.utf8)) }
            // Records on the terminal show the progress themselves, as may the reader of a pipe.
            try await Progress.during("reading \(topic)", if: Output.isFile) {
                try await read(with: client, as: format, until: stop)
            }
        }
        withExtendedLifetime(trap) {}
    }

    private func recordFormat() throws(CLIError) -> RecordFormat {
        if let format { return try RecordFormat(template: format) }
        switch output {
        case .table: return .table
        case .json: return .json
        case .yaml: return .yaml
        case nil: return .value
        }
    }

    private func read(
        with client: KafkaClient,
        as format: RecordFormat,
        until stop: StopRequest
    ) async throws {
        let starts = try await from.offsets(in: topic, partitions: partition, of: client)
        let wanted = partition.isEmpty ? nil : partition
        let end = uncommitted ? OffsetQuery.end : .committedEnd
        let ends = follow ? [:] : try await client.offsets(of: end, in: topic, partitions: wanted)
        let consumer = KafkaConsumer(
            client,
            topic: topic,
            group: group,
            starts: starts,
            readsUncommitted: uncommitted
        )
        do {
            try await consumer.begin()
            var printer = RecordPrinter(topic: topic, format: format, left: count ?? .max)
            while !stop.isRequested, follow || consumer.isBefore(ends) {
                let batches = try await consumer.next()
                let wantsMore = printer.print(batches, upTo: ends)
                Progress.update(
                    "read \(Count.of((count ?? .max) - printer.left, "record")) from \(topic)"
                )
                try await consumer.commit(except: printer.unwritten)
                guard wantsMore else { break }
            }
            await consumer.close()
        } catch {
            await consumer.close()
            throw error
        }
    }
}

extension KafkaConsumer {
    /// Whether an assigned partition has unread records before its end offset.
    fileprivate func isBefore(_ ends: [Int32: Int64]) -> Bool {
        positions.contains { $0.value < ends[$0.key] ?? 0 }
    }
}

/// Set by a signal handler, on any thread.
private final class StopRequest: Sendable {
    private let flag = Atomic(false)

    var isRequested: Bool { flag.load(ordering: .relaxed) }

    func request() { flag.store(true, ordering: .relaxed) }
}

/// Prints records up to a limit.
private struct RecordPrinter {
    let topic: String
    let format: RecordFormat
    var left: Int

    /// By partition, the offset of the first record that was fetched but not printed.
    private(set) var unwritten: [Int32: Int64] = [:]

    init(topic: String, format: RecordFormat, left: Int) {
        self.topic = topic
        self.format = format
        self.left = left
    }

    /// Returns false once the limit is reached or standard output is closed.
    ///
    /// Records from `ends` on were produced after the command started, and are skipped.
    mutating func print(_ batches: [KafkaConsumer.Batch], upTo ends: [Int32: Int64]) -> Bool {
        var bytes: [UInt8] = []
        for batch in batches {
            let end = ends[batch.partition] ?? .max
            let wanted = batch.records.prefix(left).prefix { $0.offset.number < end }
            for record in wanted { format.write(record, topic, batch.partition, into: &bytes) }
            left -= wanted.count
            guard unwritten[batch.partition] == nil, wanted.count < batch.records.count else {
                continue
            }
            unwritten[batch.partition] = batch.records[wanted.count].offset.number
        }
        return Output.write(bytes) && left > 0
    }
}
