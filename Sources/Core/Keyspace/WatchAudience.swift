internal import MartletModel

/// The live watches that share a range and options.
///
/// Their events are collected once, so a change costs one lookup plus one reference per watch.
struct WatchAudience: Sendable {
    let key: Key

    /// The watches' slots in the hub.
    var members: [Int] = []

    /// The events not yet delivered.
    private(set) var pending: [Event] = []
    private var pendingBytes = 0

    /// The revision of the first pending event.
    private var pendingFrom = Revision.zero

    struct Key: Sendable, Hashable {
        let range: WatchRange
        let options: WatchOptions
    }

    init(key: Key) { self.key = key }

    /// Returns how many bytes are pending.
    mutating func append(_ event: WatchEvent) -> Int {
        if pending.isEmpty { pendingFrom = event.revision }
        pending.append(event.message)
        pendingBytes += event.byteCount
        return pendingBytes
    }

    /// Removes and returns the pending events and their first revision.
    mutating func takePending() -> (events: [Event], from: Revision) {
        defer {
            pending = []
            pendingBytes = 0
        }
        return (pending, pendingFrom)
    }
}
