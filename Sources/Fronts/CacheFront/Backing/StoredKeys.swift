internal import MartletBytes
internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletKeyspaceModel
internal import MartletModel
internal import Synchronization

/// Lists a backed prefix's keys in this node's partitions, whether they are cached or not.
///
/// A keyspace is ordered by key and a scan by partition, so one pass serves all of a scan's calls. Scans
/// visit partitions in order, and the node's first one starts a new pass. A pass is therefore never older
/// than a scan that uses it.
actor StoredKeys {
    /// By partition.
    typealias Listing = [Int: [ByteSlice]]

    private struct Pass {
        let pattern: ByteSlice
        let epoch: UInt64
        let task: Task<Listing, any Error>
    }

    private static let passesMax = 4
    private static let lifetime = Duration.seconds(30)
    private static let pageKeys: Int64 = 4_096

    private let node: CacheNode

    /// Oldest first; they run one at a time.
    private var passes: [Pass] = []
    private var expiry: Task<Void, Never>?

    init(on node: CacheNode) { self.node = node }

    /// `started` are the partitions that the caller lists from their beginning.
    func listing(
        of backing: Backing,
        matching pattern: ByteSlice,
        starting started: Set<Int>,
        by ownership: CacheOwnership
    ) async throws -> Listing {
        guard backing.isAccepting else { throw CancellationError() }
        let id = node.state.withLock { $0.leases.node }
        let owned = ownership.owners.indices.filter { ownership.owners[$0].node == id }
        if let first = owned.first, !started.contains(first),
            let pass = passes.last(where: { $0.pattern == pattern && $0.epoch == ownership.epoch }),
            let listing = try? await pass.task.value
        {
            return listing
        }
        let deadline = node.now().instant + Limits.commandNanoseconds
        let task = Task { [previous = passes.last?.task] () async throws -> Listing in
            _ = await previous?.result
            guard backing.isAccepting, node.now().instant < deadline else {
                throw ClientError.timedOut
            }
            return try await read(backing, matching: pattern, in: Set(owned))
        }
        passes = Array(passes.filter { $0.pattern != pattern }.suffix(Self.passesMax - 1))
        passes.append(Pass(pattern: pattern.compacted, epoch: ownership.epoch, task: task))
        expiry?.cancel()
        expiry = Task {
            _ = await task.result
            if (try? await Task.sleep(for: Self.lifetime)) != nil, !Task.isCancelled { passes = [] }
        }
        return try await task.value
    }

    /// Waits for the passes, which end early once the backing stops accepting jobs.
    func close() async {
        expiry?.cancel()
        _ = await passes.last?.task.result
    }

    private nonisolated func read(
        _ backing: Backing,
        matching pattern: ByteSlice,
        in partitions: Set<Int>
    ) async throws -> Listing {
        guard let prefix = backing.commonPrefix(with: pattern) else { return [:] }
        let (glob, now) = (Glob(pattern), node.now().milliseconds)
        var listing = Listing()
        func add(_ key: ByteSlice, expiresAt: Int64) {
            guard key.count <= CacheKey.bytesMax, expiresAt == 0 || now <= expiresAt,
                case let partition = CacheKey.partition(of: key), partitions.contains(partition),
                glob.matches(key)
            else { return }
            listing[partition, default: []].append(key.compacted)
        }
        // These are taken first, so that a flush in between hides no key.
        let delayed = await backing.unflushedWrites()
        for (key, write) in delayed {
            if let value = write.value { add(key, expiresAt: value.expiresAt) }
        }
        var request = RangeRequest(
            key: prefix,
            rangeEnd: KeyspaceCalls.end(of: prefix),
            limit: Self.pageKeys,
            keysOnly: true
        )
        try await backing.connect { calls, _ in
            while backing.isAccepting {
                let page: RangeResponse = try await calls.client.call(.range, request)
                let start = node.now().instant
                for entry in page.kvs where delayed[entry.key] == nil {
                    add(entry.key, expiresAt: ExpiryLease.deadline(of: entry.lease))
                }
                node.chargeTime(since: start, to: backing.tenant)
                guard page.more, let last = page.kvs.last else { return }
                request.key = ByteSlice(last.key.array + [0])
            }
            throw CancellationError()
        }
        return listing
    }
}

extension Backing {
    /// What all of the prefix's keys that match a pattern begin with; nil if none can match.
    func commonPrefix(with pattern: ByteSlice) -> ByteSlice? {
        let literal = ByteSlice(Array(pattern.array.prefix { !"*?[\\".utf8.contains($0) }))
        return literal.hasPrefix(prefix) ? literal : prefix.hasPrefix(literal) ? prefix : nil
    }
}
