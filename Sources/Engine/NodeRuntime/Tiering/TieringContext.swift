internal import MartletController
internal import MartletEnvironment
public import MartletGroups
public import MartletModel
internal import MartletStreams

/// What tiering needs from the front that hosts it.
public protocol TieringHost: AnyObject {
    /// Returns a waiter for a request to the shard, whose result goes to `completion`.
    func waiter(_ completion: @escaping (CompletionResult) -> Void) -> Waiter

    /// Calls `completion` once the shard's metadata has every committed change, or with false.
    func syncMetadata(_ completion: @escaping (_ isCurrent: Bool) -> Void)

    /// The policy of a partition's topic; nil if the shard's metadata has no such partition.
    func tieringPolicy(of group: GroupID) -> TieringPolicy?
}

/// The totals that a shard reports as metrics.
struct TieringCounters {
    var uploadedBytes: UInt64 = 0
    var downloadedBytes: UInt64 = 0
    var deletedObjects: UInt64 = 0
    var storeErrors: UInt64 = 0
    var damagedObjects: UInt64 = 0
    var cacheHits: UInt64 = 0
    var cacheMisses: UInt64 = 0
}

/// The outcome of a step of a job, which arrives on the shard's thread.
typealias Then<Value> = (Result<Value, TieringError>) -> Void

/// Runs store requests and worker jobs for one shard, and continues on its thread.
///
/// The service owns it and outlives all pending continuations, so those may refer to it as `unowned`.
final class TieringContext {
    let environment: FrontContext
    let settings: TieringSettings
    unowned let host: any TieringHost
    var counters = TieringCounters()
    private(set) lazy var identity = StoreIdentity(self)

    /// A time in milliseconds that the store's clock had passed at an instant of this node's.
    var storeClock: (time: Int64, at: Instant)?

    private let post: TieringService.Poster
    private var continuations = ReplyTable<(any Sendable) -> Void>()
    private var timers: [(due: Instant, fire: () -> Void)] = []
    private var nextWarning = Instant.zero
    private var knownKeys: RemoteKeys?

    init(
        _ environment: FrontContext,
        settings: TieringSettings,
        host: any TieringHost,
        post: @escaping TieringService.Poster
    ) {
        self.environment = environment
        self.settings = settings
        self.host = host
        self.post = post
    }

    var shard: Shard { environment.shard }
    var now: Instant { environment.clock.now }
    var wallTime: Int64 { environment.wallClock.milliseconds }

    /// A lower bound of the store's clock, up to this clock's drift; nil until a probe has read it.
    var storeTime: Int64? {
        storeClock.map { $0.time + Int64((now.number - $0.at.number) / 1_000_000) }
    }

    /// Tells this cluster from those that share its namespace because of a forced recovery.
    var history: String { environment.cluster.hex }

    func setting(_ name: String) -> String? {
        shard.metadata?.clusterSetting(name)
    }

    /// Nil until the cluster has chosen its namespace, which never changes.
    var keys: RemoteKeys? {
        if knownKeys == nil {
            knownKeys = setting(ClusterConfigChange.remoteNamespaceSetting).map(RemoteKeys.init)
        }
        return knownKeys
    }

    func warn(_ message: String) {
        guard now >= nextWarning else { return }
        nextWarning = now + TieringLimits.warningNanoseconds
        settings.warn(message)
    }

    /// Counts and logs a failure.
    func report(_ error: TieringError) {
        switch error {
        case .unavailable(let reason, _):
            counters.storeErrors += 1
            warn("a request to the object store failed: \(reason)")
        case .damaged(let reason, let records):
            counters.damagedObjects += 1
            settings.noteDamage(reason, records)
            warn("a tiered object is missing or damaged: \(reason)")
        case .wrongStore(let arguments):
            counters.storeErrors += 1
            warn(
                "tiering is paused, because this node's object store is not the one that the cluster "
                    + "has used: check its mount and --object-store; if that store is lost for good, "
                    + "run 'martlet object-store adopt \(arguments)'"
            )
        case .superseded: break
        }
    }

    /// Calls `fire` in the first tick after the pause.
    func wait(nanoseconds: UInt64, then fire: @escaping () -> Void) {
        timers.append((now + nanoseconds, fire))
    }

    func tick() {
        guard !timers.isEmpty else { return }
        let (time, all) = (now, timers)
        timers.removeAll { $0.due <= time }
        for timer in all where timer.due <= time { timer.fire() }
    }

    /// Runs `work` on a worker thread; `then` is not called if the node is stopping.
    func offload<Value: Sendable>(
        _ work: @escaping @Sendable () -> Value,
        then: @escaping (Value) -> Void
    ) {
        let resume = suspend(then)
        _ = environment.workers.submit(.continuation) { resume(work()) }
    }

    func request(_ request: StoreRequest, then: @escaping Then<StoreReply>) {
        settings.store.submit(request, completion: suspend(then))
    }

    func list(
        _ prefix: String,
        after: String?,
        marker: String?,
        then: @escaping Then<(objects: [StoredObject], hasMore: Bool, marker: String?)>
    ) {
        request(.list(prefix: prefix, after: after, marker: marker)) { result in
            then(
                result.flatMap {
                    guard case .objects(let objects, let hasMore, let marker) = $0 else {
                        return .failure(.unavailable("unexpected reply to a listing"))
                    }
                    return .success((objects, hasMore, marker))
                }
            )
        }
    }

