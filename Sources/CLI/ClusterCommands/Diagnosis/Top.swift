import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletFormats
import MartletHost
import MartletMonitoring
import MartletResources

struct Top: AsyncParsableCommand {
    enum Rate: String, ExpressibleByArgument, CaseIterable { case bytes, requests }

    static let configuration = CommandConfiguration(
        commandName: "top",
        abstract: "Show the busiest tenants, partitions and keyspaces.",
        discussion: """
            On a terminal the tables refresh until Ctrl-C. Otherwise, and with --once or -o json, \
            one interval is measured. A tenant's admin sees only its own tenant.

            Example:
              martlet top --once --sort requests -n 5
            """
    )

    @Option(help: ArgumentHelp("The time over which rates are measured.", valueName: "duration"))
    var interval = "2s"

    @Option(
        name: [.customShort("n"), .long],
        help: ArgumentHelp("The most rows in each table.", valueName: "count")
    )
    var limit = 10

    @Option(help: ArgumentHelp("What the rows are sorted by.", valueName: "rate"))
    var sort = Rate.bytes

    @Flag(help: "Measure one interval and exit.")
    var once = false

    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection") var admin: AdminOptions

    func validate() throws {
        guard limit > 0 else { throw ValidationError("--limit must be at least 1.") }
    }

    func run() async throws {
        let pause = try Self.duration(interval)
        guard once || output.format != .table || !Screen.isAvailable else {
            return try await refresh(every: pause, admin.target())
        }
        try await admin.withClient { client, _ in
            let earlier = try await client.reports([.traffic])
            try await Task.sleep(for: pause)
            let later = try await client.reports([.traffic])
            let traffic = await traffic(from: earlier, to: later, client)
            traffic.value.show(as: output.format) { traffic.lines.forEach { print($0) } }
        }
    }

    /// Once it has connected, it outlasts the failure of its node: it connects and logs in again.
    private func refresh(every pause: Duration, _ target: EtcdTarget) async throws {
        var earlier: [MemberAnswer]?
        while true {
            var hasSampled = false
            do {
                try await target.withClient(at: target.connection.located()) { client in
                    while true {
                        let later = try await client.reports([.traffic])
                        if let earlier {
                            try Screen.draw(await traffic(from: earlier, to: later, client).lines)
                        } else {
                            try Screen.draw(["measuring"])
                        }
                        (earlier, hasSampled) = (later, true)
                        try await Task.sleep(for: pause)
                    }
                }
            } catch let error as ClientError {
                guard hasSampled || earlier != nil && error.isTransient else {
                    throw await target.explain(error)
                }
                try Screen.draw(["reconnecting: \(error)"])
                try await Task.sleep(for: pause)
            }
        }
    }

    private func traffic(
        from earlier: [MemberAnswer],
        to later: [MemberAnswer],
        _ client: EtcdClient
    ) async -> Traffic {
        let traffic = Traffic(from: earlier, to: later, order: sort == .bytes ? .bytes : .requests)
            .limited(to: limit)
        var names = PrefixNames()
        if traffic.keyspaces.map(\.resource.name).contains(where: PrefixNames.isNeeded) {
            await names.read(from: client)
        }
        return traffic.resolving(names)
    }

    /// A bare number is in seconds, as in top(1).
    private static func duration(_ text: String) throws(CLIError) -> Duration {
        guard
            let nanoseconds = Interval.nanoseconds(in: text)
                ?? Interval.nanoseconds(in: text + "s"),
            (100_000_000...3_600_000_000_000).contains(nanoseconds)
        else {
            throw CLIError(
                failure: "invalid value '\(text)' for --interval",
                cause: "expected a duration from 100ms to 1h",
                fix: "--interval 5s"
            )
        }
        return .nanoseconds(nanoseconds)
    }
}
