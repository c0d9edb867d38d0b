internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletOperations

/// A home that hands over its keys while it serves them, and each again after it has changed.
protocol MoveSource: AnyObject {
    var lag: MoveLag { get }

    func next() async throws -> [KeyPiece]

    /// From now on, the lag `none` means that no client of the cache has a write left to hand over.
    func seal() async throws
}

final class DurableSource: MoveSource {
    /// The partitions that are asked at once, which bounds the pieces in memory.
    private static let concurrency = 32

    private let partitions: [DurablePartition]
    private let link: PartitionLink
    private var readers: [PartitionReader]

    init(
        _ filter: KeyFilter,
        in prefix: DurablePrefix,
        needsWholeKeys: Bool,
        via link: PartitionLink
    ) async throws {
        (partitions, self.link) = (prefix.partitions, link)
        readers = prefix.partitions.map { _ in PartitionReader(needsWholeKeys: needsWholeKeys) }
        try await link.complete(in: prefix.partitions) { _ in .begin(.source, filter) }
    }

    var lag: MoveLag { readers.map(\.lag).max() ?? .none }

    func next() async throws -> [KeyPiece] {
        let asked = readers.indices.sorted { (readers[$1].lag, $0) < (readers[$0].lag, $1) }
            .prefix(Self.concurrency)
        let replies = try await link.send(asked.map { (partitions[$0], readers[$0].step) })
        return zip(asked, replies).flatMap { readers[$0].receive($1) }
    }

    func seal() async throws {
        try await link.complete(in: partitions) { _ in .seal }
        for index in readers.indices { readers[index].noteSeal() }
    }
}

/// The volatile keys in this node's store.
final class MemorySource: MoveSource {
    private static let keysPerPage = 2_048

    /// A changed key is copied whole, and commands could not wait for a larger one.
    private static let sealedBytesMax = 32 << 20

    private(set) var lag = MoveLag.copying
    private let filter: KeyFilter
    private let tenant: TenantID
    private let node: CacheNode

    private var unlisted = 0..<CacheOwnership.partitionCount
    private var wanted: ArraySlice<CacheKey> = []
    private var wasSealed = false

    /// The store's change log stays on until the driver ends it.
    init(_ filter: KeyFilter, of tenant: TenantID, on node: CacheNode) {
        (self.filter, self.tenant, self.node) = (filter, tenant, node)
        node.state.withLock { $0.store.logChanges(of: tenant, among: filter) }
    }

    func next() async throws -> [KeyPiece] {
        await Task.yield()
        if wanted.isEmpty { try findKeys() }
        let now = node.now().milliseconds
        let exported = node.state.withLock { state in
            var (keys, byteCount) = ([ExportedKey](), 0)
            while byteCount < KeyPiece.stepBytes, let key = wanted.popFirst() {
                keys.append(ExportedKey(key, of: tenant, in: state.store, now: now))
                byteCount += keys[keys.count - 1].byteCount
            }
            return keys
        }
        if wasSealed, let large = exported.last, large.byteCount > Self.sealedBytesMax {
            throw MoveRefusal(large.key, "is large and keeps changing: pause its writers")
        }
        lag =
            !unlisted.isEmpty
            ? .copying : !wanted.isEmpty ? .behind : exported.isEmpty ? .none : .close
        return try exported.flatMap { try $0.pieces() }
    }

    func seal() { (lag, wasSealed) = (.behind, true) }

    private func findKeys() throws {
        guard let changed = node.state.withLock({ $0.store.takeChanges(of: tenant) }) else {
            throw APIError(.unavailable, "the volatile keys were flushed or lost meanwhile")
        }
        wanted = changed[...]
        // Small parts share a write of the target.
        for _ in unlisted where wanted.count < changed.count + Self.keysPerPage {
            let partition = unlisted.removeFirst()
            wanted += node.state.withLock {
                $0.store.keys(of: tenant, among: filter, in: partition)
            }
        }
    }
}

/// The keys that a backed prefix has in its keyspace, which etcd clients may go on changing.
final class KeyspaceSource: MoveSource {
    private static let keysPerRead = 64

    private(set) var lag = MoveLag.copying
    private let filter: KeyFilter
    private let calls: KeyspaceCalls
    private let node: CacheNode
    private var watch: EtcdWatch

    /// Nil once all keys are listed.
    private var cursor: ByteSlice?
    private var wanted: ArraySlice<ByteSlice> = []

    /// That of the latest seal; the next one, or nobody, has to hand over what was written later.
    private var lastRevision: Int64?

    init(_ filter: KeyFilter, in calls: KeyspaceCalls, on node: CacheNode) async throws {
        let revision = try await calls.currentRevision()
        let request = WatchCreateRequest(
            key: filter.prefix,
            rangeEnd: filter.prefix.prefixEnd ?? .empty,
            startRevision: revision
        )
        watch = EtcdWatch(request, after: revision, idleInterval: .milliseconds(10))
        (self.filter, self.calls, self.node, cursor) = (filter, calls, node, filter.prefix)
    }

    func next() async throws -> [KeyPiece] {
        if wanted.isEmpty { try await findKeys() }
        let names = wanted.prefix(Self.keysPerRead)
        wanted = wanted.dropFirst(names.count)
        lag = cursor != nil ? .copying : !wanted.isEmpty ? .behind : names.isEmpty ? .none : .close
        guard !names.isEmpty else { return [] }
        let readings = try await calls.read(names, now: node.now().milliseconds).readings
        return zip(names, readings).map { KeyPiece(CacheKey($0), $1.value) }
    }

    func seal() async throws { (lag, lastRevision) = (.behind, try await calls.currentRevision()) }

    private func findKeys() async throws {
        var (names, target) = ([ByteSlice](), lastRevision ?? 0)
        if lastRevision == nil { target = try await calls.currentRevision() }
        while watch.revision < target {
            watch.requestProgress()
            switch try await watch.next(on: calls.client) {
            case .events(let events): names += events.compactMap(\.kv?.key)
            case .compacted: throw APIError(.unavailable, "the keyspace was compacted meanwhile")
            case .created, .idle: try Task.checkCancellation()
            }
        }
        if let start = cursor {
            let page = try await calls.names(under: filter.prefix, from: start)
            names += page.entries.map(\.key)
            cursor = page.next
        }
        var seen: Set<ByteSlice> = []
        wanted =
            names.filter {
                filter.contains($0, in: 0) && $0.count <= CacheKey.bytesMax
                    && seen.insert($0).inserted
            }[...]
    }
}

extension KeyspaceCalls {
    /// The bytes that the cache may add; an eighth of the quota is left to etcd clients.
    func room() async throws -> Int {
        let status = try await client.call(StatusRequest())
        let quota = status.dbSizeQuota > 0 ? Int(status.dbSizeQuota) : Int.max
        return max(0, quota - quota / 8 - Int(status.dbSize))
    }

    /// A page of keys without their values, and the start of the next one.
    func names(
        under prefix: ByteSlice,
        from start: ByteSlice
    ) async throws -> (entries: [KeyValue], next: ByteSlice?) {
        let page = try await client.call(
            RangeRequest(
                key: start,
                rangeEnd: prefix.prefixEnd ?? .empty,
                limit: 2_048,
                keysOnly: true
            )
        )
        return (page.kvs, page.more ? page.kvs.last.map { ByteSlice($0.key.array + [0]) } : nil)
    }
}
