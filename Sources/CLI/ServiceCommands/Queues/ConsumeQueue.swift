import ArgumentParser
import MartletCLISupport
import MartletClient
import MartletClientCore
import MartletHost

struct ConsumeQueue: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "consume",
        abstract: "Take records from a queue, print them and acknowledge them.",
        discussion: """
            Examples:
              martlet queue consume workers jobs                  until no record is waiting
              martlet queue consume workers jobs -n 1 -o json     one record, with its delivery count
              martlet queue consume workers jobs -n 5 --ack reject

            --format expands \(RecordFormat.syntax).
            """
    )

    enum Outcome: String, ExpressibleByArgument, CaseIterable { case accept, release, reject }

    /// How long the queue must be empty before the command ends.
    private static let idleTimeout = Duration.seconds(1)

    /// The default of `share.partition.max.record.locks`, beyond which a partition delivers no more.
    private static let batchRecordsMax = 2_000

    /// Batches shrink if one takes longer to print, because other members could work on its records.
    private static let batchTime = Duration.milliseconds(100)

    @Argument(help: "The queue's name.")
    var name: String

    @Argument(help: "The topics to consume.", completion: .topic)
    var topics: [String]

    @Flag(name: .shortAndLong, help: "Wait for new records until interrupted.")
    var follow = false

    @Option(name: .customShort("n"), help: "Stop after this many records.")
    var count: Int?

    @Option(help: "How to acknowledge each printed record; release needs -n.")
    var ack = Outcome.accept

    @Option(
        name: .shortAndLong,
        help: "The output format; json is one object per line. (default: raw values)"
    )
    var output: OutputFormat?

    @Option(help: "A template for each record.")
    var format: ByteArgument?

    @OptionGroup(title: "Connection") var kafka: KafkaOptions

    func validate() throws {
        if output != nil, format != nil {
            throw ValidationError("--output and --format cannot be combined.")
        }
        if let count, count < 1 { throw ValidationError("-n must be at least 1.") }
        if ack == .release, count == nil {
            throw ValidationError("--ack release needs -n: a released record comes back.")
        }
    }

    func run() async throws {
        let format = try RecordFormat(template: format?.escaped, output: output)
        var configuration = ShareConsumerConfiguration(group: name, topics: Set(topics))
        configuration.recordLimit = count ?? .max
        configuration.idleTimeout = follow ? nil : Self.idleTimeout
        try await Queues.withAdmin(kafka, topics: topics) { _, client in
            for topic in topics { _ = try await client.topics.describe(topic) }
            if output == .table { try Output.send(Array(RecordFormat.tableHeader.utf8)) }
            do {
                try await client.withShareConsumer(configuration) {
                    try await consume($0, as: format)
                }
            } catch let error as MartletError {
                throw CommandFailure(
                    failure: error.message,
                    cause: error.code == .acknowledgementFailed
                        ? "a lock expired or a leader changed, so the records may be delivered again"
                        : "the consumer has failed",
                    fix: "martlet queue describe \(name)"
                )
            }
        }
    }

    private func consume(_ consumer: ShareConsumer, as format: RecordFormat) async throws {
        let trap = SignalTrap { isFirst in
            if isFirst { consumer.stop() } else { Output.endAtOnce() }
        }
        defer { withExtendedLifetime(trap) {} }
        // Records are released only at the end, or the same one would be printed again and again.
        var released: [ShareDelivery] = []
        // Batches start at one record, so that an early failure uses up few deliveries.
        var (remaining, limit) = (count ?? .max, 1)
        while remaining > 0,
            case let batch = try await consumer.nextBatch(atMost: min(limit, remaining)),
            !batch.isEmpty
        {
            var bytes: [UInt8] = []
            for delivery in batch { Self.write(delivery, as: format, into: &bytes) }
            // After a failure, closing the consumer releases the records.
            let time = try ContinuousClock().measure { try Output.send(bytes) }
            switch ack {
            case .accept: consumer.acknowledge(batch, as: .accept)
            case .reject: consumer.acknowledge(batch, as: .reject)
            case .release: released += batch
            }
            remaining -= batch.count
            limit =
                time < Self.batchTime
                ? min(limit + batch.count, Self.batchRecordsMax) : (batch.count + 1) / 2
        }
        consumer.stop()
        consumer.acknowledge(released, as: .release)
        try await consumer.commit()
    }

    private static func write(
        _ delivery: ShareDelivery,
        as format: RecordFormat,
        into bytes: inout [UInt8]
    ) {
        let record = delivery.record
        guard format == .json || format == .yaml else {
            return format.write(record.wireRecord, record.topic, record.partition, into: &bytes)
        }
        let object = RecordFormat.object(record.wireRecord, record.topic, record.partition)
            .appending([.init(name: "delivery_count", value: .integer(delivery.deliveryCount))])
        bytes += ((format == .json ? object.json : OutputValue.list([object]).yaml) + "\n").utf8
    }
}

extension ConsumeQueue: TakesBytes {
    var data: [ByteArgument?] { [format] }
}
