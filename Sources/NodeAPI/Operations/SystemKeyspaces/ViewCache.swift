internal import MartletClientCore
public import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletModel

/// A node's views of one system keyspace, one for each tenant that has used it lately.
///
/// `SystemKeyspaces.cache(of:in:)` creates it. It checks no ACLs.
public actor ViewCache<View: KeyspaceView> {
    public typealias Snapshot = ViewSnapshot<View>

    private struct Entry {
        var snapshot: Snapshot?
        var follower: Task<Void, Never>
        var subscribers: [UInt64: AsyncStream<Snapshot>.Continuation] = [:]
        var wasUsed = true
        let catchUp: ViewCatchUp
    }

    /// A view is dropped when it has not been used for one to two of these intervals.
    private static var idleInterval: Duration { .seconds(300) }
    private static var timeout: Duration { .seconds(10) }

    public nonisolated let keyspace: SystemKeyspace
    private var entries: [TenantID: Entry] = [:]
    private var lastSubscriber: UInt64 = 0
    private var sweeper: Task<Void, Never>?
    private var isStopped = false

    init(_ keyspace: SystemKeyspace) { self.keyspace = keyspace }

    /// A view with every write that completed before the call; it counts as one request of the caller.
    public nonisolated func current(
        as identity: Identity,
        from host: String
    ) async throws -> Snapshot {
        try await read(as: identity, from: host, isSerializable: false)
    }

    /// A view that is at least as new as a read of the keyspace.
    private nonisolated func read(
        as identity: Identity,
        from host: String,
        isSerializable: Bool
    ) async throws -> Snapshot {
        let request = RangeRequest(key: "\0", serializable: isSerializable, countOnly: true)
        let response = try await keyspace.read(as: identity, from: host) {
            try await $0.call(request)
        }
        guard let revision = response?.header?.revision,
            let group = await keyspace.group(of: identity.tenant)
        else { return Snapshot() }
        return try await snapshot(of: identity.tenant, in: group) {
            $0.group == group && $0.revision >= revision
        }
    }

    public nonisolated func current(for caller: Caller) async throws -> Snapshot {
        try await current(as: caller.identity, from: caller.host)
    }

    /// The view as far as this node has followed it; once it is loaded, this needs no quorum.
    ///
    /// Throws a retriable error if the view has not loaded and caught up within `limit`.
    public nonisolated func cached(
        of tenant: TenantID,
        within limit: Duration = .seconds(10)
    ) async throws -> Snapshot {
        try await caughtUp(tenant, within: limit).snapshot
    }

    /// The view as far as this node has followed it, without waiting; nil until it has loaded.
    public func loaded(of tenant: TenantID) -> Snapshot? { use(tenant) }

    /// Waits like `cached`, and returns the revision below which `updates` only replay what the node missed.
    public nonisolated func oldestServableRevision(of tenant: TenantID) async throws -> Int64 {
        let (snapshot, revision) = try await caughtUp(tenant, within: Self.timeout)
        return min(snapshot.revision, revision)
    }

    /// The loaded view, which may be old, and then the later ones, of which a slow reader gets only the newest.
    ///
    /// The stream ends when the node stops. A subscriber keeps the view loaded.
    public func updates(of tenant: TenantID) -> AsyncStream<Snapshot> {
        let (stream, continuation) = AsyncStream.makeStream(
            of: Snapshot.self,
            bufferingPolicy: .bufferingNewest(1)
        )
        if let snapshot = use(tenant) { continuation.yield(snapshot) }
        guard !isStopped else {
            continuation.finish()
            return stream
        }
        lastSubscriber += 1
        entries[tenant]?.subscribers[lastSubscriber] = continuation
        continuation.onTermination = { [id = lastSubscriber] _ in
            Runtime.task { await self.unsubscribe(id, from: tenant) }
        }
        return stream
    }

    /// Waits for a view that satisfies `condition`, as for a long poll; nil if none does in time.
    public nonisolated func first(
        of tenant: TenantID,
        within limit: Duration,
        where condition: @escaping @Sendable (Snapshot) -> Bool
    ) async -> Snapshot? {
        await updates(of: tenant).first(within: limit, where: condition)
    }

    func stop() async {
        isStopped = true
        sweeper?.cancel()
        let stopped = entries.valuesByKey
        entries = [:]
        for entry in stopped {
            entry.follower.cancel()
            for subscriber in entry.subscribers.valuesByKey { subscriber.finish() }
        }
        for entry in stopped {
            await entry.follower.value
            await entry.catchUp.stop()
        }
    }

    private nonisolated var notCaughtUp: APIError {
        APIError(.unavailable, "this node has not caught up with \(keyspace.name.rawValue)")
    }

    private func caughtUp(
        _ tenant: TenantID,
        within limit: Duration
    ) async throws -> (snapshot: Snapshot, revision: Int64) {
        let start = Runtime.now
        let period = start..<start + max(limit, .zero)
        while !isStopped, Runtime.now < period.upperBound {
            if use(tenant) == nil {
                _ = await first(of: tenant, within: period.upperBound - .now) { _ in true }
            } else if let revision = try await entries[tenant]?.catchUp.revision(during: period),
                let snapshot = use(tenant)
            {
                return (snapshot, revision)
            }
            try Task.checkCancellation()
        }
        throw notCaughtUp
    }

    private nonisolated func snapshot(
        of tenant: TenantID,
        in group: GroupID,
        where condition: @escaping @Sendable (Snapshot) -> Bool
    ) async throws -> Snapshot {
        if let loaded = await use(tenant, expecting: group), condition(loaded) { return loaded }
        if let found = await first(of: tenant, within: Self.timeout, where: condition) {
            return found
        }
        try Task.checkCancellation()
        // A watch does not report a keyspace whose contents an import has replaced.
        await reload(tenant)
        throw notCaughtUp
    }

    /// Starts to follow the keyspace if needed, at once if it turns out to be a new one.
    private func use(_ tenant: TenantID, expecting group: GroupID? = nil) -> Snapshot? {
        guard !isStopped else { return nil }
        guard let entry = entries[tenant] else {
            let catchUp = ViewCatchUp(keyspace, of: tenant) { [self] in
                try await read(as: .maintenance(in: tenant), from: "", isSerializable: true)
                    .revision
            }
            entries[tenant] = Entry(follower: follow(tenant), catchUp: catchUp)
            if sweeper == nil { sweeper = Runtime.task { await sweep() } }
            return nil
        }
        entries[tenant]?.wasUsed = true
        if let group, let snapshot = entry.snapshot, snapshot.group != group {
            entries[tenant]?.snapshot = nil
            reload(tenant)
            return nil
        }
        return entry.snapshot
    }

    private func reload(_ tenant: TenantID) {
        guard let entry = entries[tenant] else { return }
        entry.follower.cancel()
        entries[tenant]?.follower = follow(tenant, after: entry.follower)
    }

    private nonisolated func follow(
        _ tenant: TenantID,
        after previous: Task<Void, Never>? = nil
    ) -> Task<Void, Never> {
        let follower = ViewFollower<View>(keyspace: keyspace, tenant: tenant) {
            await self.publish($0, of: tenant)
        }
        return Runtime.task {
            await previous?.value
            await follower.run()
        }
    }

    private func publish(_ snapshot: Snapshot, of tenant: TenantID) {
        guard !Task.isCancelled, let entry = entries[tenant] else { return }
        entries[tenant]?.snapshot = snapshot
        for subscriber in entry.subscribers.valuesByKey { subscriber.yield(snapshot) }
    }

    private func unsubscribe(_ id: UInt64, from tenant: TenantID) {
        entries[tenant]?.subscribers[id] = nil
        entries[tenant]?.wasUsed = true
    }

    private func sweep() async {
        while !entries.isEmpty, (try? await Runtime.sleep(for: Self.idleInterval)) != nil {
            for (tenant, entry) in entries.sorted(by: { $0.key < $1.key }) {
                entries[tenant]?.wasUsed = false
                guard !entry.wasUsed, entry.subscribers.isEmpty else { continue }
                entry.follower.cancel()
                entries[tenant] = nil
            }
        }
        sweeper = nil
    }
}
