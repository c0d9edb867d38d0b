public import MartletAPIKit
internal import MartletBytes
internal import MartletClientCore
public import MartletController
internal import MartletEtcdWire
internal import MartletKeyspaceModel
internal import MartletModel
internal import MartletNodeClient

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
        var confirmation: Confirmation?
        var confirmer: Task<Void, Never>?
    }

    /// The view has reached a revision that the etcd front served in a `LocalNode.readinessEpoch`.
    private struct Confirmation {
        let group: GroupID
        let epoch: UInt64
        let revision: Int64

        /// When the read began, or the epoch was last found unchanged.
        var checkedAt: ContinuousClock.Instant
    }

    /// Spares most reads a message to the keyspace's shard; being cut off takes much longer.
    private static var epochLifetime: Duration { .milliseconds(50) }
    private static var pollInterval: Duration { .milliseconds(10) }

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

    /// A view that is at least as new as a read through the etcd front.
    private nonisolated func read(
        as identity: Identity,
        from host: String,
        isSerializable: Bool
    ) async throws -> Snapshot {
        let request = RangeRequest(key: "\0", serializable: isSerializable, countOnly: true)
        let response: RangeResponse? = try await keyspace.read(as: identity, from: host) {
            try await $0.call(.range, request)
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
            Task { await self.unsubscribe(id, from: tenant) }
        }
        return stream
    }

    /// Waits for a view that satisfies `condition`, as for a long poll; nil if none does in time.
    public nonisolated func first(
        of tenant: TenantID,
        within limit: Duration,
        where condition: @escaping @Sendable (Snapshot) -> Bool
    ) async -> Snapshot? {
        let updates = await updates(of: tenant)
        return await withTaskGroup(of: Snapshot?.self) { tasks in
            tasks.addTask {
                for await snapshot in updates where condition(snapshot) { return snapshot }
                return nil
            }
            tasks.addTask {
                try? await Task.sleep(for: limit)
                return nil
            }
            let first = await tasks.next() ?? nil
            tasks.cancelAll()
            return first
        }
    }

    func stop() async {
        isStopped = true
        sweeper?.cancel()
        let stopped = entries.values
        entries = [:]
        for entry in stopped {
            entry.follower.cancel()
            entry.confirmer?.cancel()
            for subscriber in entry.subscribers.values { subscriber.finish() }
        }
        for entry in stopped {
            await entry.follower.value
            await entry.confirmer?.value
        }
    }

    private nonisolated var notCaughtUp: APIError {
        APIError(.unavailable, "this node has not caught up with \(keyspace.name.rawValue)")
    }

    private func caughtUp(
        _ tenant: TenantID,
        within limit: Duration
    ) async throws -> (snapshot: Snapshot, revision: Int64) {
        let start = ContinuousClock.now
        while !isStopped, ContinuousClock.now < start + limit {
            if use(tenant) != nil,
                let revision = try await confirmedRevision(of: tenant, since: start),
                let snapshot = use(tenant)
            {
                return (snapshot, revision)
            }
            try await Task.sleep(for: Self.pollInterval)
        }
        throw notCaughtUp
    }

    /// The revision at which the view last caught up: nil while it has yet to, and zero if it cannot.
    ///
    /// One serializable read per epoch subjects the view to the etcd front's readiness rule (ADR 86).
    private func confirmedRevision(
        of tenant: TenantID,
        since start: ContinuousClock.Instant
    ) async throws -> Int64? {
        let now = ContinuousClock.now
        if let known = entries[tenant]?.confirmation, start < known.checkedAt + Self.epochLifetime {
            return known.revision
        }
        guard let group = await keyspace.group(of: tenant),
            let epoch = try await keyspace.node.readinessEpoch(of: group)
        else { return 0 }
        guard let entry = entries[tenant] else { return nil }
        if let known = entry.confirmation, known.group == group, known.epoch >= epoch {
            entries[tenant]?.confirmation?.checkedAt = now
            return known.revision
        }
        if entry.confirmer == nil {
            entries[tenant]?.confirmer = Task { await confirm(tenant, in: group, epoch: epoch) }
        }
        return nil
    }

    private func confirm(_ tenant: TenantID, in group: GroupID, epoch: UInt64) async {
        let start = ContinuousClock.now
        let reached = try? await read(as: .maintenance(in: tenant), from: "", isSerializable: true)
        if reached == nil { try? await Task.sleep(for: Self.epochLifetime) }
        entries[tenant]?.confirmer = nil
        entries[tenant]?.confirmation = reached.map {
            Confirmation(group: group, epoch: epoch, revision: $0.revision, checkedAt: start)
        }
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
            entries[tenant] = Entry(follower: follow(tenant))
            if sweeper == nil { sweeper = Task { await sweep() } }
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
        return Task {
            await previous?.value
            await follower.run()
        }
    }

    private func publish(_ snapshot: Snapshot, of tenant: TenantID) {
        guard !Task.isCancelled, let entry = entries[tenant] else { return }
        entries[tenant]?.snapshot = snapshot
        for subscriber in entry.subscribers.values { subscriber.yield(snapshot) }
    }

    private func unsubscribe(_ id: UInt64, from tenant: TenantID) {
        entries[tenant]?.subscribers[id] = nil
        entries[tenant]?.wasUsed = true
    }

    private func sweep() async {
        while !entries.isEmpty, (try? await Task.sleep(for: Self.idleInterval)) != nil {
            for (tenant, entry) in entries {
                entries[tenant]?.wasUsed = false
                guard !entry.wasUsed, entry.subscribers.isEmpty else { continue }
                entry.follower.cancel()
                entries[tenant] = nil
            }
        }
        sweeper = nil
    }
}
