internal import MartletModel

/// A client's stream with all its watches.
struct WatchStream: Sendable {
    let id: WatchStreamID

    /// The hub slot of each watch in `watches`, by watch ID.
    var byID: [Int64: Int] = [:]
    var watches: [Int] = []

    /// The next candidate for an automatic watch ID.
    var nextID: Int64 = 0

    /// False while the front reports backpressure.
    var isWritable = true

    /// Whether the front completes deliveries that have `OmittedValues`.
    var allowsOmittedValues = false

    /// Lagging watches, which wait for the stream to be writable.
    var parked: [WatchTicket] = []

    var laggingCount = 0

    /// Whether a progress request is pending.
    var awaitsProgress = false

    /// The keyspace's revision at the oldest and at the newest pending progress request.
    var progressRevisions = (oldest: Revision.zero, newest: Revision.zero)

    /// The `collect` call that `servedBytes` refers to.
    var servedIn: UInt64 = 0
    var servedBytes = 0

    init(id: WatchStreamID) { self.id = id }

    /// Allocates the next unused watch ID, as etcd does.
    mutating func takeID() -> Int64 {
        while byID[nextID] != nil { nextID &+= 1 }
        defer { nextID &+= 1 }
        return nextID
    }
}
