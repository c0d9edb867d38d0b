internal import MartletModel

/// Replicas whose group has moved away, until the node is sure that they may be deleted.
///
/// The local metadata is not enough, because it may lag: the group may have come back, relied on this very
/// replica and deleted all others. So the replica first stops hearing its peers, and the node then reads the
/// control group. If the group is still elsewhere, any later move back gets nothing from this replica.
struct LeavingReplicas {
    private struct Entry {
        /// The latest reassignment of the group that this node knows of.
        var change: UInt64

        /// The first read that begins after the replica stopped hearing.
        var read: UInt64
    }

    private var entries: [GroupID: Entry] = [:]

    /// Reads are numbered, because one that was given up may still be answered.
    private var lastRead: UInt64 = 0
    private var answeredRead: UInt64 = 0
    private var askedAt = Tick.zero

    /// Whether an answer has come since the last `takeConfirmed`.
    private var isAnswered = false

    mutating func insert(_ group: GroupID, in change: UInt64) {
        entries[group, default: Entry(change: change, read: lastRead + 1)].change = change
    }

    mutating func remove(_ group: GroupID) { entries[group] = nil }

    /// The number of a read to begin now; nil if none is needed or one is in flight.
    mutating func beginRead(at tick: Tick, timeoutTicks: Int) -> UInt64? {
        guard !entries.isEmpty, answeredRead == lastRead || tick >= askedAt + timeoutTicks else {
            return nil
        }
        askedAt = tick
        lastRead += 1
        return lastRead
    }

    mutating func completeRead(_ number: UInt64) {
        answeredRead = max(answeredRead, number)
        isAnswered = true
    }

    /// Takes the replicas that may be deleted, sorted by group.
    mutating func takeConfirmed() -> [(group: GroupID, change: UInt64)] {
        guard isAnswered else { return [] }
        isAnswered = false
        let confirmed = entries.filter { $0.value.read <= answeredRead }
        for group in confirmed.keys { entries[group] = nil }
        return confirmed.map { ($0.key, $0.value.change) }.sorted { $0.group < $1.group }
    }
}
