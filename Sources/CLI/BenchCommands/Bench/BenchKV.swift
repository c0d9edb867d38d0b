import ArgumentParser
import MartletBytes
import MartletCLISupport
import MartletClientCore
import MartletEtcdWire
import MartletKeyspaceModel
import MartletNodeSettings
import MartletWorkloads

struct BenchKV: AsyncParsableCommand {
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
    var op = LoadPlan.Operation.put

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
        var plan = try plan(for: target)
        do {
            plan.token = try await logIn(to: target)
            if prepare {
                try await Progress.during("writing every key") { try await writeAllKeys(of: plan) }
                // A token lasts only a few minutes.
                plan.token = try await logIn(to: target)
            }
            let report = try await Progress.during("running the benchmark") {
                try await LoadGenerator.run(plan)
            }
            let summary = BenchReport(plan: plan, report: report)
            summary.value.show(as: output.format) { print(summary.text) }
            if report.errors > 0 { throw ExitCode.failure }
        } catch let error as ClientError {
            throw await target.explain(error)
        }
    }

    /// Returns a password's token, and throws if a login is missing or rejected.
    private func logIn(to target: EtcdTarget) async throws -> ByteSlice? {
        try await target.withClient(at: target.connection.addresses) { client in
            if let user = target.connection.access.user { return try await client.token(of: user) }
            do throws(ClientError) {
                let probe = RangeRequest(key: "bench/", serializable: true)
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

    private static func operation(_ name: String) throws -> LoadPlan.Operation {
        guard let operation = LoadPlan.Operation(rawValue: name) else {
            let names = LoadPlan.Operation.allCases.map(\.rawValue).joined(separator: ", ")
            throw ValidationError("expected one of \(names)")
        }
        return operation
    }

    private func plan(for target: EtcdTarget) throws(CLIError) -> LoadPlan {
        var plan = LoadPlan(endpoints: target.connection.addresses)
        plan.access = target.connection.access
        plan.keyspaceName = target.keyspace
        plan.operation = op
        plan.connections = try Bench.within(1...Self.connectionsMax, connections, "--connections")
        plan.outstanding = try Bench.within(1...Self.outstandingMax, outstanding, "--outstanding")
        plan.threads = try Bench.within(1...Self.threadsMax, threads, "--threads")
        plan.keySpace = try Bench.within(1...Self.keySpaceMax, keySpace, "--key-space")
        plan.keyBytes = try Bench.within(Self.keyBytes, keyBytes, "--key-bytes")
        plan.valueBytes = try Bench.within(0...Self.valueBytesMax, valueBytes, "--value-bytes")
        plan.isRandom = random
        plan.seed = seed
        plan.rate = try rate.map { (rate) throws(CLIError) in
            try Bench.within(0.001...Self.rateMax, rate, "--rate")
        }
        plan.end = try Bench.end(count, duration, countByDefault: 10_000)
        return plan
    }

    private func writeAllKeys(of plan: LoadPlan) async throws {
        var writing = plan
        writing.operation = .put
        writing.isRandom = false
        writing.rate = nil
        writing.end = .count(plan.keySpace)
        writing.outstanding = max(plan.outstanding, Self.preparingOutstanding / plan.connections)
        let report = try await LoadGenerator.run(writing)
        guard report.errors == 0 else {
            throw ClientError.refused(
                code: report.refused.keys.min() ?? 4,
                "\(report.errors) of \(plan.keySpace) keys could not be written"
            )
        }
    }
}

/// The limits of one load generator process.
extension BenchKV {
    private static let connectionsMax = 10_000
    private static let outstandingMax = 100_000
    private static let threadsMax = 64
    private static let keySpaceMax = 1_000_000_000
    private static let keyBytes = 16...1_024
    private static let valueBytesMax = 1 << 20
    private static let rateMax = 10_000_000.0

    /// Puts in flight over all connections during `--prepare`.
    private static let preparingOutstanding = 256
}
