internal import MartletModel
internal import MartletStreams

/// When the store is next searched for orphans: soon after an event, and then less and less often.
///
/// The repetitions find writes that were still in flight during an earlier search.
struct SweepSchedule {
    private let delays: ClosedRange<UInt64>
    private var delay: UInt64
    private var next = Instant.zero

    /// The rules under which the last search left garbage in place.
    private var awaited: DeletionRules?

    init(_ delays: ClosedRange<UInt64>) {
        self.delays = delays
        delay = delays.lowerBound
    }

    /// Returns whether a search is due, and if so schedules the next one.
    mutating func take(at now: Instant, under rules: DeletionRules) -> Bool {
        if let awaited, awaited != rules { requestNow() }
        guard now >= next else { return false }
        next = now + delay
        delay = min(delay * 8, delays.upperBound)
        return true
    }

    /// Objects have become garbage.
    mutating func requestNow() { self = SweepSchedule(delays) }

    /// Garbage remains: searches again after its grace period, or once the rules change.
    mutating func wait(under rules: DeletionRules, from now: Instant) {
        awaited = rules
        guard !rules.isHeld, rules.delay < delays.upperBound / 1_000_000 else { return }
        // The store's clock may count in seconds.
        next = min(next, now + UInt64(clamping: rules.delay + 1_000) * 1_000_000)
    }

    /// A failure may have left orphans.
    mutating func requestSoon(after now: Instant) {
        delay = delays.lowerBound
        next = min(next, now + delay)
    }
}

/// Deletes the segments of one partition that no history references, after their grace period.
///
/// The period begins when a sweep writes the segment's garbage marker, so it outlasts restarts.
final class SweepJob {
    /// Whose objects are swept.
    enum Owner {
        /// No other job of the partition may run meanwhile, because the sweep would fence its upload.
        case leader(LeaderScope)

        /// A deleted partition, whose grace period is over.
        case deleted(GroupID)
    }

    enum Outcome {
        case clean

        /// Garbage remains that may not be deleted yet.
        case waiting

        /// Unfinished uploads were fenced, which makes them garbage for the next sweep.
        case fenced
    }

    private struct Upload {
        let id: RemoteSegment.ID
        var objects: [String] = []
        var marker: StoredObject?
    }

    private unowned let context: TieringContext
    private let keys: RemoteKeys
    private let scope: LeaderScope?
    private let group: GroupID
    private let rules: DeletionRules
    private let isComplete: Bool
    private let done: Then<Outcome>
    private var outcome = Outcome.clean

    /// The segments in the manifests of other histories.
    private var foreign: Set<RemoteSegment.ID> = []

    /// Unless `isComplete`, it stops at the first page without garbage, as suffices after retention.
    init(
        _ owner: Owner,
        _ context: TieringContext,
        _ keys: RemoteKeys,
        rules: DeletionRules,
        isComplete: Bool = true,
        then: @escaping Then<Outcome>
    ) {
        switch owner {
        case .leader(let leader): (scope, group) = (leader, leader.group)
        case .deleted(let deleted): (scope, group) = (nil, deleted)
        }
        self.context = context
        self.keys = keys
        self.rules = rules
        self.isComplete = isComplete
        done = then
    }

    func run() {
        let surveyed: Then<ManifestSurvey> = onSuccess(else: done) { [self] survey in
            guard !survey.isInventoryDamaged else {
                let reason =
                    "\(keys.inventory(of: group)) is damaged, so its partition's objects are kept: "
                    + "check the store's mounts, then delete it"
                return done(.failure(.unavailable(reason)))
            }
            guard let name = survey.missing.first else { return loadForeign(survey.foreign[...]) }
            let reason =
                "\(keys.key(of: name)) is missing, so its partition's objects are kept: check the "
                + "store's mounts; if it is lost for good, run 'martlet object-store release "
                + "\(keys.namespace)/\(name.history)'"
            done(.failure(.unavailable(reason)))
        }
        context.identity.verify(
            keys,
            then: onSuccess(else: done) { [self] _ in
                ManifestSurvey.take(of: group, context, keys, then: surveyed)
            }
        )
    }

    private func loadForeign(_ names: ArraySlice<ManifestName>) {
        guard let name = names.first else { return list(after: nil, continuing: nil) }
        let loaded: Then<StoredManifest> = onSuccess(else: done) { [self] manifest in
            foreign.formUnion(manifest.segments.map(\.id))
            loadForeign(names.dropFirst())
        }
        context.download(keys.key(of: name), then: loaded) { (bytes) throws(DecodeError) in
            try StoredManifest(bytes)
        }
    }

    /// `partial` is the last upload of the previous page, whose objects may continue on this one.
    private func list(after: String?, marker: String? = nil, continuing partial: Upload?) {
        context.list(
            keys.prefix(of: group),
            after: after,
            marker: marker,
            then: onSuccess(else: done) { [self] page in
                var uploads = partial.map { [$0] } ?? []
                for object in page.objects {
                    guard let id = keys.parse(object.key)?.id else { continue }
                    if uploads.last?.id != id { uploads.append(Upload(id: id)) }
                    if object.key == keys.garbageMarker(of: id, in: group) {
                        uploads[uploads.count - 1].marker = object
                    } else {
                        uploads[uploads.count - 1].objects.append(object.key)
                    }
                }
                let rest = page.hasMore ? uploads.popLast() : nil
                sweep(uploads) { [self, isEmpty = uploads.isEmpty] hadGarbage in
                    guard page.hasMore, isComplete || hadGarbage || isEmpty else {
                        return done(.success(outcome))
                    }
                    list(after: page.objects.last?.key, marker: page.marker, continuing: rest)
                }
            }
        )
    }

    private func sweep(_ uploads: [Upload], then next: @escaping (_ hadGarbage: Bool) -> Void) {
        let remote = scope?.partition?.remote
        guard scope == nil || remote != nil else { return done(.failure(.superseded)) }
        let own = Set(uploads.map(\.id)).subtracting(foreign)
        let garbage = remote?.garbage(among: own) ?? own
        var (expired, stale, unmarked) = ([String](), [String](), [String]())
        for upload in uploads {
            let marker = upload.marker.map { [$0.key] } ?? []
            if !garbage.contains(upload.id) {
                // A recovery has revived the segment, so its grace period must begin again.
                stale += marker
            } else if scope == nil
                || rules.allowDeletion(since: upload.marker, now: context.storeTime)
            {
                expired += upload.objects
                stale += marker
            } else {
                outcome = .waiting
                if marker.isEmpty { unmarked.append(keys.garbageMarker(of: upload.id, in: group)) }
            }
        }
        let changes: [StoreRequest] =
            unmarked.map { .put($0, RemoteKeys.markerContent) }
            + (stale.isEmpty ? [] : [.delete(stale)])
        let finish = { [self] in
            guard let scope, let remote, let latest = own.map(\.generation).max(),
                latest >= remote.generation
            else { return next(!garbage.isEmpty) }
            scope.propose(.fence(generation: latest)) { self.done($0.map { .fenced }) }
        }
        context.delete(
            expired,
            of: group,
            confirming: rules,
            then: onSuccess(else: done) { _ in self.send(changes[...], then: finish) }
        )
    }

    private func send(_ requests: ArraySlice<StoreRequest>, then next: @escaping () -> Void) {
        guard let request = requests.first else { return next() }
        context.request(
            request,
            then: onSuccess(else: done) { _ in self.send(requests.dropFirst(), then: next) }
        )
    }
}
