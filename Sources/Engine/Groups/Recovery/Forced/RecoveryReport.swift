public import MartletModel

/// What a forced recovery has made of each group.
public struct RecoveryReport: Sendable, Equatable {
    public enum Outcome: String, Sendable, CaseIterable {
        case lost, recreated, incomplete, discarded, recovered

        public var explanation: String {
            switch self {
            case .lost: "no survivor has a copy, so the group stays offline"
            case .recreated: "no survivor had a copy, so the group starts empty"
            case .incomplete:
                "the best copy was damaged, outdated or still arriving, and may lack much data"
            case .discarded:
                "the surviving metadata does not name the group, so its data is deleted"
            case .recovered: "the group lacks at most the writes that had reached no survivor"
            }
        }
    }

    public struct Group: Sendable, Equatable {
        public var name: String
        public var outcome: Outcome

        /// The copy that is kept; nil if no survivor has one.
        public var kept: Copy?

        /// The other survivors' copies.
        public var others: [Copy] = []

        /// The survivors whose copies may have records that the kept one lacks, because of damage.
        public var passedOver: [String] = []

        /// The group's holders that were not compared, and may have later writes.
        public var unknown: [String] = []

        /// Whether the data comes to a node outside the regions that it is pinned to.
        public var leavesRegions = false
    }

    /// The end of a survivor's log, before the recovery.
    public struct Copy: Sendable, Equatable {
        public let node: String
        public let lastIndex: LogIndex
        public let lastTerm: Term

        init?(_ copy: GroupCopy) {
            guard copy.replica.lastIndex > .zero else { return nil }
            (node, lastIndex, lastTerm) = (copy.name, copy.replica.lastIndex, copy.replica.lastTerm)
        }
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
                let end = group.kept.map {
                    " (log ended at index \($0.lastIndex), term \($0.lastTerm)) from \($0.node)"
                }
                lines.append("\(outcome.rawValue) \(group.name)\(end ?? "")")
            }
        }
        return lines.map { $0 + "\n" }.joined()
    }
}
