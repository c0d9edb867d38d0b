internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
public import MartletGroups
public import MartletModel
public import MartletNodeRuntime
internal import MartletOperations
internal import Synchronization

/// The cache on one shard: its connections, and on the home shard the node's part in the cluster.
public final class CacheFront: ProtocolFront {
    struct Counters {
        /// Indexed by the command's raw value.
        var commands = [UInt64](repeating: 0, count: Command.allCases.count)
        var denied: UInt64 = 0
        var unavailable: UInt64 = 0
        var forwarded: UInt64 = 0
    }

    let context: FrontContext
    let node: CacheNode
    let router: Router<CacheFront>
    let links: PeerLinks
    let durable: DurableService
    let subscribers: Subscribers

    /// It exists on the home shard only.
    let bus: NodeBus?

    /// This shard's view of the store.
    let view: Store
    var counters = Counters()

    /// The memory of connections, and of other nodes' batches, which one queue could leave waiting for each other.
    let buffers: BufferQueue
    let peerBuffers: BufferQueue
    var queryReplies = ReplyTable<(CacheQuery.Response) -> Void>()

    private(set) var isShuttingDown = false
    private var storage = StorageGauge()

    private(set) var sessions: [UInt64: any CommandSource] = [:]
    private var lastNumber: UInt64 = 0
    private var reviewedVersion: UInt64 = 0

    /// The sessions that continue at the next tick.
    private var sleepers: [UInt64] = []

    /// When further batches of memory partitions begin to wait for the next tick.
    private var turnEnd = Instant.zero

    private var nextShedding = Instant.zero

    /// What else runs at the next tick.
    private var postponed: [() -> Void] = []

    /// When to close the sessions that are not read until their clients read, which they may never do.
    private var stallDeadlines: [UInt64: Instant] = [:]

    /// The completions of batches that another thread executes.
    private var completions: [UInt64: (BatchResult) -> Void] = [:]

    /// It exists on the home shard only.
    private let keeper: OwnershipKeeper?

    init(_ context: FrontContext, node: CacheNode) {
        self.context = context
        self.node = node
        router = Router(context.routes)
        buffers = BufferQueue(
            BudgetAccount(node.buffers),
            smallBytes: Limits.smallConnectionBytes.upperBound,
            leavesHeadroom: true
        ) { [router] in router.poster { $0.buffers.grant() } }
        peerBuffers = BufferQueue(
            BudgetAccount(node.buffers),
            smallBytes: Limits.smallBatchBytes,
            leavesHeadroom: false
        ) { [router] in router.poster { $0.peerBuffers.grant() } }
        let isHome = context.shard.id == .home
        keeper = isHome ? OwnershipKeeper(context, node: node) : nil
        view = node.state.makeView()
        links = PeerLinks(context)
        durable = DurableService(context, node: node, router: router)
        subscribers = Subscribers(on: context.shard.node, node: node, router: router)
        bus = isHome ? NodeBus(context, node: node, router: router) : nil
        router.attach(self)
        context.shard.controlPlane.inbox.localNoteKinds.append(CacheMessage.kind.rawValue)
        context.peers.serve(CacheQuery.self) { [unowned self] in answer($0, reply: $1) }
        context.peers.handle(CacheNote.self) { [router] note, peer in
            switch note {
            case .bus(let id, let segment):
                router.send(to: .home) { $0.bus?.receive(segment, on: id, from: peer) }
            case .cache(.link(let id, let signal, let shard, let isFromOrigin)):
                let key = LinkKey(
                    peer: peer,
                    channel: UInt64(shard),
                    id: id,
                    isOrigin: !isFromOrigin
                )
                router.send(to: ShardID(Int(shard) % router.shardCount)) {
                    $0.links.receive(signal, on: key, for: $0)
                }
            case .cache(let note):
                router.send(to: .home) { $0.keeper?.receive(note, from: peer) }
            }
        }
    }

    public var connectionCount: Int { sessions.count }

    public func advance(to now: Instant) {
        turnEnd = node.now().instant + Limits.turnNanoseconds
        keeper?.tick()
        bus?.tick()
        links.tick(at: now)
        for settlement in durable.tick(at: now) { drive(settlement) }
        if keeper != nil {
            // A reply that is held back when the node stops would look like a failure.
            let isLeaving = node.state.read { $0.leavingAt != nil }
            node.audience.blocked.advance(to: node.now().instant, releasesAll: isLeaving)
            storage.tick(context.shard, node, at: now)
            node.mover.tick(on: self, at: now)
        }
        for body in exchange(&postponed, with: []) { body() }
        peerBuffers.grant()
        buffers.grant()
        if buffers.hasWaiters || peerBuffers.hasWaiters { node.noteShortageOfBuffers() }
        if now >= nextShedding, !sessions.isEmpty, buffers.isShort {
            nextShedding = now + Limits.sheddingNanoseconds
            for session in sessions.valuesByKey { session.shedMemory(at: node.now().instant) }
        }
        if ConnectionSlot.mustEvict(from: node.tenantConnections) {
            for case let session as CacheSession in sessions.valuesByKey {
                session.evictIfAnonymous(at: node.now().instant)
            }
        }
        guard !sessions.isEmpty || node.settings.holdsPartitions else { return }
        if reviewedVersion != context.shard.metadataVersion {
            reviewedVersion = context.shard.metadataVersion
            for session in sessions.valuesByKey { session.reviewAccess() }
        }
        for number in exchange(&sleepers, with: []) { sessions[number]?.wake() }
        // Nothing else tells a stalled session that there is room for its input again.
        for (number, deadline) in stallDeadlines.sorted(by: { $0.key < $1.key }) {
            if deadline <= now { sessions[number]?.close() } else { sessions[number]?.resume() }
        }
    }

