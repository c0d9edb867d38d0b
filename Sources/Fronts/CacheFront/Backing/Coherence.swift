internal import MartletBytes

/// Decides which values of a backed prefix may be cached, given the events of its watch.
struct Coherence {
    /// Identifies the open watch; nil while there is none, and nothing may be cached.
    private var watch: UInt64?
    private var lastWatch: UInt64 = 0

    /// The watch that was open when the current round began.
    private var roundWatch: UInt64?

    /// The round's keys, each with the latest revision at which it has changed since the round began.
    private var changes: [ByteSlice: Int64] = [:]

    /// The revisions of this node's writes that the watch has yet to pass, in order.
    private var ownRevisions: [Int64] = []

    mutating func watchOpened() {
        lastWatch += 1
        watch = lastWatch
    }

    /// Returns whether anything may have been cached.
    mutating func watchEnded() -> Bool {
        ownRevisions = []
        return watch.take() != nil
    }

    mutating func beginRound(with keys: some Sequence<ByteSlice>) {
        roundWatch = watch
        changes.removeAll(keepingCapacity: true)
        for key in keys { changes[key] = 0 }
    }

    /// Records a write whose keys this node has cached or dropped by itself.
    mutating func noteOwnWrite(at revision: Int64) {
        if watch != nil { ownRevisions.append(revision) }
    }

    /// Returns whether the event invalidates the key.
    mutating func noteChange(of key: ByteSlice, at revision: Int64) -> Bool {
        if ownRevisions.first.map({ $0 < revision }) == true {
            ownRevisions.removeAll { $0 < revision }
        }
        guard ownRevisions.first != revision else { return false }
        if changes[key] != nil { changes[key] = revision }
        return true
    }

    /// Whether a value of the round that was current at `revision` will be invalidated when it changes.
    func mayCache(_ key: ByteSlice, asOf revision: Int64) -> Bool {
        watch != nil && watch == roundWatch && changes[key].map { $0 <= revision } == true
    }
}
