package import ArgumentParser
package import MartletResources

#if canImport(Glibc)
import Glibc
#endif

/// The options of a destructive command.
///
/// Without a terminal, the command proceeds without asking.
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

    /// Shows a plan, and returns whether to carry it out, which is false in a dry run.
    ///
    /// - Parameters:
    ///   - plan: What the command verified.
    ///   - name: What the user must type instead of "yes", if a whole resource is deleted.
    /// - Returns: False in a dry run.
    /// - Throws: If a risk was not accepted, or the user declines. A dry run only warns of such a risk.
    package func approve(_ plan: LossPlan, typing name: String? = nil) throws -> Bool {
        var plan = plan
        plan.accept(acceptedRisks)
        for text in plan.effects + plan.risks.filter(\.isAccepted).map(\.description) {
            Output.warn(text)
        }
        if !plan.unaccepted.isEmpty {
            let cause = plan.unaccepted.map(\.description).joined(separator: "; ")
            let flags = plan.namesToAccept.map { "--accept \($0)" }.joined(separator: " ")
            let fixes = Set(plan.unaccepted.map(\.fix)).sorted() + ["or add \(flags)"]
            let fix = fixes.joined(separator: "; ")
            guard dryRun else {
                throw CommandFailure(failure: "refusing to \(plan.action)", cause: cause, fix: fix)
            }
            Output.warn("this would be refused: \(cause); \(fix)")
        }
        if dryRun { return false }
        if let name { try askForName("", name) } else { try ask("Really \(plan.action)?") }
        return true
    }

    /// Whether `ask` prompts.
    ///
    /// With standard error redirected, nobody would see the question.
    package var isInteractive: Bool {
        !yes && isatty(STDIN_FILENO) == 1 && isatty(STDERR_FILENO) == 1
    }

    /// Asks a yes-or-no question, and throws unless the answer is yes.
    package func ask(_ question: String) throws(ExitCode) {
        guard isInteractive else { return }
        let answer = Self.prompt("\(question) [y/N] ")
        guard ["y", "yes"].contains(answer?.lowercased()) else { throw Self.cancel() }
    }

    /// Warns of each way in which a change deletes data, and asks unless this is a dry run.
    package func accept(_ losses: [String]) throws(ExitCode) {
        for loss in losses { Output.warn(loss) }
        if !dryRun, !losses.isEmpty { try ask("Continue?") }
    }

    /// Asks the user to type the name of a whole topic, group or keyspace before it is deleted.
    package func askForName(_ kind: String, _ name: String) throws(ExitCode) {
        guard !yes, isatty(STDIN_FILENO) == 1 else { return }
        let question = "This permanently deletes \(kind) \(name). Type its name to confirm: "
        guard Self.prompt(question) == name else { throw Self.cancel() }
    }

    private static func prompt(_ text: String) -> String? {
        Output.writeError(TerminalText.escape(text))
        return readLine()
    }

    private static func cancel() -> ExitCode {
        Output.writeError("cancelled; nothing was changed\n")
        return .failure
    }
}
