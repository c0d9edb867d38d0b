internal import DequeModule
public import MartletModel

// Watches are local to a node and not replicated. As in etcd, a watch receives every change in its
// range from its start revision exactly once and in order, and a revision is never split across
// deliveries.
//
// `collect` runs once per turn. It sends the changes after `position` to live watches, grouped into
// audiences, and a bounded amount of history to lagging watches until they catch up.
//
//      create ─┬─ start > position + 1 ─→ future ─┐ position reaches start
//              ├─ start = position + 1 ─→ live ←──┤
//              └─ start ≤ position ────→ lagging ←┘   lagging ⇄ live: caught up ⇄ client is slow
//
// Compaction cancels watches that still need the removed history and reports the compact revision.
// After a snapshot is installed, `reset` resumes every watch.
//
// The front handles fragmentation, timers and permissions.

/// All watches of a keyspace's clients on this node.
public struct WatchHub: Sendable {
    public var pace = WatchPace()

    /// `prepareCompaction` extends these, and the owner drops them once no handoff can need them.
    public var retained = RetainedChanges()

    /// The owner adds to this before a compaction, and expires it.
    public var pinned = PinnedHistory()

    /// The revision through which live watches have received all events.
    public internal(set) var position = Revision.zero

    var watches = WatchSlots<Watch>()
    var streams = WatchSlots<WatchStream>()
    var streamNumbers: [WatchStreamID: Int] = [:]
    var audiences = WatchAudiences()

    /// Watches that start later, the earliest last.
    var futures: [WatchFuture] = []

    var queue = Deque<WatchTicket>()
    var loads = WatchLoads()
    var lastTicket: UInt64 = 0
    var collectNumber: UInt64 = 0

    /// Streams that asked for progress and await it.
    var progressWaiters: [Int] = []

    /// Whether a pending progress request can be answered without new changes.
    var isProgressDue = false

    public init() {}

    /// Whether `collect` has work even without new changes; check it after every call.
    ///
    /// Work that waits for an unwritable stream or a load does not count.
    public var hasBacklog: Bool { !queue.isEmpty || isProgressDue || loads.hasResults }

    public var watchCount: Int { watches.count }

    public var streamCount: Int { streams.count }

    /// The number of watches that are catching up.
    public var laggingCount: Int {
        streams.elements.reduce(0) { $0 + ($1?.laggingCount ?? 0) }
    }

    /// Delivers new events and a bounded amount of catch-up history.
    ///
    /// Call it at the end of each turn and before applying a compaction, which could remove
    /// undelivered events.
    public mutating func collect(
        from keyspace: Keyspace,
        into deliveries: inout [WatchDelivery]
    ) {
        collectNumber &+= 1
        deliverLoaded(into: &deliveries)
        follow(keyspace, into: &deliveries)
        catchUp(from: keyspace, into: &deliveries)
        requestCatchUpLoad()
        answerProgress(into: &deliveries)
    }

    /// Reports a stream's backpressure; watches of an unwritable stream lag instead of buffering.
    ///
    /// The call is ignored before the stream's first watch and after it closes.
    public mutating func setWritable(_ stream: WatchStreamID, _ isWritable: Bool) {
        guard let number = streamNumbers[stream],
            streams.elements[number]?.isWritable != isWritable
        else { return }
        streams.elements[number]?.isWritable = isWritable
        guard isWritable, let parked = streams.elements[number]?.parked else { return }
        streams.elements[number]?.parked = []
        for ticket in parked where next(of: ticket) != nil { queue.append(ticket) }
        expectProgress(of: number)
    }

    /// Resumes every watch from its last delivered revision after a snapshot is installed.
    public mutating func reset(to keyspace: Keyspace) {
        let next = position.next
        var waiting = futures.reversed().map { (watch: $0.watch, start: $0.start) }
        for (number, watch) in watches.elements.enumerated() {
            guard let watch else { continue }
            switch watch.state {
            case .live:
                waiting.append((number, next))
            case .lagging(let needed, _) where needed > keyspace.revision.next:
                // Only if the snapshot is older than what it replaces, which Raft does not do.
                streams.elements[watch.stream]?.laggingCount -= 1
                waiting.append((number, needed))
            case .future, .lagging:
                continue
            }
        }
        audiences = WatchAudiences()
        futures = []
        queue += loads.abandon()
        (retained, pinned) = (RetainedChanges(), PinnedHistory())
        position = keyspace.revision
        for (number, start) in waiting { place(number, from: start) }
    }

    /// Makes a watch future, live or lagging, according to the next revision that it needs.
    mutating func place(_ watch: Int, from start: Revision) {
        if start > position.next {
            watches.elements[watch]?.state = .future(start: start)
            let future = WatchFuture(start: start, watch: watch)
            futures.insert(future, at: futures.firstPlace { $0 < future })
        } else if start == position.next {
            goLive(watch)
        } else {
            lag(watch, from: start)
        }
    }

    mutating func goLive(_ watch: Int) {
        guard let key = watches.elements[watch]?.audience else { return }
        let (audience, place) = audiences.join(key, watch)
        watches.elements[watch]?.state = .live(audience: audience, place: place)
    }

    mutating func leave(_ audience: Int, _ place: Int) {
        guard let moved = audiences.leave(audience, place: place) else { return }
        watches.elements[moved]?.state = .live(audience: audience, place: place)
    }
}

/// A watch that starts later; ordered by its start, then by its number.
struct WatchFuture: Sendable, Equatable {
    let start: Revision
    let watch: Int

    static func < (left: WatchFuture, right: WatchFuture) -> Bool {
        left.start == right.start ? left.watch < right.watch : left.start < right.start
    }
}

extension Array {
    /// Returns the first matching index by binary search; all matches must follow all non-matches.
    func firstPlace(where condition: (Element) -> Bool) -> Int {
        var lower = 0
        var upper = count
        while lower < upper {
            let middle = lower + (upper - lower) / 2
            if condition(self[middle]) {
                upper = middle
            } else {
                lower = middle + 1
            }
        }
        return lower
    }
}
