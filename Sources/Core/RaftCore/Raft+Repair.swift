internal import MartletBytes
public import MartletModel

// A replica that lost durable data may have forgotten its term, its vote and entries that it
// acknowledged. Until it is repaired, it does not campaign, vote or count towards a quorum. It
// receives the log from the leader and reports its progress with `repairing`.
//
// On the first such report the leader appends a no-op, the repair point. The repair ends when the
// other replicas have committed that entry and it is durable here. This is safe because:
//
// - A quorum was still in the leader's term after this replica restarted, so a forgotten vote has
//   elected no later leader. Nor can it still elect one: that candidate's log lacks the repair
//   point, which a member of every quorum holds.
// - Forgotten acknowledgements went to this leader or an earlier one. Any entry committed with them
//   precedes the repair point in the leader's log, and so is on this replica again.
//
// This is the recovery protocol of Viewstamped Replication Revisited (Liskov & Cowling 2012, §4.3)
// with a committed entry in place of a quorum of replies, under the most conservative rules of
// Alagappan et al., Protocol-Aware Recovery for Consensus-Based Storage (FAST '18). See ADR 10.

/// Identifies a repair by the node's start count; each repair of a replica needs a higher ID.
public struct RepairID: Identifier {
    public let number: UInt64
    public init(_ number: UInt64) { self.number = number }
}

/// A damaged replica's report that its durable log matches the leader's through `heldIndex`.
public struct RepairProgress: Sendable, Equatable {
    public var repair: RepairID
    public var heldIndex: LogIndex

    public init(repair: RepairID, heldIndex: LogIndex) {
        self.repair = repair
        self.heldIndex = heldIndex
    }
}

/// The entry that ends a repair: one of the leader's term, committed without the damaged replica.
public struct RepairPoint: Sendable, Equatable {
    public var repair: RepairID
    public var index: LogIndex

    public init(repair: RepairID, index: LogIndex) {
        self.repair = repair
        self.index = index
    }
}

/// The repair state on the damaged replica.
struct Repair: Sendable {
    enum Stage: Sendable {
        /// No leader has announced a repair point in the current term.
        case unknown

        /// The repair ends when this entry is durable.
        case known(index: LogIndex, term: Term, leader: ReplicaID)
    }

    let id: RepairID
    var stage = Stage.unknown
}

// The damaged replica's side.
extension Raft {
    /// Whether this replica is excluded from elections and quorums until it is repaired.
    public var isDamaged: Bool { repair != nil }

    /// Whether this replica may campaign.
    ///
    /// A removed voter may do so until its removal is committed, without counting its own vote. It
    /// may hold the only copy of that entry, in which case no other replica can win
    /// (thesis §4.2.2).
    var mayLead: Bool {
        let isVoter = isVoter || configuration(at: commitIndex).isVoter(replica)
        return isVoter && repair == nil
    }

    /// Whether this replica may grant votes and pre-votes.
    var mayVote: Bool {
        repair == nil
    }

    /// Returns the `repairing` reply that replaces an acknowledgement, or nil if not damaged.
    func progress(upTo index: LogIndex) -> Message.Body? {
        repair.map { .repairing(RepairProgress(repair: $0.id, heldIndex: index)) }
    }

    /// Sends repair progress to all replicas after an election timeout.
    ///
    /// This wakes a quiescent leader, or quiescent followers that still regard this replica as
    /// leader.
    mutating func seekLeader() {
        resetElectionTimer()
        guard let progress = progress(upTo: commitIndex) else { return }
        for other in configuration.replicas where other != replica { say(progress, to: other) }
    }

    /// Handles the leader's repair point, ignoring one meant for another repair.
    mutating func accept(_ point: RepairPoint, from leader: ReplicaID) {
        guard follow(leader), repair?.id == point.repair else { return }
        repair?.stage = .known(index: point.index, term: state.term, leader: leader)
        finishRepair()
    }

    /// Ends the repair if the repair point is durable.
    ///
    /// The leader is told only after the next write has recorded this. Otherwise it could promote a
    /// replica that a crash makes damaged again, leaving the group without a quorum to repair it.
    mutating func finishRepair() {
        guard case .known(let index, let term, let leader) = repair?.stage,
            holdsDurably(index, term)
        else { return }
        repair = nil
        repairedIndex = index
        isNewlyWhole = true
        acknowledge(index, to: leader)
    }

    /// Discards the repair point on a term change.
    ///
    /// The new leader sets its own, and would wait forever if the repair ended at the old one.
    mutating func forgetRepairPoint() {
        repair?.stage = .unknown
        repairedIndex = nil
    }

    private func holdsDurably(_ index: LogIndex, _ term: Term) -> Bool {
        // Compacted entries are committed and covered by the durable snapshot.
        guard index > log.baseIndex else { return true }
        return index <= log.durableIndex && log.term(at: index) == term
    }
}

// A replica that has lost only its snapshot needs no repair point, and any peer can help it (ADR 83).
extension Raft {
    /// Returns this replica as a restart with `restored` would create it.
    public func restarted(from restored: RestoredReplica) -> Raft {
        var random = random
        return Raft(replica: replica, restored: restored, settings: settings, seed: random.next())
    }

    /// Commits the log through an entry that another replica's snapshot covered, if it has that entry.
    ///
    /// A leader is left to find that out by itself.
    public mutating func learnCommit(_ index: LogIndex, term: Term) {
        guard leadership == nil, log.term(at: index) == term else { return }
        commit(upTo: index)
    }
}

// The leader's side.
extension Raft {
    /// Whether this replica leads, and knows that the follower is being repaired.
    public func isRepairing(_ follower: ReplicaID) -> Bool {
        leadership?.repair(of: follower)?.point != nil
    }

    mutating func learn(_ progress: RepairProgress, from follower: ReplicaID) {
        guard let known = leadership?.repair(of: follower), progress.heldIndex <= log.lastIndex,
            progress.repair >= known.id
        else { return }
        if progress.repair > known.id {
            let point = repairPoint()
            leadership?.update(follower) {
                $0.beginRepair(progress.repair, upTo: point, heldIndex: progress.heldIndex)
            }
            return
        }
        let (firstIndex, lastIndex) = (log.firstIndex, log.lastIndex)
        leadership?.update(follower) {
            $0.isRecentlyActive = true
            $0.held(upTo: progress.heldIndex, firstIndex: firstIndex)
            $0.heard(lastIndex: lastIndex)
        }
        guard let point = known.point, point <= commitIndex else { return }
        messages.append(
            Message(
                source: replica,
                target: follower,
                term: state.term,
                body: .repairPoint(RepairPoint(repair: progress.repair, index: point))
            )
        )
    }

    /// Appends the repair point, which is necessarily newer than the damaged replica's restart.
    private mutating func repairPoint() -> LogIndex {
        appendOwn(.empty, payload: .empty)
    }
}
