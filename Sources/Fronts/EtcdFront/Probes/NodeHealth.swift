internal import MartletKeyspace
internal import MartletModel

/// What a probe is told of a node, apart from reading.
struct NodeHealth: Equatable {
    var hasLeader: Bool
    var isLearner: Bool

    /// The names of the active alarms.
    var alarms: [String] = []

    /// Whether the node should vote, and is still a learner in a Raft group or is being repaired.
    var lacksVote = false

    /// Why the node does not serve clients yet; nil if it does.
    var obstacle: String?

    var isCorrupt: Bool { alarms.contains(AlarmType.corrupt.name) }

    /// The first alarm whose name is not excluded; nil if there is none.
    func alarm(excluding excluded: [String]) -> String? {
        alarms.first { !excluded.contains($0) }
    }
}

extension AlarmTable {
    /// The names of the active alarms, each once.
    var names: [String] {
        members.map(\.alarm.name).reduce(into: []) { if !$0.contains($1) { $0.append($1) } }
    }
}

extension AlarmType {
    /// etcd's name for it.
    var name: String {
        switch self {
        case .none: "NONE"
        case .noSpace: "NOSPACE"
        case .corrupt: "CORRUPT"
        case .unrecognized: "UNKNOWN"
        }
    }
}

extension AlarmMember {
    /// As etcd prints it in `Status.errors`, the blank at the end included.
    var text: String { "memberID:\(memberID) alarm:\(alarm.name) " }
}
