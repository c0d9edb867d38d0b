public import MartletModel
internal import MartletRaftCore

/// A replica's term after a hold, by which time it had voted for no leader of a later term.
public struct CutWitness: Sendable, Equatable {
    public var group: GroupID
    public var term: Term

    /// For a leader whose mark is valid, the sets of voters that each need a majority; otherwise empty.
    public var quorums: [[NodeID]]

    public init(group: GroupID, term: Term, quorums: [[NodeID]]) {
        self.group = group
        self.term = term
        self.quorums = quorums
    }
}

/// One shard's part of a cut: the state of each group that it leads, at an instant that all nodes share.
///
/// Between `init` and `end()`, the leaders keep new entries back. Whatever a client learns of a write, by
/// an acknowledgement, a read, a watch or a fetch, it learns after the entry has left its leader. So if all
/// nodes have begun before any ends, their marks contain every write that was visible in between, and none
/// that began later (docs/design/backups.md).
///
/// The hold only makes that likely. `end()` checks it, and drops the marks of leaders that have moved on.
/// No group is woken, and a state is copied only when it is about to change or is asked for.
public final class LogCut<State> {
    public enum Outcome {
        /// The marked entry is not applied yet.
        case pending
        case reached(State)

        /// The replica was closed or replaced, or another leader has overwritten the marked entry.
        case lost
    }

    private let replicas: ReplicaTable
    private let isConfirmed: () -> Bool
    private let capture: (Replica) -> Any
    private var marks: [GroupID: LogMark] = [:]

    /// The marks in the order of their replicas, until the hold ends.
    private var held: [(replica: Replica, mark: LogMark)] = []
    private var groups: [GroupID] = []

    /// Marks the end of each leader's log, and begins the hold, which the caller must `resume()` in time.
    ///
    /// The control group is exempt, so that a read of it can choose the instant.
    public init(_ engine: ReplicationEngine, capture: @escaping (Replica) -> State) {
        replicas = engine.replicas
        isConfirmed = { [peers = engine.peers] in peers.isEnabled }
        self.capture = { capture($0) }
        for replica in replicas where replica.isLeader && replica.id != .control {
            let mark = LogMark(endOf: replica, capture: self.capture)
            replica.marks.append(mark)
            held.append((replica, mark))
        }
    }

    /// Lets the leaders continue; those that have nothing to write keep a valid mark.
    public func resume() {
        for (replica, mark) in held where mark.isHolding {
            mark.isHolding = false
            if replica.raft.isBatching, !replica.isClosed { replicas.touch(replica) }
        }
    }

    /// Ends the hold, and returns a witness for each replica whose term can be trusted.
    public func end() -> [CutWitness] {
        resume()
        for (replica, mark) in exchange(&held, with: []) {
            guard !replica.isClosed, replica.isLeader, replica.raft.term == mark.leaderTerm,
                replica.raft.writtenIndex == mark.index
            else {
                replica.marks.removeAll { $0 === mark }
                continue
            }
            marks[replica.id] = mark
            groups.append(replica.id)
        }
        // A disk that was rolled back or damaged may have forgotten a vote.
        guard isConfirmed() else { return [] }
        return replicas.compactMap { (replica: Replica) -> CutWitness? in
            guard !replica.raft.isDamaged, !replica.isRestoring, !replica.isLeaving else {
                return nil
            }
            var witness = CutWitness(group: replica.id, term: replica.raft.term, quorums: [])
            guard marks[replica.id] != nil else { return witness }
            let members = replica.raft.configuration
            witness.quorums = [members.voters.map { NodeID($0.number) }]
            if members.isJoint {
                witness.quorums.append(members.outgoingVoters.map { NodeID($0.number) })
            }
            return witness
        }
    }

    /// A group's state at its mark; it is known only after `end()`.
    public func state(of group: GroupID) -> Outcome {
        guard let mark = marks[group] else { return .lost }
        if let replica = replicas[slot: mark.slot] {
            mark.willApply(replica.raft.appliedIndex.next, in: replica)
        } else if case .pending = mark.state {
            return .lost
        }
        switch mark.state {
        case .pending: return .pending
        case .captured(let state): return (state as? State).map(Outcome.reached) ?? .lost
        case .lost: return .lost
        }
    }

    /// Frees a group's state.
    public func discard(_ group: GroupID) {
        guard let mark = marks.removeValue(forKey: group) else { return }
        replicas[slot: mark.slot]?.marks.removeAll { $0 === mark }
    }

    /// Frees all states, and ends the hold.
    public func discardAll() {
        if !held.isEmpty { _ = end() }
        for group in exchange(&groups, with: []) { discard(group) }
    }
}

/// The last entry that a leader had written or sent when a cut began.
final class LogMark {
    enum State {
        case pending
        case captured(Any)
        case lost
    }

    let slot: Int
    let index: LogIndex
    let leaderTerm: Term
    var isHolding = true
    private(set) var state = State.pending
    private let entryTerm: Term?
    private let capture: (Replica) -> Any

    init(endOf replica: Replica, capture: @escaping (Replica) -> Any) {
        slot = replica.slot
        index = replica.raft.writtenIndex
        leaderTerm = replica.raft.term
        entryTerm = replica.raft.term(at: index)
        self.capture = capture
    }

    /// Captures the machine's state if `next` is the first entry after the mark.
    func willApply(_ next: LogIndex, in replica: Replica) {
        guard next > index, case .pending = state else { return }
        let isReached = next == index.next && replica.raft.term(at: index) == entryTerm
        state = isReached ? .captured(capture(replica)) : .lost
    }
}
