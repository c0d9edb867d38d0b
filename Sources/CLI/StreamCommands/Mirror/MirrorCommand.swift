import ArgumentParser
import MartletCLISupport
import MartletMirroring
import MartletUserInput

struct MirrorCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mirror",
        abstract: "Copy topics, group offsets and keyspaces to another cluster continuously.",
        discussion: """
            Either cluster can be Martlet, Kafka or etcd. A Martlet target keeps the source's offsets,
            and is read-only until it is promoted.

              martlet mirror run --source east --target west --topics '*' --keyspaces '*'
              martlet mirror status --source east --target west
              martlet mirror promote --target west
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
        discussion: "Without --topics and --keyspaces, it shows every copy on the target."
    )

    @Option(
        help: ArgumentHelp(
            "Wait this long for the target to catch up, and fail if it does not.",
            valueName: "duration"
        ),
        transform: UnitArgument.seconds
    )
    var wait: Int?

    @OptionGroup var options: MirrorOptions
    @OptionGroup var output: OutputOptions

    func validate() throws {
        guard (0...1_000_000).contains(wait ?? 0) else {
            throw ValidationError("--wait takes a number of seconds from 0 to 1000000.")
        }
    }

    func run() async throws {
        let (settings, source, target) = try await options.resolve(sourceTimeout: 10)
        if wait != nil, !source.has(.etcd) { try source.require(.kafka, for: "for --wait") }
        let deadline = ContinuousClock.now + .seconds(wait ?? 0)
        let report = try await Self.caughtUpReport(settings, target, by: deadline)
        report.show(as: output.format)
        guard let wait, !report.isCaughtUp else { return }
        throw CommandFailure(
            .timedOut,
            failure: "the target has not caught up within \(wait) s",
            cause: report.summary
                ?? "the source is still written to or unreachable, or the mirror is stopped or blocked",
            fix: "stop the source's clients, and check the log of 'martlet mirror run'"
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

struct MirrorPromote: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "promote",
        abstract: "End the mirroring, and make the target's copies writable.",
        discussion: """
            If the source is given and responds, it refuses unless the target has caught up. A failover
            needs only the target. It fences a mirror that is still running, and cannot be undone.
            Without --topics and --keyspaces, it promotes every copy on the target.
            """
    )

    @Flag(
        help:
            "Promote although the target differs from the source, or a keyspace's copy is incomplete."
    )
    var force = false

    @OptionGroup var options: MirrorOptions
    @OptionGroup var confirmation: Confirmation
    @OptionGroup var output: OutputOptions

    func run() async throws {
        let (settings, _, target) = try await options.resolve(sourceTimeout: 10)
        let report = try await MirrorReport.read(settings, target)
        let chosen = report.copies.filter { $0.isPromotable || $0.state == .promoted }
        guard !chosen.isEmpty else {
            throw CommandFailure(
                failure: "there is nothing to promote",
                cause: "the target has no mirrored topic or keyspace that is selected",
                fix: "check the target and the selection with 'martlet mirror status'"
            )
        }
        if !force, let copy = chosen.first(where: { $0.state == .incomplete }) {
            throw CommandFailure(
                failure:
                    "\(copy.kind.rawValue) '\(copy.name)' is not completely copied; nothing was promoted",
                cause: copy.kind == .topic
                    ? "a restore has not finished it"
                    : "its keys are not those of any one revision of the source",
                fix: "let the mirror or restore finish, select other copies, or add --force"
            )
        }
        let isPlanned = report.isSourceUp && !force
        if confirmation.dryRun {
            if isPlanned, let summary = report.summary {
                Output.warn("the promotion would be refused: \(summary)")
            }
            return report.show(as: output.format)
        }
        if isPlanned { try requireNoDifference(report) }
        if confirmation.isInteractive, output.format == .table { report.show(as: .table) }
        try confirmation.ask("Promote \(chosen.count) topics and keyspaces? This cannot be undone.")
        // The source may have taken writes while the question was open.
        if isPlanned, confirmation.isInteractive {
            try requireNoDifference(await MirrorReport.read(settings, target))
        }
        try await promote(chosen, of: report, settings, target)
    }

    private func promote(
        _ chosen: [MirrorReport.Copy],
        of earlier: MirrorReport,
        _ settings: MirrorSettings,
        _ target: MirrorSide
    ) async throws {
        var (report, compared) = (earlier, earlier)
        var warnings: [String] = []
        let others = report.copies.filter { !$0.isPromotable && $0.state != .promoted }
        do {
            report.copies =
                try await Promotion(settings).run(
                    chosen,
                    acceptsIncomplete: force,
                    warn: { warnings.append($0) }
                ) + others
        } catch {
            for warning in warnings { Output.warn(warning) }
            Output.warn("the promotion is not complete: run the command again")
            throw try await target.explain(error)
        }
        report.warnings += warnings
        await report.addLateWrites(settings, to: &compared)
        report.show(as: output.format, promotedFrom: compared)
        guard !force, earlier.isCaughtUp, let cause = compared.summary ?? compared.sourceProblem
        else { return }
        throw CommandFailure(
            failure: "the target was promoted, but may lack writes that the source took meanwhile",
            cause: cause,
            fix: "stop the source's clients, and repeat their last writes on the target"
        )
    }

    private func requireNoDifference(_ report: MirrorReport) throws {
        guard let summary = report.summary else { return }
        report.show(as: output.format)
        throw CommandFailure(
            failure: "the target has not caught up; nothing was promoted",
            cause: summary,
            fix:
                "stop the source's clients and run 'martlet mirror status --wait 120', or accept the loss with --force"
        )
    }
}
