package import ArgumentParser
import MartletHost
package import MartletResources

/// The options of a destructive command.
///
/// Unless standard input is a terminal, the command does not ask. Only `--accept` overrides a risk.
package struct Confirmation: ParsableArguments {
    package init() {}

    @Flag(name: .shortAndLong, help: "Do not ask for confirmation.")
    package var yes = false

    @Flag(help: "Show what would change, and change nothing.")
    package var dryRun = false

    @Option(
        name: .customLong("accept"),
        help: ArgumentHelp(
            "Proceed despite this loss or unknown, which the plan names. Can be repeated.",
            valueName: "risk"
        )
    )
    package var acceptedRisks: [String] = []

    /// Splits `--accept a,b`, which is how the admin API takes the names.
    package mutating func validate() {
        acceptedRisks = acceptedRisks.flatMap { $0.split(separator: ",").map(String.init) }
    }

    /// Shows a plan, and returns whether to carry it out, which is false in a dry run.
    ///
    /// - Parameters:
    ///   - plan: What the command verified.
    ///   - name: What the user must type instead of "yes", if a whole resource is deleted.
    ///   - isSelfEvident: Whether the effects only restate the command, as they do if there is a `name`.
    ///     Then only a prompt or a dry run shows them.
    /// - Returns: False in a dry run.
    /// - Throws: If a risk was not accepted, or the user declines. A dry run only warns of such a risk.
    package func approve(
        _ plan: LossPlan,
        typing name: String? = nil,
        isSelfEvident: Bool = false
    ) throws -> Bool {
        var plan = plan
        plan.accept(acceptedRisks)
        noteUnusedNames(in: plan)
        let accepted = plan.risks.filter(\.isAccepted).map(\.description)
        let warnings = plan.effects + accepted
        let refusal = Self.refusal(of: plan)
        guard !dryRun else {
            for text in warnings { Output.warn(text) }
            if let refusal {
                Output.warn("this would be refused: \(refusal.cause); \(refusal.fix)")
            }
            DryRunPlan.record(plan)
            return false
        }
        if let refusal { throw CommandFailure(refusal) }
        guard isInteractive else {
            for text in accepted { Output.warn(text) }
            if !isSelfEvident, name == nil { PendingEffects.record(plan.effects) }
            return true
        }
        if !plan.isEmpty || name != nil {
            try Self.confirm(plan.action, warnings, typing: name)
            // Otherwise standard error is a log, which has not seen the plan.
            if Terminal.showsStandardError { return true }
        }
        for text in warnings { Output.warn(text) }
        return true
    }

    /// Approves an action that cannot be limited to what its plan showed.
    ///
    /// After a prompt, it builds the plan again, and throws if that has changed.
    package func approve(
        typing name: String? = nil,
        rechecking makePlan: () async throws -> LossPlan
    ) async throws -> Bool {
        let plan = try await makePlan()
        guard try approve(plan, typing: name) else { return false }
        guard isInteractive, try await makePlan() != plan else { return true }
        throw CommandFailure(
            failure: "refusing to \(plan.action)",
            cause: "what it would discard has changed since the plan was shown",
            fix: "nothing was changed; run the command again to see the new plan"
        )
    }

    /// Like `approve(typing:rechecking:)`, and also throws if another resource has taken the name.
    package func approve(
        typing name: String? = nil,
        rechecking makePlan: () async throws -> LossPlan,
        identity: () async throws -> some Equatable
    ) async throws -> Bool {
        guard isInteractive else { return try await approve(makePlan(), typing: name) }
        let shown = try await identity()
        guard try await approve(typing: name, rechecking: makePlan) else { return false }
        guard try await identity() != shown else { return true }
        throw CommandFailure(
            failure: "refusing to \(try await makePlan().action)",
            cause: "it was deleted or replaced while the question was shown",
            fix: "nothing was changed; check it, and run the command again"
        )
    }

    /// Whether the plan is shown before the action, which must then be checked as the server would.
    package var previews: Bool { dryRun || isInteractive }

    /// Whether `approve` prompts.
    package var isInteractive: Bool { !yes && Terminal.isPresent }

    /// A script may name a risk that arises only sometimes, so an unused name is not an error.
    private func noteUnusedNames(in plan: LossPlan) {
        for name in acceptedRisks where !plan.risks.contains(where: { $0.name == name }) {
            let similar = Suggestion.nearest(to: name, among: plan.namesToAccept)
            Output.note(
                "the plan has no risk '\(name)'" + (similar.map { "; did you mean '\($0)'?" } ?? "")
            )
        }
    }

    private static func refusal(of plan: LossPlan) -> CLIError? {
        guard !plan.unaccepted.isEmpty else { return nil }
        let flags = plan.namesToAccept.map { "--accept \($0)" }.joined(separator: " ")
        // The risk's own fix comes last, because it may end with a command to paste.
        return CLIError(
            failure: "refusing to \(plan.action)",
            cause: plan.refusalCause,
            fix: "to proceed anyway, add \(flags); otherwise \(plan.refusalFix)"
        )
    }

    private static func confirm(
        _ action: String,
        _ warnings: [String],
        typing name: String?
    ) throws(ExitCode) {
        let question =
            action.prefix(1).uppercased() + action.dropFirst() + "? "
            + (name.map { "Type '\($0)' to confirm: " } ?? "[y/N] ")
        let answer = Terminal.ask(warnings.map { "warning: \(Hints.completed($0))" } + [question])
        guard name.map({ answer == $0 }) ?? ["y", "yes"].contains(answer?.lowercased()) else {
            Output.writeError("cancelled; nothing was changed\n")
            throw .failure
        }
    }
}
