public import MartletModel

/// What a forced recovery has made of each group.
public struct RecoveryReport: Sendable, Equatable {
    public enum Outcome: String, Sendable, CaseIterable {
        case lost, recreated, incomplete, discarded, recovered

        public var explanation: String {
            switch self {
            case .lost: "this node has no copy, so the group stays offline"
            case .recreated: "this node had no copy, so the group starts empty"
            case .incomplete:
                "this node's copy was damaged, outdated or still arriving, and may lack much data"
            case .discarded: "the damaged metadata does not name the group, so its data was deleted"
            case .recovered: "the group lacks at most the writes that had not reached this node"
            }
        }
    }

    public struct Group: Sendable, Equatable {
        public var name: String
        public var outcome: Outcome

        /// The end of the group's log on this node, before the recovery.
        public var lastIndex = LogIndex.zero
        public var lastTerm = Term.zero
    }

    public internal(set) var groups: [Group] = []
    public internal(set) var removedMembers: [NodeID] = []

    public func groups(_ outcome: Outcome) -> [Group] { groups.filter { $0.outcome == outcome } }

    /// One line per group, worst outcome first, each starting with its outcome.
    public var text: String {
        var lines = removedMembers.map { "removed member \($0.hex)" }
        for outcome in Outcome.allCases {
            let found = groups(outcome)
            guard !found.isEmpty else { continue }
            lines.append("# \(outcome.rawValue): \(outcome.explanation)")
            for group in found {
                let end = " (log ended at index \(group.lastIndex), term \(group.lastTerm))"
                lines.append(
                    "\(outcome.rawValue) \(group.name)\(group.lastIndex > .zero ? end : "")"
                )
            }
        }
        return lines.map { $0 + "\n" }.joined()
    }
}
