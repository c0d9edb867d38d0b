internal import Model

// Replicas that have moved away. That the control group's log says so is no reason to delete one: this
// node may be behind in that log, and not in the replica's. The group may have come back since, counted
// on this very replica, and had all others deleted.
//
// So the replica first hears nothing any more, and then the node reads the control group, linearizably.
// If it is still not to hold the group then, whoever brings that back does so later, and gets no word
// from this replica.

/// The replicas that hear nothing, until the node knows whether they are to go.
struct LeavingReplicas {
    private struct Replica {
        /// The latest change of the group's replicas that this node knows of.
        var change: UInt64

        /// The first read that begins after it has ceased to hear.
        var read: UInt64
    }

    private var replicas: [GroupID: Replica] = [:]

    /// Reads are numbered: one that was given up may be answered all the same.
    private var lastRead: UInt64 = 0
    private var answeredRead: UInt64 = 0
    private var askedAt = Tick.zero

    /// Whether an answer has come of which nothing was made yet.
    private var isAnswered = false

    func contains(_ group: GroupID) -> Bool { !replicas.isEmpty && replicas[group] != nil }

    mutating func insert(_ group: GroupID, in change: UInt64) {
        replicas[group, default: Replica(change: change, read: lastRead + 1)].change = change
    }

    mutating func remove(_ group: GroupID) { replicas[group] = nil }

    /// The number of a read that is to begin now; nil if none is needed, or one is under way.
    mutating func beginRead(at tick: Tick, timeoutTicks: Int) -> UInt64? {
        guard !replicas.isEmpty, answeredRead == lastRead || tick >= askedAt + timeoutTicks else {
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

    /// Those that are to go, by group.
    mutating func takeConfirmed() -> [(group: GroupID, change: UInt64)] {
        guard isAnswered else { return [] }
        isAnswered = false
        let confirmed = replicas.filter { $0.value.read <= answeredRead }
        for group in confirmed.keys { replicas[group] = nil }
        return confirmed.map { ($0.key, $0.value.change) }.sorted { $0.group < $1.group }
    }
}

extension Shard {
    func passTickForLeavingReplicas() {
        guard let number = leaving.beginRead(at: tick, timeoutTicks: settings.requestTimeoutTicks)
        else { return }
        read(.control, for: .leaving(read: number))
    }
}
