import ArgumentParser
import MartletCLISupport
import MartletClient
import MartletClientCore
import MartletHost
import MartletKafkaWire
import MartletModel
import MartletStreams
import Synchronization

struct Consume: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "consume",
        abstract: "Print a topic's records up to its current end, or follow it.",
        discussion: """
            Examples:
              martlet consume orders                              one value per line
              martlet consume orders --from -10 --follow          the last ten, then new records
              martlet consume orders --from 15m --format '%T %k %v\\n'
              martlet consume orders --group billing -o json      resume and commit as a group
              martlet consume orders --decode                     Avro and Protobuf as JSON

            --from takes \(RecordPosition.syntax).
            --format expands \(RecordFormat.syntax).
            """
    )

    /// Each batch costs a write and, in a group, a commit.
    private static let batchRecords = 50_000

    @Argument(help: "The topic's name.", completion: .topic)
    var topic: String

    @Option(
        parsing: .unconditional,
        help:
            "Where to start: start, end, an offset, -10, 15m or an RFC 3339 time. With --group, it applies only if the group has no offsets in the topic."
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
    var format: ByteArgument?

    @Flag(help: "Print keys and values that have a schema ID as JSON, using the schema registry.")
    var decode = false

    @OptionGroup(title: "Connection") var kafka: KafkaOptions
    @OptionGroup(title: "Connection") var schemas: RegistryOptions

    func validate() throws {
        if output != nil, format != nil {
            throw ValidationError("--output and --format cannot be combined.")
        }
        if group != nil, !partition.isEmpty {
            throw ValidationError(
                "--group and --partition cannot be combined: the group assigns the partitions."
            )
        }
        if !decode, !schemas.registry.isEmpty {
            throw ValidationError("--registry requires --decode.")
        }
        if let count, count < 1 {
            throw ValidationError("-n must be at least 1.")
        }
    }

    func run() async throws {
        let format = try RecordFormat(template: format?.escaped, output: output)
        if group == nil { StandardStreams.allowClosedPipe() }
        let stop = StopRequest()
        // Leaving the group spares its other members the wait for the session timeout.
        let trap = SignalTrap { isFirst in if isFirst { stop.request() } else { Output.endAtOnce() }
        }
        try await kafka.withConnection(topics: [topic]) { client, connection in
            if output == .table { try Output.send(Array(RecordFormat.tableHeader.utf8)) }
            // Records on the terminal show the progress themselves, as may the reader of a pipe.
            try await Progress.during("reading \(topic)", if: Output.isFile) {
                guard decode else { return try await read(with: client, as: format, until: stop) }
                try await schemas.withDecoder(kafka.shared, beside: connection) {
                    try await read(with: client, as: format, by: SchemaPrinter($0), until: stop)
                }
            }
        }
        withExtendedLifetime(trap) {}
    }

    private func read(
        with client: KafkaClient,
        as format: RecordFormat,
        by printer: SchemaPrinter? = nil,
        until stop: StopRequest
    ) async throws {
        let starts = try await from.recordOffsets(
            in: topic,
            partitions: partition,
            committedOnly: !uncommitted,
            of: client
        )
        if case .offset(let offset) = from, starts.values.allSatisfy({ $0 < offset }) {
            Output.warn("offset \(offset) is past the end; write a time as 15m or in RFC 3339")
        }
        let wanted = partition.isEmpty ? nil : partition
        let end = uncommitted ? OffsetQuery.end : .committedEnd
        let ends =
            follow
            ? [:] : try await client.partitions.offsets(of: end, in: topic, partitions: wanted)
        let firsts = starts.byPartition(of: topic)
        var configuration =
            if let group {
                ConsumerConfiguration(group: group, topics: [topic])
            } else if follow, partition.isEmpty {
                ConsumerConfiguration(topics: [topic])
            } else {
                ConsumerConfiguration(partitions: firsts.keys)
            }
        configuration.initialOffsets = firsts
        if let group, from != .start, try await !start(group, at: starts, client) {
            configuration.initialOffsets = [:]
        }
        if case .offset(let offset) = from {
            for (partition, start) in configuration.initialOffsets where start > offset {
                Self.warn(of: partition, skipping: offset..<start)
            }
        }
        configuration.onSkip = { Self.warn(of: $0, skipping: $1) }
        configuration.endOffsets = follow ? nil : ends.byPartition(of: topic)
        configuration.isolation = uncommitted ? .readUncommitted : .readCommitted
        configuration.commitPolicy = .manual
        try await client.withConsumer(configuration) { consumer in
            stop.attach(consumer)
            guard try await printRecords(from: consumer, as: format, by: printer), group != nil
            else { return }
            // Transaction markers advance a position without a record.
            if consumer.positions.contains(where: { $0.value != firsts[$0.key] ?? 0 }) {
                try await consumer.commitIfPossible()
            }
        }
    }

    private static func warn(
        of partition: MartletClient.TopicPartition,
        skipping offsets: Range<Int64>
    ) {
        Output.warn(
            "skipped offsets \(offsets.lowerBound) to \(offsets.upperBound - 1) of partition \(partition.partition), which retention or a trim has deleted"
        )
    }

    /// Commits where a new group starts, so that a partition without an offset is one that was added later.
    ///
    /// - Returns: False if the group has started before.
    private func start(
        _ group: String,
        at starts: [Int32: Int64],
        _ client: KafkaClient
    ) async throws -> Bool {
        let committed = try await client.groups.committedOffsets(of: group)
        guard !committed.contains(where: { $0.topic == topic }) else { return false }
        let offsets = starts.map {
            MartletClientCore.CommittedOffset(topic: topic, partition: $0.key, offset: $0.value)
        }
        do throws(KafkaClientError) {
            try await client.groups.commit(offsets, of: group)
        } catch {
            // A group with members takes commits only from them.
            guard error.code == .unknownMemberID else { throw error }
        }
        return true
    }

    /// Commits each batch once all of it is written; false if the limit was reached.
    private func printRecords(
        from consumer: Consumer,
        as format: RecordFormat,
        by printer: SchemaPrinter?
    ) async throws -> Bool {
        var printer = printer
        let limit = count ?? .max
        var printed = 0
        for try await batch in consumer.batches(maxRecords: Self.batchRecords) {
            let wanted = batch.prefix(limit - printed)
            var bytes: [UInt8] = []
            for record in wanted {
                let (fields, partition) = (record.wireRecord, record.partition)
                if printer == nil {
                    format.write(fields, topic, partition, into: &bytes)
                } else {
                    try await printer?.write(fields, topic, partition, as: format, into: &bytes)
                }
            }
            try Output.send(bytes)
            printed += wanted.count
            Progress.update("read \(Count.of(printed, "record")) from \(topic)")
            if group != nil {
                let unprinted = batch.dropFirst(wanted.count).map { ($0.topicPartition, $0.offset) }
                try await consumer.commitIfPossible(
                    unprinted.isEmpty
                        ? nil : consumer.positions.merging(unprinted, uniquingKeysWith: min)
                )
            }
            guard printed < limit else { return false }
        }
        return true
    }
}

extension [Int32: Int64] {
    fileprivate func byPartition(of topic: String) -> [MartletClient.TopicPartition: Int64] {
        reduce(into: [:]) { $0[.init(topic: topic, partition: $1.key)] = $1.value }
    }
}

/// Passes a signal on to the consumer, which may not exist yet.
private final class StopRequest: Sendable {
    private let state = Mutex<(isRequested: Bool, consumer: Consumer?)>((false, nil))

    func request() {
        state.withLock { state in
            state.isRequested = true
            state.consumer?.stop()
        }
    }

    func attach(_ consumer: Consumer) {
        state.withLock { state in
            state.consumer = consumer
            if state.isRequested { consumer.stop() }
        }
    }
}

extension Consume: TakesBytes {
    var data: [ByteArgument?] { [format] }
}