    public func deliver(_ effects: ShardEffects) {
        keeper?.followMetadata()
        durable.deliver(effects)
        flush()
    }

    public func flush() { context.peers.flush() }

    public func beginShutdown() {
        isShuttingDown = true
        for session in sessions.valuesByKey { session.resume() }
    }

    public func finishShutdown() { for session in sessions.valuesByKey { session.close() } }

    public func close() {
        durable.close()
        bus?.close()
        queryReplies.removeAll()
    }

    public var traffic: TrafficTable { durable.traffic }

    public func writeMetrics(into page: inout Exposition) {
        durable.writeMetrics(into: &page)
        guard node.settings.holdsPartitions else { return }
        page.write(.cacheCommands) { samples in
            for (command, count) in zip(Command.allCases, counters.commands) where count > 0 {
                samples.add(Exposition.labels([("command", command.name)]), count)
            }
        }
        let oversized = keeper == nil ? 0 : node.state.withLock { $0.store.counters.oversized }
        page.write(
            .cacheErrors,
            [
                ("denied", counters.denied), ("unavailable", counters.unavailable),
                ("out_of_memory", oversized),
            ]
        )
        page.write(.cacheConnections, UInt64(sessions.count))
        page.write(.cacheForwarded, counters.forwarded)
        if keeper != nil { node.writeMetrics(into: &page) }
    }

    /// Whether the node's metadata may decide logins and ACLs.
    var isTrusted: Bool { context.pipeline.isReady }

    /// Returns the session's number, which is unique on the node.
    func register(_ session: any CommandSource) -> UInt64 {
        lastNumber += 1
        let number = lastNumber * UInt64(router.shardCount) + UInt64(router.shard.number)
        sessions[number] = session
        divideBuffers()
        return number
    }

    func unregister(_ number: UInt64) {
        sessions[number] = nil
        endStall(of: number)
        divideBuffers()
    }

    private func divideBuffers() {
        let total = node.settings.bufferBytes / 8 / router.shardCount
        buffers.divide(total, among: sessions.count, within: Limits.smallConnectionBytes)
    }

    func beginStall(of number: UInt64) {
        guard stallDeadlines[number] == nil else { return }
        stallDeadlines[number] = node.now().instant + Limits.stallNanoseconds
    }

    func endStall(of number: UInt64) { stallDeadlines[number] = nil }

    func wakeAtNextTick(_ number: UInt64) { sleepers.append(number) }

    func atNextTick(_ body: @escaping () -> Void) { postponed.append(body) }

    /// Keeps a lease for a while, which a node without a cache listener does only for the admin API.
    func noteInternalUse() { keeper?.noteUse() }

    /// Has `owner` execute a batch, and calls `completion` once on this shard, perhaps before returning.
    func submit(_ batch: Batch, to owner: NodeID, completion: @escaping (BatchResult) -> Void) {
        guard owner != context.shard.node else { return serve(batch, completion: completion) }
        counters.forwarded += UInt64(batch.operations.count)
        links.send(batch, to: owner, completion: completion)
    }

    /// The same for a batch that this node executes or rejects.
    func serve(_ batch: Batch, completion: @escaping (BatchResult) -> Void) {
        guard batch.durable == nil else {
            return submitToPartition(batch, mayForward: false, completion: completion)
        }
        guard node.now().instant < turnEnd else {
            return atNextTick { [unowned self] in serve(batch, completion: completion) }
        }
        if let change = batch.operations.first, change.command == .partscript {
            let start = node.now().instant
            node.scripts.apply(change.request, for: batch.tenant)
            node.chargeTime(since: start, to: batch.tenant)
            return completion(BatchResult(joining: ["+OK\r\n"]))
        }
        let completion = holding(batch, completion)
        let result = node.execute(batch, in: view) {
            let (number, post) = (store(completion), router.poster)
            return { result in post { $0.complete(number, result) } }
        }
        if let result { completion(result) }
    }

    /// Keeps a completion that another thread calls through `complete`.
    func store(_ completion: @escaping (BatchResult) -> Void) -> UInt64 {
        lastNumber += 1
        completions[lastNumber] = completion
        return lastNumber
    }

    func complete(_ number: UInt64, _ result: BatchResult) {
        completions.removeValue(forKey: number)?(result)
    }
}

extension CacheNode {
    fileprivate func writeMetrics(into page: inout Exposition) {
        let now = now()
        let (store, counters, keys, bytes, partitions) = state.withLock { state in
            let partitions = (0..<CacheOwnership.partitionCount).count {
                state.hasLease(at: now) && state.leases.tenure(of: $0, at: now.instant) != nil
            }
            let store = state.store
            return (store.counters, state.counters, store.keyCount, store.usedBytes, partitions)
        }
        page.write(
            .cacheLookups,
            [("hit", store.hits), ("miss", store.misses)]
        )
        page.write(
            .cacheRemovals,
            [
                ("evicted", store.evicted), ("expired", store.expired),
                ("invalidated", counters.invalidated), ("moved", counters.moved),
            ]
        )
        page.write(.cacheKeys, UInt64(keys))
        page.write(.cacheMemory, UInt64(bytes))
        page.write(.cacheMemoryLimit, UInt64(settings.memoryBytes))
        page.write(.cachePartitions, UInt64(partitions))
        page.write(.cacheUnflushed, UInt64(unflushedCount))
        page.write(.cacheLostWrites, lostWriteCount)
    }
}

extension Exposition {
    /// Writes a family with one label.
    mutating func write(_ metric: Metric, _ values: [(label: String, count: UInt64)]) {
        write(metric) { samples in
            for (label, count) in values {
                samples.add(Self.labels([(metric.labels[0], label)]), count)
            }
        }
    }
}
