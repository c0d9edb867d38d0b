internal import MartletEnvironment
internal import MartletKeyspace
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// One survivor's replica of a group, which may be empty.
struct GroupCopy: Sendable {
    let node: NodeID
    let name: String
    let shard: ShardID
    let replica: RecoveredReplica
    let readValue: Survivor.ReadValue

    /// Nil if its segments are intact, or were not read.
    var finding: RecordSurvey.Finding?

    /// Whether some of its records are unreadable, and cannot be repaired.
    var lacksRecords: Bool { finding.map { !$0.isRepairable } ?? replica.hasDamagedRecords }
    var isIntact: Bool { finding == nil && !replica.hasDamagedRecords }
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
        // A snapshot is committed, although its term may be below that of an abandoned entry elsewhere.
        let complete = copies.filter { copy in
            copies.allSatisfy { copy.replica.contains($0.replica.restored.snapshot) }
        }
        func rank(_ copy: GroupCopy) -> (Term, LogIndex, Int, Int, Int) {
            let replica = copy.replica
            return (
                replica.lastTerm, replica.lastIndex, copy.lacksRecords ? 0 : 1,
                replica.isDamaged ? 0 : 1, copy.node == own.node ? 1 : 0
            )
        }
        best = complete.max { rank($0) < rank($1) } ?? own
    }

    /// Whether the node's own segments stay, instead of the best copy's being transferred.
    var keepsOwnSegments: Bool {
        !discardsOwn && own.replica.restored.snapshot.index >= best.replica.restored.snapshot.index
    }

    /// Whether the node's own copy of a partition is of no use.
    ///
    /// It is of use as long as the best copy needs a repair.
    var discardsOwn: Bool { own.replica.lastIndex == .zero || own.lacksRecords && best.isIntact }

    /// Whether the recovered partition lacks records because of damaged segments.
    var lacksRecords: Bool { (keepsOwnSegments ? own : best).lacksRecords }

    /// The copies that may have records which the recovered one lacks, and cannot be repaired with.
    var passedOver: [GroupCopy] {
        copies.filter { lacksRecords && !$0.lacksRecords && $0.replica.lastIndex > .zero }
    }

    /// The highest term that any survivor has seen.
    var term: Term {
        copies.reduce(.zero) { max($0, $1.replica.restored.hardState.term, $1.replica.lastTerm) }
    }

    /// Whether the group needs no other node, because it never did or has been taken over already.
    var isSettled: Bool { best.node == own.node && own.replica.isAlone(on: own.node) }

    /// Whether the group cannot run as it is: it needs other nodes, or its log halts at a lost value.
    func needsTakeover() throws(ForcedRecoveryError) -> Bool {
        guard isSettled else { return true }
        guard case .keyspace(var stored) = own.replica.source, !stored.files.files.isEmpty else {
            return false
        }
        do throws(StorageError) {
            let values = SurvivorValues(CopyChoice([own]))
            return try !own.replica.replay(over: &stored.keyspace, reading: values)
        } catch {
            throw .unreadable(.storage(error))
        }
    }
}
