internal import MartletModel

/// A replica's state for commands that pass between followers and the leader.
struct ForwardingState {
    /// Commands that wait for a leader to be known, or for a leadership transfer to end.
    var queued = QueuedCommands()

    /// Held-back commands stay until this tick or a change of leader, because the known leader has just
    /// returned one.
    var queuedUntil = Tick.zero

    /// The last term in which this replica led, if any since it was opened.
    private(set) var ledTerm: Term?

    /// The highest sequence number accepted from each node in `ledTerm`.
    private var accepted: [(origin: NodeID, sequence: UInt64)] = []

    mutating func beginLeading(in term: Term) {
        ledTerm = term
        accepted = []
    }

    /// Records a forwarded command.
    ///
    /// Returns false if it is a duplicate or was overtaken by a later one.
    mutating func accept(_ sequence: UInt64, from origin: NodeID) -> Bool {
        guard let index = accepted.firstIndex(where: { $0.origin == origin }) else {
            accepted.append((origin, sequence))
            return true
        }
        guard sequence > accepted[index].sequence else { return false }
        accepted[index].sequence = sequence
        return true
    }
}
