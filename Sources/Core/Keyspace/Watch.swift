internal import MartletModel

struct Watch: Sendable {
    /// The stream's slot in the hub.
    let stream: Int
    var placeInStream: Int

    /// The client-visible ID, unique within the stream.
    let watchID: Int64

    let audience: WatchAudience.Key

    /// The revision that the client asked to start from; zero if it asked for what comes next.
    let requestedStart: Revision

    /// Whether the client set `progress_notify`.
    let wantsProgress: Bool

    /// Whether events were sent since the last progress interval.
    var hadEvents = false

    var state: WatchState
}

enum WatchState: Sendable {
    /// The watch is synced to the hub's position; backpressure makes it `lagging`.
    case live(audience: Int, place: Int)

    /// Starts at a revision that the hub has yet to reach; becomes `live` or `lagging` there.
    case future(start: Revision)

    /// The watch must catch up from `next`; `ticket` identifies its queued or parked entry.
    case lagging(next: Revision, ticket: UInt64)
}

/// A lagging watch's queue entry, which is stale unless the watch still holds this number.
struct WatchTicket: Sendable {
    let watch: Int
    let number: UInt64
}
