import ArgumentParser
import MartletCLISupport
import MartletMirroring
import MartletResources

struct MirrorPromote: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "promote",
        abstract: "End the mirroring, and make the target's copies writable.",
        discussion: """
            It refuses unless it can verify that the target has caught up. Without the source, it needs
            --accept failover. It fences a mirror that is still running, and cannot be undone.
            Without --topics and --keyspaces, it promotes every copy on the target.
            """
    )

    @OptionGroup var options: MirrorOptions
    @OptionGroup var confirmation: Confirmation
    @OptionGroup var output: OutputOptions

    func run() async throws {
        let risks: [String] = confirmation.acceptedRisks
        guard !options.redis else {
            return try await RedisSides(options, needsSource: false, accepting: risks).promote(
                confirmation,
                output
            )
        }
        let (settings, source, target) = try await options.resolve(
            sourceTimeout: 10,
            accepting: risks
        )
        let report = try await MirrorReport.read(settings, target)
        guard report.copies.contains(where: { $0.isPromotable || $0.state == .promoted }) else {
            throw CommandFailure(
                failure: "there is nothing to promote",
                cause: "the target has no mirrored topic or keyspace that is selected",
                fix: "check the target and the selection with 'martlet mirror status'"
            )
        }
        let approved: LossPlan = report.plan
        let isPreviewed = confirmation.isInteractive && output.format == .table
        if !confirmation.dryRun, isPreviewed || approved.objections != nil {
            report.show(as: output.format)
        }
        guard try confirmation.approve(approved) else { return report.show(as: output.format) }
        if source.isGiven, confirmation.isInteractive,
            let cause = try await MirrorReport.read(settings, target).plan.objections
        {
            throw CommandFailure(
                failure: "the source changed while the question was open; nothing was promoted",
                cause: cause,
                fix: "stop the source's clients, and run the command again"
            )
        }
        let compared = try await promote(report, settings, target)
        guard let cause = compared.plan.objections else { return }
        throw CommandFailure(
            failure: "the target was promoted, but may lack writes that the source took meanwhile",
            cause: cause,
            fix: "stop the source's clients, and repeat their last writes on the target"
        )
    }

    /// Returns the comparison with what the source took during the promotion.
    private func promote(
        _ earlier: MirrorReport,
        _ settings: MirrorSettings,
        _ target: MirrorSide
    ) async throws -> MirrorReport {
        var (report, compared) = (earlier, earlier)
        var warnings: [String] = []
        do {
            let promoted: [MirrorReport.Copy] = try await Promotion(settings).run(
                earlier.copies,
                acceptsIncomplete: confirmation.acceptedRisks.contains("incomplete-copy"),
                warn: { warnings.append($0) }
            )
            let done = Set(promoted.map { [$0.kind.rawValue, $0.name] })
            report.copies =
                promoted + earlier.copies.filter { !done.contains([$0.kind.rawValue, $0.name]) }
        } catch {
            for warning in warnings { Output.warn(warning) }
            Output.warn("the promotion is not complete: run the command again")
            throw try await target.explain(error)
        }
        report.warnings += warnings
        await report.addLateWrites(settings, to: &compared)
        report.show(as: output.format, promotedFrom: compared)
        return compared
    }
}
