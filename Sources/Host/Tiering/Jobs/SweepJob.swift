internal import MartletModel
internal import MartletStreams

/// When the store is next searched for orphans: soon after an event, and then less and less often.
///
/// The repetitions find writes that were still in flight during an earlier search.
struct SweepSchedule {
    private let delays: ClosedRange<UInt64>
    private var delay: UInt64
    private var next = Instant.zero

    init(_ delays: ClosedRange<UInt64>) {
        self.delays = delays
        delay = delays.lowerBound
    }

    /// Returns whether a search is due, and if so schedules the next one.
    mutating func take(at now: Instant) -> Bool {
        guard now >= next else { return false }
        next = now + delay
        delay = min(delay * 8, delays.upperBound)
        return true
    }

    /// Objects have become garbage.
    mutating func requestNow() { self = SweepSchedule(delays) }

    /// A failure may have left orphans.
    mutating func requestSoon(after now: Instant) {
        delay = delays.lowerBound
        next = min(next, now + delay)
    }
}

/// Deletes the objects of one partition that are not referenced and never will be.
///
/// No other job of the partition may run meanwhile, because the sweep would fence its upload.
struct SweepJob {
    let scope: LeaderScope

    /// False to stop at the first page without garbage, which is enough after retention.
    let isComplete: Bool

    /// Called with true if unfinished uploads were fenced, which the next sweep deletes.
    let done: Then<Bool>

    func run(after: String? = nil) {
        scope.context.list(
            scope.keys.prefix(of: scope.group),
            after: after,
            then: onSuccess(else: done) { sweep($0.objects, hasMore: $0.hasMore) }
        )
    }

    private func sweep(_ objects: [StoredObject], hasMore: Bool) {
        guard let remote = scope.partition?.remote else { return done(.failure(.superseded)) }
        let uploads = objects.compactMap { object in
            scope.keys.parse(object.key).map { (key: object.key, id: $0.id) }
        }
        let garbage = remote.garbage(among: Set(uploads.map(\.id)))
        let keys = uploads.filter { garbage.contains($0.id) }.map(\.key)
        let latest = uploads.map(\.id.generation).max()
        scope.context.delete(
            keys,
            then: onSuccess(else: done) { _ in
                if let latest, latest >= remote.generation {
                    scope.propose(.fence(generation: latest)) { done($0.map { true }) }
                } else if hasMore, isComplete || !keys.isEmpty {
                    run(after: objects.last?.key)
                } else {
                    done(.success(false))
                }
            }
        )
    }
}