    /// Lists a prefix that has few objects.
    func listAll(
        _ prefix: String,
        after earlier: [StoredObject] = [],
        marker: String? = nil,
        then: @escaping Then<[StoredObject]>
    ) {
        list(
            prefix,
            after: earlier.last?.key,
            marker: marker,
            then: onSuccess(else: then) { [unowned self] page in
                guard page.hasMore else { return then(.success(earlier + page.objects)) }
                listAll(prefix, after: earlier + page.objects, marker: page.marker, then: then)
            }
        )
    }

    func head(_ key: String, then: @escaping Then<StoredObject?>) {
        request(
            .head(key),
            then: onSuccess(else: then) { reply in
                guard case .objects(let found, _, _) = reply else {
                    return then(.failure(.unavailable("unexpected reply to a HEAD request")))
                }
                then(.success(found.first))
            }
        )
    }

    /// Writes an object, and confirms that the store has it.
    func put(_ key: String, _ bytes: ByteSlice, then: @escaping Then<Void>) {
        let verified: Then<StoredObject?> = onSuccess(else: then) { found in
            guard found?.size != bytes.count else { return then(.success(())) }
            then(.failure(.unavailable("\(key) is missing after its upload")))
        }
        request(
            .put(key, bytes),
            then: onSuccess(else: then) { [unowned self] _ in head(key, then: verified) }
        )
    }

    /// Deletes a partition's objects, if a linearizable read of the metadata confirms `rules`.
    func delete(
        _ keys: [String],
        of group: GroupID,
        confirming rules: DeletionRules,
        then: @escaping Then<Void>
    ) {
        guard !keys.isEmpty else { return then(.success(())) }
        precondition(!rules.isHeld, "objects are deleted while deletion is held")
        host.syncMetadata { [unowned self] isCurrent in
            guard isCurrent, DeletionRules(self, for: group) == rules else {
                return then(.failure(.superseded))
            }
            request(.delete(keys)) { [unowned self] result in
                if case .success = result { counters.deletedObjects += UInt64(keys.count) }
                then(result.map { _ in })
            }
        }
    }

    func loadIndex(of segment: RemoteSegment, in group: GroupID, then: @escaping Then<RemoteIndex>)
    {
        download(segment, nil, in: group, then: then) { (bytes) throws(DecodeError) in
            try RemoteIndex(stored: bytes, of: segment)
        }
    }

    func loadBlock(
        _ number: Int,
        of segment: RemoteSegment,
        _ index: RemoteIndex,
        in group: GroupID,
        then: @escaping Then<RemoteBlock>
    ) {
        download(segment, index.blocks[number], in: group, then: then) {
            (bytes) throws(DecodeError) in
            try RemoteBlock(stored: bytes, number, of: segment, index)
        }
    }

    /// A segment's records, as operators know them.
    func records(of segment: RemoteSegment, in group: GroupID) -> DamagedRecords? {
        guard let (topic, index) = shard.metadata?.partition(of: group),
            let start = shard.partition(group)?.logStartOffset, start < segment.endOffset
        else { return nil }
        let offsets = max(start, segment.baseOffset)..<segment.endOffset
        return DamagedRecords(topic: topic.name, partition: index, offsets: offsets)
    }

    func resume(_ id: UInt64, with value: any Sendable) {
        continuations.take(id)?(value)
    }

    private func download<Value: Sendable>(
        _ segment: RemoteSegment,
        _ block: RemoteIndex.Block?,
        in group: GroupID,
        then: @escaping Then<Value>,
        decode: @escaping @Sendable (ByteSlice) throws(DecodeError) -> Value
    ) {
        guard let key = keys?.key(of: segment.id, part: block?.part, in: group) else {
            preconditionFailure("a download was started before the namespace was known")
        }
        let located: Then<Value> = { [unowned self] result in
            guard case .failure(.damaged(let reason, _)) = result,
                let (topic, index) = shard.metadata?.partition(of: group)
            else { return then(result) }
            let end = block?.endOffset ?? segment.endOffset
            let location = "offset \(end) of partition \(index) of topic \(topic.name)"
            then(
                .failure(
                    .damaged(
                        "\(reason) (the damage ends before \(location))",
                        records: records(of: segment, in: group)
                    )
                )
            )
        }
        download(key, range: block?.range, then: located, decode: decode)
    }

    /// Reads an object, and decodes it on a worker thread.
    func download<Value: Sendable>(
        _ key: String,
        range: Range<Int>? = nil,
        then: @escaping Then<Value>,
        decode: @escaping @Sendable (ByteSlice) throws(DecodeError) -> Value
    ) {
        request(.get(key, range: range)) { [unowned self] result in
            switch result {
            case .failure(let error): then(.failure(error))
            case .success(.bytes(let bytes)):
                counters.downloadedBytes += UInt64(bytes.count)
                offload({ Self.decoded(bytes, of: key, by: decode) }, then: then)
            case .success: then(.failure(.unavailable("unexpected reply to a read")))
            }
        }
    }

    private static func decoded<Value>(
        _ bytes: ByteSlice,
        of key: String,
        by decode: (ByteSlice) throws(DecodeError) -> Value
    ) -> Result<Value, TieringError> {
        do throws(DecodeError) {
            return .success(try decode(bytes))
        } catch {
            return .failure(.damaged("\(key): \(error)"))
        }
    }

    /// Keeps `then` on this shard, and returns a function with which any thread can have it called.
    private func suspend<Value: Sendable>(
        _ then: @escaping (Value) -> Void
    ) -> @Sendable (Value) -> Void {
        let id = continuations.add { if let value = $0 as? Value { then(value) } }
        return { [post] value in post { $0.context.resume(id, with: value) } }
    }
}
