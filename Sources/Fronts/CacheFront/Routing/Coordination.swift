internal import MartletBytes
internal import MartletCacheScripts
internal import MartletCacheStore
internal import MartletController
internal import MartletModel
internal import MartletSessions

/// Carries a `Coordinator`'s batches, to the end even if its client has left.
final class Coordination {
    /// One session's view of the cluster.
    final class Context: CoordinatorContext {
        private let node: CacheNode
        private let routing: Routing
        private let access: SessionAccess
        private var lease: BudgetLease?

        init(on front: CacheFront, routing: Routing, access: SessionAccess) {
            node = front.node
            self.routing = routing
            self.access = access
        }

        var ownership: CacheOwnership { routing.ownership }
        var commitLimits: CommitLimits { node.commitLimits }
        var largeCommitLimits: CommitLimits { node.largeCommitLimits }
        var entryBytesMax: Int { node.settings.memoryBytes / 2 }
        var scripts: ScriptEngine { node.scripts }
        var durablePrefixes: [ByteSlice] { routing.rules.durable.map(\.prefix.bytes) }
        var isThrottled: Bool { node.mustWait(access.identity.tenant, at: node.now()) }

        func site(of key: CacheKey) -> Site {
            routing.site(of: key.bytes, in: key.database, partition: key.partition)
        }

        func isWriteBack(_ key: CacheKey) -> Bool {
            routing.rules.backing(for: key)?.rule.mode == .writeBack
        }

        func firstPrefix(inKeyspaceOf prefix: Int) -> Int {
            let backings = routing.rules.backings
            return backings.firstIndex { $0.rule.keyspace == backings[prefix].rule.keyspace }
                ?? prefix
        }

        func permissions(on key: CacheKey) -> Command.Access {
            access.permitted(on: key.bytes, under: routing.rules.backing(for: key)?.rule)
        }

        func denial(of command: Command, _ needs: Command.Access, on key: CacheKey) -> CommandError?
        {
            access.denial(
                of: command,
                needs,
                on: key.bytes,
                under: routing.rules.backing(for: key)?.rule
            )
        }

        func mayList(_ key: CacheKey) -> Bool {
            access.mayList(key.bytes, in: key.database, under: routing.rules)
        }

        func hold(_ byteCount: Int) -> Bool {
            lease = nil
            guard byteCount <= max(access.smallBytes, node.buffers.available(to: access.holder))
            else { return false }
            lease = BudgetLease(byteCount, of: node.buffers, for: access.holder)
            return true
        }
    }

    /// A step that keeps its shard for this long delays the renewal of leases, perhaps on other nodes too.
    private static let longStepNanoseconds = PartitionLeases.leaseNanoseconds / 6

    private let front: CacheFront
    private let coordinator: Coordinator
    private let tenant: TenantID
    private let completion: (Coordinator.Outcome) -> Void
    private var results: [BatchResult] = []
    private var awaitedCount = 0

    /// When the leases that a long step may have interrupted will have been renewed.
    private var recoveredAt = Instant.zero

    init(
        _ coordinator: Coordinator,
        of tenant: TenantID,
        on front: CacheFront,
        completion: @escaping (Coordinator.Outcome) -> Void
    ) {
        self.coordinator = coordinator
        self.tenant = tenant
        self.front = front
        self.completion = completion
    }

    /// Starts or continues; `completion` is called once, perhaps before this returns.
    func advance() {
        let now = front.node.now()
        let batches = coordinator.advance(
            with: results,
            at: now.instant,
            milliseconds: now.milliseconds
        )
        front.node.chargeTime(since: now.instant, to: tenant)
        if let outcome = coordinator.outcome {
            for (node, batch) in batches { front.submit(batch, to: node) { _ in } }
            return completion(outcome)
        }
        results = batches.map { _ in .unknown }
        awaitedCount = batches.count + 1
        noteStep(since: now.instant)
        for (index, (node, batch)) in batches.enumerated() { submit(batch, to: node, as: index) }
        noteStep(since: now.instant)
        awaitedCount -= 1
        // Steps that need no other node would otherwise keep the shard, and grow the stack.
        if awaitedCount == 0 { front.yield(then: advance) }
    }

    private func noteStep(since start: Instant) {
        let end = front.node.now().instant
        guard end >= start + Self.longStepNanoseconds else { return }
        recoveredAt = end + PartitionLeases.leaseNanoseconds
    }

    /// An owner that rejects a batch keeps its lock, so the unit need not fail when others have written.
    private func submit(_ batch: Batch, to node: NodeID, as index: Int) {
        front.submit(batch, to: node) { [self] result in
            if result == .rejected, batch.lock?.action == .execute || batch.lock?.action == .finish,
                front.node.now().instant < recoveredAt
            {
                return front.atNextTick { self.submit(batch, to: node, as: index) }
            }
            results[index] = result
            awaitedCount -= 1
            if awaitedCount == 0 { advance() }
        }
    }
}
