public import MartletModel

/// Which followers a leader keeps entries for, and the compaction that waits for them.
struct LogRetention: Sendable {
    /// The voters for which nothing is kept; nil stands for all of them.
    var released: [ReplicaID]?

    /// The highest index through which compaction was requested; a snapshot covers it.
    var requestedIndex = LogIndex.zero
}

/// The committed entries that a follower has not acknowledged.
public struct ReplicationLag: Sendable, Equatable {
    public var byteCount: Int

    /// The part that a snapshot covers, which the leader itself no longer needs.
    public var retainedByteCount: Int
}

extension Raft {
    /// Makes a leader's log compaction wait for all voters but `released`, and resumes one that waited.
    ///
    /// The host bounds the memory by releasing followers, and calls this regularly in every role.
    public mutating func retainLog(except released: [ReplicaID]) {
        retention.released = released
        requestCompaction(through: .zero)
    }

    /// Returns a follower's lag, in time proportional to it.
    ///
    /// It is nil if this replica does not lead, or the follower needs a snapshot or a repair.
    public func lag(of follower: ReplicaID) -> ReplicationLag? {
        guard let index = resumeIndex(of: follower) else { return nil }
        let retained = log.weight(from: index.next, through: snapshot.index)
        let rest = log.weight(from: max(index, snapshot.index).next, through: commitIndex)
        return ReplicationLag(byteCount: retained + rest, retainedByteCount: retained)
    }

    /// Discards the entries through `index` as soon as no retained follower needs them.
    mutating func requestCompaction(through index: LogIndex) {
        retention.requestedIndex = max(retention.requestedIndex, index)
        var index = retention.requestedIndex
        guard index > log.baseIndex else { return }
        for voter in configuration.voters where retention.released?.contains(voter) == false {
            index = min(index, resumeIndex(of: voter) ?? index)
        }
        log.compact(to: index)
        configurations.forget(before: log.baseIndex)
    }

    /// The index after which entries may have to be sent to the follower; nil if the log cannot serve it.
    private func resumeIndex(of follower: ReplicaID) -> LogIndex? {
        guard let progress = leadership?.followers.first(where: { $0.replica == follower }),
            progress.repair == nil, progress.nextIndex > log.baseIndex
        else { return nil }
        switch progress.mode {
        case .probe: return progress.nextIndex.previous
        case .replicate: return max(progress.matchIndex, log.baseIndex)
        case .snapshot: return nil
        }
    }
}
