import Configuration
import ArgumentParser
import Bytes
import Client
import KafkaWire
import Model
import Streams
import Synchronization

struct Consume: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Print the records of a topic: all that there are, or also those to come.",
        discussion: """
            Examples:
              martlet consume orders                              values, a line each
              martlet consume orders --from -10 --follow          the last ten, and what comes
              martlet consume orders --from 15m --format '%T %k %v\\n'
              martlet consume orders --group billing -o json      where the group was, and commits

            --from takes \(RecordPlace.words).
            --format knows \(RecordFormat.words).
            """
    )

    @Argument(help: "The topic's name.")
    var topic: String

    @Option(
        parsing: .unconditional,
        help: "Where to begin; with --group where it has committed nothing."
    )
    var from = RecordPlace.start

    @Option(help: "Only this partition; may be given repeatedly.")
    var partition: [Int32] = []

    @Option(name: .shortAndLong, help: "Read as a member of this consumer group, and commit.")
    var group: String?

    @Flag(name: .shortAndLong, help: "Go on with what comes, until Ctrl-C.")
    var follow = false

    @Option(name: .customShort("n"), help: "End after so many records.")
    var count: Int?

    @Flag(help: "Also what open transactions may still take back, and what was aborted.")
    var uncommitted = false

    @Option(name: .shortAndLong, help: "table, json (an object a line) or yaml; else values alone.")
    var output: OutputFormat?

    @Option(help: "A template for each record.")
    var format: String?

    @OptionGroup var brokers: Brokers

    func validate() throws {
        if output != nil, format != nil {
            throw ValidationError("--output and --format contradict each other.")
        }
        if group != nil, !partition.isEmpty {
            throw ValidationError(
                "A group shares out its partitions itself: leave --partition away."
            )
        }
        if let count, count < 1 {
            throw ValidationError("-n takes a number of records, at least 1.")
        }
    }

    func run() async throws {
        let format = try Output.usage { () throws(CLIError) in try recordFormat() }
        let ending = Ending()
        // A member that leaves in order spares the others the wait until it is taken for dead.
        let trap = SignalTrap { isFirst in isFirst ? ending.begin() : ending.force() }
        try await brokers.withClient { client in
            if output == .table { _ = Output.write(Array(RecordFormat.tableHead.utf8)) }
            try await read(with: client, as: format, until: ending)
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
        until ending: Ending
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
            while !ending.hasBegun, follow || consumer.isBefore(ends) {
                let batches = try await consumer.next()
                let goesOn = printer.print(batches, upTo: ends)
                try await consumer.commit(except: printer.unwritten)
                guard goesOn else { break }
            }
            await consumer.close()
        } catch {
            await consumer.close()
            throw error
        }
    }
}

extension KafkaConsumer {
    /// Whether some partition that it reads has records before these ends.
    fileprivate func isBefore(_ ends: [Int32: Int64]) -> Bool {
        positions.contains { $0.value < ends[$0.key] ?? 0 }
    }
}

/// Whether the command is to end; set by a signal, on whatever thread.
private final class Ending: Sendable {
    private let flag = Atomic(false)

    var hasBegun: Bool { flag.load(ordering: .relaxed) }

    func begin() { flag.store(true, ordering: .relaxed) }

    func force() { Output.endAtOnce() }
}

/// Writes records and knows how far it has come.
private struct RecordPrinter {
    let topic: String
    let format: RecordFormat
    var left: Int

    /// The first record of a partition that came and was not written.
    private(set) var unwritten: [Int32: Int64] = [:]

    init(topic: String, format: RecordFormat, left: Int) {
        self.topic = topic
        self.format = format
        self.left = left
    }

    /// False when there is no more to be written, or nobody who reads it.
    ///
    /// Records behind `ends` came after the command was begun; a partition without an end has none.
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
