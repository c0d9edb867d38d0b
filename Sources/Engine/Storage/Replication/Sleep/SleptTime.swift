internal import MartletModel
internal import MartletRaftCore

/// The time for which a replica has slept under a leader since its group's last command.
///
/// Invariant: all of it passed after that command was applied, and so after every renewal up to `index`. A
/// leader that resumes from `time` ends no lease early, provided that no command follows `index`.
struct SleptTime {
    var index: LogIndex
    var term: Term
    let base: GroupTime

    /// The length of the sleeps that have ended.
    var nanoseconds: UInt64 = 0

    /// The sleep in progress; `since` is in the shard's running time.
    var current: (since: UInt64, leader: NodeID)?

    /// Excludes the sleep in progress, and so is constant from an election to the leader's first entry.
    var time: GroupTime { base + Int64(nanoseconds / 1_000_000) }

    func totalNanoseconds(at elapsed: UInt64) -> UInt64 {
        nanoseconds + (current.map { elapsed - $0.since } ?? 0)
    }

    /// Whether a new leader has yet to apply a predecessor's command, which will void this time.
    func isSuperseded(in raft: borrowing Raft) -> Bool {
        var next = max(index, raft.appliedIndex).next
        while let term = raft.term(at: next), term < raft.term {
            if raft.entries(from: next, through: next).first?.kind == .command { return true }
            next = next.next
        }
        return false
    }
}
