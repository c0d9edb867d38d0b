internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletModel
internal import MartletOperations

/// Takes a tenant's stored move from any phase to its end (docs/design/durable.md).
///
/// Whatever interrupts an attempt, the next one begins by raising the layout. That lifts the seal, and keeps out
/// the steps and the switch of a former driver.
final class MoveDriver {
    private static let attemptsMax = 5

    /// How long commands wait for one catch-up, and how long they then run before the next.
    private static let sealTime = Duration.seconds(2)
    private static let openTime = Duration.seconds(1)

    /// Seals that do not suffice: those that only let the copy gain on the writers, and the others.
    private static let sealsMax = 200
    private static let futileSealsMax = 5

    /// A batch of unknown outcome is resent to its former partition for as long as a command waits.
    private static let receiptTime = Duration.nanoseconds(Limits.commandNanoseconds) + .seconds(1)

    private let tenant: TenantID
    private let node: CacheNode
    private let views: ViewCache<PrefixView>
    private let link: PartitionLink
    private var layout = RuleLayout()
    private var lastError: (any Error)?
    private var local: LocalNode { views.keyspace.node }

    init(
        of tenant: TenantID,
        on node: CacheNode,
        _ views: ViewCache<PrefixView>,
        post: @escaping PartitionLink.Post
    ) {
        (self.tenant, self.node, self.views) = (tenant, node, views)
        link = PartitionLink(of: tenant, post: post)
    }

    func run() async {
        while !Task.isCancelled {
            do {
                let view = try await views.current(as: .maintenance(in: tenant), from: "").view
                layout = view.layout
                guard let move = layout.move else { return }
                try await proceed(with: move, among: view.rules)
            } catch {
                if !(lastError is MoveRefusal) { lastError = error }
                try? await Runtime.sleep(for: .milliseconds(100))
            }
        }
    }

    private func proceed(with move: PrefixMove, among rules: [PrefixRule]) async throws {
        if move.isDecided {
            lastError = nil
            if link.layout != layout.number { try await advance(to: move.phase) }
            try await release(move, dropping: move.retired?.partitions ?? [])
            if let retired = move.retired {
                if move.phase == .switched { try await Runtime.sleep(for: Self.receiptTime) }
                await PartitionKeyspaces.discard(retired, of: tenant, on: local)
            }
            layout.move = nil
            try await layout.store(of: tenant, in: views.keyspace)
        } else if let failure = try await failure(of: move, among: rules) {
            layout.failure = failure
            // After any other error, the switch may still be on its way.
            let isAbandoned = lastError is MoveRefusal && link.layout == layout.number
            do { try await advance(to: .failed) } catch {
                // The copies may have taken the room for this write.
                if isAbandoned { try await release(move, dropping: []) }
                throw error
            }
        } else {
            layout.move?.attempts += 1
            try await advance(to: .copying)
            if move.attempts > 0 { try await release(move, dropping: []) }
            try await attempt(move)
        }
    }

    private func failure(of move: PrefixMove, among rules: [PrefixRule]) async throws -> String? {
        if let refusal = lastError as? MoveRefusal { return refusal.message }
        guard PrefixMove(move.prefix, to: move.rule, among: rules)?.legs == move.legs else {
            return "another request has just changed the prefixes"
        }
        // A restore that is recorded after this read finds the move, and waits for it.
        if move.attempts == 0,
            let job = UnfinishedRestore(of: tenant, in: try await local.currentMetadata())?.job
        {
            return "restore \(job) has just begun"
        }
        guard move.attempts >= Self.attemptsMax else { return nil }
        return "the move was interrupted \(move.attempts) times"
            + (lastError.map { ": \(APIError($0).message)" } ?? "")
    }

