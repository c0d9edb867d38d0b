internal import MartletModel
internal import MartletRaftCore

/// One survivor's replica of a group, which may be empty.
struct GroupCopy: Sendable {
    let node: NodeID
    let name: String
    let shard: ShardID
    let replica: RecoveredReplica
}

/// The survivors' copies of one group, and the one that a forced recovery keeps.
///
/// It keeps the log that would win an election (Raft thesis §3.6.1). That log has every entry that a
/// survivor acknowledged towards a commit.
struct CopyChoice: Sendable {
    /// The recovering node's copy comes first.
    let copies: [GroupCopy]
    let best: GroupCopy

    var own: GroupCopy { copies[0] }

    init(_ copies: [GroupCopy]) {
        self.copies = copies
        let own = copies[0]
        // A segment file that is known to be broken cannot be transferred.
        let usable = copies.filter { $0.node == own.node || !$0.replica.hasBrokenFiles }
        // A snapshot is committed, although its term may be below that of an abandoned entry elsewhere.
        let complete = usable.filter { copy in
            usable.allSatisfy { copy.replica.contains($0.replica.restored.snapshot) }
        }
        func rank(_ copy: GroupCopy) -> (Term, LogIndex, Int, Int, Int) {
            let replica = copy.replica
            return (
                replica.lastTerm, replica.lastIndex, replica.hasDamagedRecords ? 0 : 1,
                replica.isDamaged ? 0 : 1, copy.node == own.node ? 1 : 0
            )
        }
        best = complete.max { rank($0) < rank($1) } ?? own
    }

    /// The copies that may have records which the best one lacks, because one of the two is damaged.
    var passedOver: [GroupCopy] {
        let end = (best.replica.lastTerm, best.replica.lastIndex)
        return copies.filter {
            let isAhead = ($0.replica.lastTerm, $0.replica.lastIndex) > end
            return $0.node != best.node && $0.replica.lastIndex > .zero
                && (best.replica.hasDamagedRecords || isAhead && $0.replica.hasBrokenFiles)
        }
    }

    /// The highest term that any survivor has seen.
    var term: Term {
        copies.reduce(.zero) { max($0, $1.replica.restored.hardState.term, $1.replica.lastTerm) }
    }

    /// Whether the group needs no other node, because it never did or has been taken over already.
    var isSettled: Bool { best.node == own.node && own.replica.isAlone(on: own.node) }
}
