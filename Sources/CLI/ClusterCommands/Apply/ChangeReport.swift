import MartletCLISupport
import MartletHost
import MartletResources

/// Prints the changes of `apply` and `diff`.
struct ChangeReport {
    private let changes: [Change]
    private let isApplied: Bool

    init(_ changes: [Change], isApplied: Bool) {
        self.changes = changes
        self.isApplied = isApplied
    }

    /// Each change marked with `+`, `~` or `-` and followed by its fields and losses, and then a summary.
    var lines: [String] {
        guard !changes.isEmpty else { return ["no changes"] }
        let counts = [Change.Action.create, .update, .delete].map { action in
            "\(changes.count { $0.action == action }) "
                + (isApplied ? "\(action)d" : "to \(action)")
        }
        let details = changes.flatMap { change -> [String] in
            let losses = change.expectedLosses.map { "    ! \($0)" }
            return [Self.title(of: change)] + change.fields.map(Self.line) + losses
        }
        return details + [counts.joined(separator: ", ")]
    }

    func show(_ output: OutputOptions) {
        let value: OutputValue = [
            "applied": .flag(isApplied), "changes": .list(changes.map(Self.value)),
        ]
        value.show(as: output.format) { for line in lines { Output.message(line) } }
    }

    private static func title(of change: Change) -> String {
        let mark = change.action == .create ? "+" : change.action == .update ? "~" : "-"
        return "\(mark) \(change.kind.rawValue) \(change.path)"
    }

    private static func line(_ field: Change.Field) -> String {
        let text = { (value: String) in value.isEmpty ? "(not set)" : value }
        return "    \(field.name): " + (field.from.map { "\(text($0)) -> " } ?? "")
            + text(field.to ?? "")
    }

    private static func value(_ change: Change) -> OutputValue {
        [
            "action": .text(change.action.rawValue), "kind": .text(change.kind.rawValue),
            "tenant": .text(change.tenant), "name": .text(change.name),
            "fields": .list(
                change.fields.map {
                    ["name": .text($0.name), "from": .optional($0.from), "to": .optional($0.to)]
                }
            ),
            "destructive": .flag(change.isDestructive), "losses": .texts(change.expectedLosses),
        ]
    }
}