    private func attempt(_ move: PrefixMove) async throws {
        defer {
            link.deadline = nil
            node.state.withLock { $0.store.logChanges(of: tenant, among: nil) }
        }
        let tenure = move.usesMemory ? try await awaitMemory() : nil
        let copier = MoveCopier(for: move, of: tenant, on: node, via: link, local)
        try await copier.begin()
        let retirement: [RequestOp] = try await RetirementRecord.writes(
            for: move,
            of: tenant,
            in: views.keyspace
        )
        var (seals, futileSeals) = (0, 0)
        while true {
            link.deadline = nil
            let before = try await copier.copy(until: .close, for: Self.openTime)
            let after = try await copySealed(by: copier, of: move)
            if after == .none { break }
            seals += 1
            if before != .behind || after != .behind { futileSeals += 1 }
            guard seals < Self.sealsMax, futileSeals < Self.futileSealsMax else {
                throw MoveRefusal(
                    "they change faster than they can be copied: pause the writers of large keys"
                )
            }
            try await advance(to: .copying)
        }
        await copier.install()
        // A later owner reads the rules when its tenure begins, and so finds them paused.
        guard !move.usesMemory || tenure == node.tenure(of: tenant) else {
            throw APIError.lostMemory
        }
        let rule = try StoredRules.write(move.rule, to: PrefixRule.storedPrefix + move.prefix)
        try await advance(to: .switched, with: [rule] + retirement)
    }

    private func copySealed(by copier: MoveCopier, of move: PrefixMove) async throws -> MoveLag {
        for rule in move.sources where rule.mode == .writeBack {
            guard await node.flush(tenant).contains(rule.prefix) else { continue }
            throw MoveRefusal("acknowledged writes cannot reach keyspace \(rule.keyspace)")
        }
        let start = Runtime.now
        link.deadline = start + Self.sealTime + Self.openTime
        if move.usesMemory {
            layout.move?.phase = .paused
            try await layout.store(of: tenant, in: views.keyspace)
            _ = try await awaitMemory()
        }
        try await copier.seal()
        return try await copier.copy(until: .none, for: start + Self.sealTime - .now)
    }

    /// Waits until this node follows the latest layout, and returns its tenure of the memory partition, if any.
    private func awaitMemory() async throws -> UInt64? {
        let deadline = link.deadline ?? Runtime.now + Self.receiptTime
        node.refreshRules(of: tenant)
        while Runtime.now < deadline {
            let (tenure, members) = (node.tenure(of: tenant), await local.metadata()?.cache.members)
            if node.mover.hasApplied(layout, of: tenant), tenure != nil || members == [] {
                return tenure
            }
            try await Runtime.sleep(for: .milliseconds(5))
        }
        throw APIError.lostMemory
    }

    private func advance(to phase: PrefixMove.Phase, with writes: [RequestOp] = []) async throws {
        layout.advance(to: phase)
        try await layout.store(of: tenant, in: views.keyspace, with: writes)
        link.layout = layout.number
    }

    /// Has source and target delete the copies that the layout hides, and stop taking part.
    private func release(_ move: PrefixMove, dropping retired: [DurablePartition]) async throws {
        let existing = try await keyspaceNames()
        let partitions = (move.sources + move.targets).flatMap { $0.durable?.partitions ?? [] }
            .filter { !retired.contains($0) && existing.contains($0.keyspaceName) }
        try await link.complete(in: partitions) { .purge(from: $0) }
        try await link.complete(in: partitions) { _ in .end }
        guard let rule = move.targets.first(where: { existing.contains($0.keyspace) }) else {
            return
        }
        // A former driver writes only while it has the tenure.
        _ = try await awaitMemory()
        let calls = try await KeyspaceCalls(rule.keyspace, in: tenant, on: local)
        do {
            try await KeyspaceTarget(rule.keyspace, of: tenant, in: calls, on: node)
                .finish(deletingUnder: move.phase == .switched ? nil : ByteSlice(move.prefix))
        } catch {
            // A keyspace that rejects the cache for good must not hold up all later changes.
            guard CommandError(rejection: error) != nil else { throw error }
        }
    }

    private func keyspaceNames() async throws -> Set<String> {
        let image = try await local.currentMetadata()
        let records = image.tenancy[tenant].map { image.keyspaces(of: $0) } ?? []
        return Set(records.map { TenantName.localName(of: $0.name) })
    }
}

extension APIError {
    static var lostMemory: APIError {
        APIError(.unavailable, "no node holds the volatile keys, or that node has stalled")
    }
}

extension CacheNode {
    func tenure(of tenant: TenantID) -> UInt64? {
        let now = now()
        return state.read { $0.tenure(of: tenant, at: now) }
    }
}
