internal import Model
internal import RaftCore

// A node that was away for a second of heavy load lacks the snapshots of all its partitions. A partition
// that is being sent is not flushed, neither by its leader nor by that node, so it holds memory and the
// journals' oldest files. Hence a few go at a time, in the order in which they were asked for, and those
// that wait hold nothing.

/// The partitions' snapshots that followers lack, the oldest first: on their way, or waiting.
struct SnapshotQueue {
    /// An entry whose ticket no `OutgoingSnapshot` has any more is forgotten at the next tick.
    fileprivate var entries: [(group: GroupID, ticket: UInt64)] = []
    private var lastTicket: UInt64 = 0

    /// Puts one at the end; its ticket.
    mutating func add(_ group: GroupID) -> UInt64 {
        lastTicket += 1
        entries.append((group, lastTicket))
        return lastTicket
    }
}

/// Snapshots that wait for one another.
///
/// To move partitions may take hours, for which no voter is to be left behind.
private struct Lane: Hashable {
    let target: ReplicaID
    let isVoter: Bool
}

extension Shard {
    /// Gives the throttle's allowance first to partitions whose snapshot file is half sent.
    ///
    /// Such a partition cannot be flushed, so its producers are soon rejected. Behind the transfer of a
    /// large keyspace it would stay that way until that transfer ends.
    func resumeTransfersThatBlockFlushes() {
        for (id, ticket) in snapshotQueue.entries where throttle.isOpen {
            guard let group = place(of: id).map({ groups[$0] }),
                let place = group.snapshots.outgoing.firstIndex(where: {
                    $0.ticket == ticket && $0.received < $0.fileEnd
                })
            else { continue }
            readIfThrottled(place, in: group)
        }
    }

    /// Gives what the throttle lets go to the oldest.
    func passTickForSnapshotQueue() {
        guard !snapshotQueue.entries.isEmpty else { return }
        var running: [Lane: Int] = [:]
        snapshotQueue.entries = snapshotQueue.entries.filter { id, ticket in
            guard let group = place(of: id).map({ groups[$0] }),
                let place = group.snapshots.outgoing.firstIndex(where: { $0.ticket == ticket })
            else { return false }
            let target = group.snapshots.outgoing[place].target
            let lane = Lane(target: target, isVoter: group.raft.configuration.isVoter(target))
            switch group.snapshots.outgoing[place].stage {
            case .refused: return false
            case .reading, .throttled, .sent: readIfThrottled(place, in: group)
            case .queued:
                group.snapshots.outgoing[place].lastProgress = tick
                guard !group.owesSnapshot else {
                    wantOwedSnapshot(of: group)
                    return true
                }
                guard throttle.isOpen, running[lane, default: 0] < Limits.partitionsSentTogetherMax
                else { return true }
                // The newest, by the time that it is read: jobs are done in their order.
                group.snapshots.outgoing[place].mark = group.snapshots.saving ?? group.raft.snapshot
                readChunk(at: 0, of: place, in: group)
            }
            running[lane, default: 0] += 1
            return true
        }
    }

    /// What the follower lacks is in no file yet.
    private func wantOwedSnapshot(of group: Group) {
        guard tick >= group.snapshots.retryAt, let place = place(of: group.id) else { return }
        group.snapshots.isWanted = true
        touch(place)
    }
}
