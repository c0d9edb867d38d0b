import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletEtcdWire
import MartletModel
import MartletNodeSettings
import MartletWorkloads

struct BenchKV: AsyncParsableCommand {
    enum Operation: String, CaseIterable {
        case put, range
        case rangeSerializable = "range-serializable"
        case txn
    }

    static let configuration = CommandConfiguration(
        commandName: "kv",
        abstract: "Benchmark single-key puts, reads or transactions.",
        discussion: """
            Without --rate, each response triggers the next request (closed loop), which measures peak \
            throughput. With --rate, requests follow a fixed schedule (open loop), and latency is \
            measured from the scheduled time.

            Examples:
              martlet bench kv --op put --connections 10 --outstanding 10 --count 100000
              martlet bench kv --op range --prepare --key-space 1000 --rate 5000 --duration 10
            """
    )

    @Option(help: "put, range, range-serializable or txn.", transform: operation)
    var op = Operation.put

    @Option(
        name: [.customLong("connections"), .customLong("clients")],
        help: "The number of connections, spread over the endpoints."
    )
    var connections = 1

    @Option(help: "Requests in flight per connection.")
    var outstanding = 1

    @Option(help: "The number of requests. (default: 10000)")
    var count: Int?

    @Option(
        help: ArgumentHelp("Run for this long instead of --count requests.", valueName: "duration"),
        transform: UnitArgument.fractionalSeconds
    )
    var duration: Double?

    @Option(help: "Requests per second, regardless of responses.")
    var rate: Double?

    @Option(help: "The number of distinct keys.")
    var keySpace = 1

    @Option(
        help: ArgumentHelp("The key size. (default: 24)", valueName: "size"),
        transform: UnitArgument.bytes
    )
    var keyBytes = 24

    @Option(
        help: ArgumentHelp("The value size. (default: 256)", valueName: "size"),
        transform: UnitArgument.bytes
    )
    var valueBytes = 256

    @Flag(help: "Choose keys at random instead of sequentially.")
    var random = false

    @Option(help: "The seed for --random.")
    var seed: UInt64 = 1

    @Option(help: "The number of load generator threads.")
    var threads = 1

    @Flag(help: "Write every key once before measuring.")
    var prepare = false

    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection") var etcd: EtcdOptions

    func run() async throws {
        Bench.warnOfDevelopmentBuild()
        let target = try etcd.target(.keyspace)
        try await target.connection.locate()
        var load = try load(for: target)
        do {
            load.token = try await logIn(to: target)
            if prepare {
                try await Progress.during("writing every key") { try await writeAllKeys(of: load) }
                // A token lasts only a few minutes.
                load.token = try await logIn(to: target)
            }
            let report = try await Progress.during("running the benchmark") { try await load.run() }
            let summary = BenchReport(options: self, report: report)
            summary.value.show(as: output.format) { print(summary.text) }
            let denied = Int(GRPCStatusCode.permissionDenied.rawValue)
            if let count = report.refused[String(denied)] {
                throw ClientError.refused(code: denied, "\(count) of the requests were denied")
            }
            if report.errors > 0 { throw ExitCode.failure }
        } catch let error as ClientError {
            throw await target.explain(error).needing([need(in: target.keyspace)])
        }
    }

    private func need(in keyspace: String?) -> Denial.Need {
        let operations: String =
            op == .put ? "write" : op == .txn || prepare ? "read,write" : "read"
        let keys = [(key: ByteSlice(KVLoad.keyPrefix), end: ByteSlice.empty)]
        return Denial.Need(operations, onKeys: keys, in: keyspace)
    }

    /// Returns a password's token, and throws if a login is missing or rejected.
    private func logIn(to target: EtcdTarget) async throws -> ByteSlice? {
        try await target.withClient(at: target.connection.addresses) { client in
            if let user = target.connection.access.user { return try await client.token(of: user) }
            do throws(ClientError) {
                let probe = RangeRequest(key: ByteSlice(KVLoad.keyPrefix), serializable: true)
                let _: RangeResponse = try await client.call(.range, probe)
            } catch {
                // Any other rejection is counted with the benchmark's own requests.
                if error.reason == .loginRequired || error.reason == .unauthenticated {
                    throw error
                }
            }
            return nil
        }
    }

    private static func operation(_ name: String) throws -> Operation {
        guard let operation = Operation(rawValue: name) else {
            let names = Operation.allCases.map(\.rawValue).joined(separator: ", ")
            throw ValidationError("expected one of \(names)")
        }
        return operation
    }

    private func load(for target: EtcdTarget) throws(CLIError) -> KVLoad {
        let connection = target.connection
        var load = KVLoad(connection.addresses, keyspace: target.keyspace, connection.access)
        var workload = load.workload
        workload.weights = [op == .put ? .put : op == .txn ? .txn : .get: 1]
        workload.keys.isSerializable = op == .rangeSerializable
        workload.connections = try Bench.within(Self.connections, connections, "--connections")
        load.outstanding = try Bench.within(Self.outstanding, outstanding, "--outstanding")
        load.threads = try Bench.within(Self.threads, threads, "--threads")
        workload.keys.count = try Bench.within(WorkloadLimits.keyCount, keySpace, "--key-space")
        workload.keys.keyBytes = try Bench.within(Self.keyBytes, keyBytes, "--key-bytes")
        let size = try Bench.within(WorkloadLimits.valueBytes, valueBytes, "--value-bytes")
        workload.keys.valueBytes = size...size
        workload.keys.distribution = random ? .uniform : .sequential
        workload.seed = seed
        if let rate { workload.rate = try Bench.within(WorkloadLimits.rate, rate, "--rate") }
        try Bench.setEnd(of: &workload, count, duration, countByDefault: 10_000)
        load.workload = workload
        return load
    }

    private func writeAllKeys(of load: KVLoad) async throws {
        var writing = load
        writing.workload.weights = [.put: 1]
        writing.workload.keys.distribution = .sequential
        writing.workload.rate = nil
        writing.workload.count = keySpace
        writing.outstanding = max(outstanding, Self.preparingOutstanding / connections)
        let report = try await writing.run()
        guard report.errors == 0 else {
            throw ClientError.refused(
                code: report.refused.keys.compactMap { Int($0) }.min() ?? 4,
                "\(report.errors) of \(keySpace) keys could not be written"
            )
        }
    }
}

/// The limits of one load generator process.
extension BenchKV {
    private static let connections = 1...10_000
    private static let outstanding = 1...100_000
    private static let threads = 1...64
    private static let keyBytes = 16...1_024

    /// Puts in flight over all connections during `--prepare`.
    private static let preparingOutstanding = 256
}
