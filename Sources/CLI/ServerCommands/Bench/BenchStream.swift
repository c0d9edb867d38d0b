import MartletCLISupport
import MartletNodeSettings
import ArgumentParser
import MartletClientCore
import MartletKafkaWire
import MartletStreams
import MartletWorkloads

struct BenchStream: AsyncParsableCommand {
    enum Operation: String { case produce, consume }

    static let configuration = CommandConfiguration(
        commandName: "stream",
        abstract: "Benchmark producing to a topic, or consuming all of it.",
        discussion: """
            Works with any Kafka-compatible server. The records stay in the topic. A batch that fails \
            with a retriable error, such as a leader change, is retried and counted by error code.

            Examples:
              martlet topic create bench --partitions 12
              martlet bench stream bench --connections 3 --duration 10
              martlet bench stream bench --op consume
            """
    )

    @Argument(help: "The topic, which must exist.", completion: .topic)
    var topic: String

    @Option(help: "produce or consume.", transform: operation)
    var op = Operation.produce

    @Option(help: "The number of connections, with at least one to each partition leader.")
    var connections = 1

    @Option(help: "Batches in flight per connection.")
    var outstanding = 5

    @Option(help: "The number of records to produce. (default: 100000)")
    var count: Int?

    @Option(
        help: ArgumentHelp("Run for this long instead of --count records.", valueName: "duration"),
        transform: UnitArgument.fractionalSeconds
    )
    var duration: Double?

    @Option(
        help: ArgumentHelp("The value size. (default: 1024)", valueName: "size"),
        transform: UnitArgument.bytes
    )
    var recordBytes = 1_024

    @Option(help: "Records per batch. Each request carries one batch.")
    var batchRecords = 64

    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection") var kafka: KafkaOptions

    private static func operation(_ name: String) throws -> Operation {
        guard let operation = Operation(rawValue: name) else {
            throw ValidationError("expected produce or consume")
        }
        return operation
    }

    func run() async throws {
        Bench.warnOfDevelopmentBuild()
        try await kafka.withConnection(topics: [topic]) { client, _ in
            let load = try load(with: client)
            let report = try await Progress.during("running the benchmark") {
                op == .produce ? try await load.produce() : try await load.consume()
            }
            value(report).show(as: output.format) { print(text(report)) }
            let denied = KafkaErrorCode.topicAuthorizationFailed
            if let count = report.refused[denied.description] {
                throw KafkaClientError.refused(denied, "\(count) of the batches were denied")
            }
            if report.errors > 0 { throw ExitCode.failure }
        }
    }

    private func load(with client: KafkaClient) throws(CLIError) -> StreamLoad {
        var load = StreamLoad(topic: topic, client)
        load.workload.connections = try Bench.within(1...1_000, connections, "--connections")
        load.workload.concurrency = try Bench.within(1...1_000, outstanding, "--outstanding")
        let size = try Bench.within(0...1_000_000, recordBytes, "--record-bytes")
        load.topic.valueBytes = size...size
        load.topic.batchRecords = try Bench.within(1...100_000, batchRecords, "--batch-records")
        let batchBytes = recordBytes * batchRecords
        _ = try Bench.within(
            0...RecordLimits.batchBytesMax,
            batchBytes,
            "--record-bytes × --batch-records"
        )
        try Bench.setEnd(of: &load.workload, count, duration, countByDefault: 100_000)
        load.workload.count = load.workload.count.map { ($0 + batchRecords - 1) / batchRecords }
        return load
    }

    private func value(_ report: LoadReport) -> OutputValue {
        [
            "operation": .text(op.rawValue), "records": .integer(report.completed),
            "bytes": .integer(report.bytes), "errors": .integer(report.errors),
            "refused": .counts(report.refused), "unanswered": .integer(report.unanswered),
            "seconds": .decimal(report.seconds), "records_per_second": .decimal(report.throughput),
            "megabytes_per_second": .decimal(Double(report.bytes) / report.seconds / 1e6),
            "latency_ms": report.latency.value,
        ]
    }

    private func text(_ report: LoadReport) -> String {
        let megabytes = Double(report.bytes) / report.seconds / 1e6
        let lines = [
            "\(op.rawValue): \(report.completed) records in \(NumberText.decimal(report.seconds, 3)) s,"
                + " \(report.errors) batches failed",
            "  \(NumberText.decimal(report.throughput, 0)) records/s,"
                + " \(NumberText.decimal(megabytes, 1)) MB/s",
            "  request latency ms: \(report.latency.text)",
        ]
        return (lines + report.failureLines()).joined(separator: "\n")
    }
}
