internal import MartletModel

struct Watch: Sendable {
    /// The stream's slot in the hub.
    let stream: Int
    var placeInStream = 0

    /// The client-visible ID, unique within the stream.
    let watchID: Int64

    let audience: WatchAudience.Key

    /// The revision that the client asked to start from; zero if it asked for what comes next.
    let requestedStart: Revision

    /// Whether the client set `progress_notify`.
    let wantsProgress: Bool

    /// Whether events were sent since the last progress interval.
    var hadEvents = false

    /// Whether the watch began on another replica, so that it may read recently compacted history.
    var isResumed = false

    /// The loads that have failed since the watch last caught up or received events.
    var failedLoads: UInt8 = 0

    var state = WatchState.future(start: .zero)

    init(_ request: WatchCreateRequest, id: Int64, range: WatchRange, on stream: Int) {
        self.stream = stream
        watchID = id
        audience = WatchAudience.Key(range: range, options: WatchOptions(request))
        requestedStart = Revision(request.startRevision)
        wantsProgress = request.progressNotify
    }

    /// A request that describes this watch.
    var request: WatchCreateRequest {
        var request = WatchCreateRequest(
            key: audience.range.lower,
            startRevision: requestedStart.number
        )
        switch audience.range.upper {
        case .single: break
        case .below(let end): request.rangeEnd = end
        case .none: request.rangeEnd = ByteSlice([0])
        }
        if audience.options.contains(.noPut) { request.filters.append(.noPut) }
        if audience.options.contains(.noDelete) { request.filters.append(.noDelete) }
        request.prevKv = audience.options.contains(.previousValues)
        (request.watchID, request.progressNotify) = (watchID, wantsProgress)
        return request
    }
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
