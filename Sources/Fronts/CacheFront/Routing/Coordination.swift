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
        let canRehearse: Bool
        private let node: CacheNode
        private let routing: Routing
        private let access: SessionAccess
        private var lease: BudgetLease?

        init(on front: CacheFront, routing: Routing, access: SessionAccess) {
            canRehearse = front.hasScaleLevel
            node = front.node
            self.routing = routing
            self.access = access
        }

        var ownership: CacheOwnership { routing.ownership }
        var commitLimits: CommitLimits { node.commitLimits }
        var entryBytesMax: Int { node.settings.memoryBytes / 2 }
        var scripts: ScriptEngine { node.scripts }
        var isThrottled: Bool { node.mustWait(access.identity.tenant, at: node.now()) }

        func site(of key: CacheKey) -> Site {
            routing.site(of: key.bytes, in: key.database, partition: key.partition)
        }

        func isWriteThrough(prefix: Int) -> Bool {
            routing.rules.backings[prefix].rule.mode == .writeThrough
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

    private let front: CacheFront
    private let coordinator: Coordinator
    private let tenant: TenantID
    private let completion: (Coordinator.Outcome) -> Void
    private var results: [BatchResult] = []
    private var awaitedCount = 0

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
        for (index, (node, batch)) in batches.enumerated() {
            front.submit(batch, to: node) { [self] result in
                results[index] = result
                awaitedCount -= 1
                if awaitedCount == 0 { advance() }
            }
        }
        awaitedCount -= 1
        // Steps that need no other node would otherwise keep the shard, and grow the stack.
        if awaitedCount == 0 { front.yield(then: advance) }
    }
}
