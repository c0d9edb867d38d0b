import MartletModel
import MartletResources
import Synchronization

/// Carries a dry run's plan to the command's JSON or YAML result, so that no command can leave it out.
enum DryRunPlan {
    private static let pending = Mutex<LossPlan?>(nil)

    static func record(_ plan: LossPlan) { pending.withLock { $0 = plan } }

    /// Adds the field `plan` to the first object that is shown after `record`.
    static func added(to result: OutputValue) -> OutputValue {
        guard result.tree.members?.contains(where: { $0.key == "plan" }) == false,
            let plan = pending.withLock({ $0.take() })
        else { return result }
        let risks: [OutputValue] = plan.risks.map {
            [
                "kind": .text($0.kind.rawValue), "name": .text($0.name),
                "description": .text($0.description), "fix": .text(Hints.completed($0.fix)),
                "accepted": .flag($0.isAccepted),
            ]
        }
        let value: OutputValue = [
            "action": .text(plan.action), "effects": .texts(plan.effects), "risks": .list(risks),
        ]
        return result.appending([OutputValue.Field(name: "plan", value: value)])
    }
}
