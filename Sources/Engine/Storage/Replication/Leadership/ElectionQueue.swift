internal import DequeModule
internal import MartletModel

/// Why a replica waits for its turn, from the most urgent reason to the least.
enum ElectionPriority: Int, CaseIterable {
    /// A client waits for the group.
    case requested

    /// A client has asked for the group among very many.
    case listed

    /// A client on this node watches the group; the other nodes are told in its turn.
    case watched

    /// This node is the group's preferred leader.
    case preferred

    /// Any other replica that needs a leader; its priority is decided when it reaches the front.
    case undecided

    /// The group has a leader, which must contact its followers.
    case reconnecting

    /// Another node should have campaigned, or an earlier attempt has failed.
    case overdue

    /// Too few voters are up.
    ///
    /// One attempt is still made, because they may hear this node although it does not hear them.
    case minority

    /// Another node campaigns first; these replicas get no turn until they are `overdue`.
    case standby
}

/// A replica's part in the pacing of elections.
struct PacingState {
    enum Stage: Equatable {
        case running
        case queued(ElectionPriority)

        /// An attempt without a majority has failed; the replica waits for a peer or a client.
        case suspended
    }

    var stage = Stage.running

    /// Whether the replica has had a turn, and no live leader since.
    var hasHadTurn = false

    /// The ticks without a live leader since the replica's last turn.
    var leaderlessTicks = 0
}

/// The replicas that wait for a turn, first in, first out within each priority.
///
/// A replica leaves by changing its stage, and its entry is skipped later.
struct ElectionQueue {
    private let replicas: ReplicaTable
    private var groups = ElectionPriority.allCases.map { _ in Deque<GroupID>() }

    init(_ replicas: ReplicaTable) { self.replicas = replicas }

    mutating func append(_ replica: Replica, as priority: ElectionPriority) {
        guard replica.pacing.stage != .queued(priority) else { return }
        replica.pacing.stage = .queued(priority)
        groups[priority.rawValue].append(replica.id)
    }

    mutating func first(_ priority: ElectionPriority) -> Replica? {
        while let id = groups[priority.rawValue].first {
            if let replica = replicas[id], replica.pacing.stage == .queued(priority) {
                return replica
            }
            groups[priority.rawValue].removeFirst()
        }
        return nil
    }

    /// Makes all standby replicas overdue, last first, because a slow peer is still working from the front.
    mutating func promoteStandby() {
        for id in exchange(&groups[ElectionPriority.standby.rawValue], with: []).reversed() {
            guard let replica = replicas[id], replica.pacing.stage == .queued(.standby) else {
                continue
            }
            append(replica, as: .overdue)
        }
    }
}
