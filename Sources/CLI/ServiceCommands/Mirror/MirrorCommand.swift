import ArgumentParser
import MartletCLISupport
import MartletHost
import MartletMirroring
import MartletResources

struct MirrorCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mirror",
        abstract:
            "Copy topics, group offsets, keyspaces and the store to another cluster continuously.",
        discussion: """
            Either cluster can be Martlet, Kafka or etcd. A Martlet target keeps the source's offsets,
            and is read-only until it is promoted.

              martlet mirror run --source east --target west --topics '*' --keyspaces '*'
              martlet mirror status --source east --target west
              martlet mirror promote --source east --target west

            With --redis, these commands follow a Redis or Valkey server as its replica.
            """,
        subcommands: [
            MirrorRun.self, MirrorStatus.self, MirrorPromote.self, MirrorPreflight.self,
            MirrorImportACLs.self,
        ]
    )
}

struct MirrorStatus: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "status",
        abstract: "Show how far the target's copies are behind the source.",
        discussion: """
            The target is by default the current context's cluster, or the local node's.
            Without --topics and --keyspaces, it shows everything that the target's mirrors select.
            Exits with 2 if a copy is blocked or something is omitted, or with 124 if --wait runs out.
            """
    )

    @Option(
        help: ArgumentHelp(
            "Wait this long for the target to catch up, and fail if it does not.",
            valueName: "duration"
        ),
        transform: UnitArgument.seconds
    )
    var wait: Int?

    @OptionGroup var accepted: AcceptedOmissions
    @OptionGroup var options: MirrorOptions
    @OptionGroup var output: OutputOptions

    func validate() throws {
        guard (0...1_000_000).contains(wait ?? 0) else {
            throw ValidationError("--wait takes a number of seconds from 0 to 1000000.")
        }
    }

    func run() async throws {
        var options = options
        try options.target.useDefaultCluster()
        guard !options.redis else {
            return try await RedisSides(options, needsSource: true, accepting: accepted.names)
                .showStatus(wait: wait, output)
        }
        let (settings, source, target) = try await options.resolve(
            sourceTimeout: 10,
            accepting: accepted.names
        )
        if wait != nil, !source.has(.etcd) { try source.require(.kafka, for: "for --wait") }
        let deadline = ContinuousClock.now + .seconds(wait ?? 0)
        let report = try await Self.caughtUpReport(settings, target, by: deadline)
        report.show(as: output.format)
        guard let wait, !report.isCaughtUp else {
            if report.copies.contains(where: \.isBlocked) || !report.omissions.unaccepted.isEmpty {
                throw ExitCode.differs
            }
            return
        }
        let differences: [String] = report.differences.map(\.description)
        let cause: String? = report.sourceProblem.map { "the source cannot be compared: \($0)" }
        throw CommandFailure(
            .timedOut,
            failure: "the target has not caught up within \(wait) s",
            cause: cause
                ?? (differences.isEmpty
                    ? "it has no copies, or a promotion was interrupted"
                    : differences.abridged(separator: "; ")),
            fix: cause != nil
                ? "check the source's endpoints, CA file and login"
                : report.plan.advice ?? "start the mirror, or repeat the promotion"
        )
    }

    /// Until the deadline it also waits out the target's errors, such as those of an election.
    private static func caughtUpReport(
        _ settings: MirrorSettings,
        _ target: MirrorSide,
        by deadline: ContinuousClock.Instant
    ) async throws -> MirrorReport {
        while true {
            do {
                let isLast = ContinuousClock.now >= deadline
                let isWorthComparing =
                    isLast
                    ? true
                    : try await MirrorReport.read(settings, target, depth: .positions).isCaughtUp
                if isWorthComparing {
                    let report = try await MirrorReport.read(settings, target)
                    if report.isCaughtUp || isLast { return report }
                }
            } catch {
                guard let failure = error as? CommandFailure, failure.exitCode != .denied,
                    ContinuousClock.now < deadline
                else { throw error }
            }
            try await Task.sleep(for: .milliseconds(300))
        }
    }
}
