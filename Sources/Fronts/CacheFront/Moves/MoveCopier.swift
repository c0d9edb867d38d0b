internal import MartletCacheStore
internal import MartletController
internal import MartletEnvironment
internal import MartletModel
internal import MartletOperations

/// Copies the keys of one attempt at a move from its sources to its target, where no client sees them yet.
final class MoveCopier {
    private static let writeBytesMax = 16 << 20
    private static let keysPerInstall = 4_096

    private let move: PrefixMove
    private let tenant: TenantID
    private let node: CacheNode
    private let link: PartitionLink
    private let local: LocalNode
    private var sources: [any MoveSource] = []
    private var outbox: ArraySlice<KeyPiece> = []
    private var staged = StagedKeys()
    private var keyspace: KeyspaceTarget?

    /// What the first copy may still take of the tenant's quota; beyond it, the writes of clients would fail.
    private var storageRoom: Int?

    /// Set while the keys for a keyspace are only checked: the bytes that they would take.
    private var checkedBytes: Int?

    init(
        for move: PrefixMove,
        of tenant: TenantID,
        on node: CacheNode,
        via link: PartitionLink,
        _ local: LocalNode
    ) {
        (self.move, self.tenant, self.node, self.link, self.local) = (
            move, tenant, node, link, local
        )
    }

    func begin() async throws {
        for rule in move.targets {
            let (partitions, keys) = (
                rule.durable?.partitions ?? [], move.keys { $0.target == rule }
            )
            try await link.complete(in: partitions) { _ in .begin(.target, keys) }
            try await link.complete(in: partitions) { .purge(from: $0) }
        }
        if let rule = move.targets.first(where: \.isBacked) { try await checkKeyspace(of: rule) }
        storageRoom = await link.storageRoom()
        try await openSources()
    }

    /// Copies until the lag is at most `goal` or the time is up, and returns the lag.
    ///
    /// Unless the sources are sealed, the time only runs while they follow changes.
    func copy(until goal: MoveLag, for limit: Duration) async throws -> MoveLag {
        var deadline = Runtime.now + limit
        while true {
            try Task.checkCancellation()
            if outbox.isEmpty { for source in sources { outbox += try await source.next() } }
            try await write(
                outbox.removeFirst(
                    bytes: goal == .none ? 2 * KeyPiece.stepBytes : Self.writeBytesMax,
                    \.byteCount
                )
            )
            let own: MoveLag =
                outbox.isEmpty ? .none : outbox[outbox.startIndex].isFirst ? .behind : .copying
            let lag = sources.reduce(own) { max($0, $1.lag) }
            if lag == .copying, goal != .none { deadline = Runtime.now + limit }
            if lag <= goal || Runtime.now >= deadline { return lag }
        }
    }

    func seal() async throws {
        storageRoom = nil
        for source in sources { try await source.seal() }
    }

    /// Puts the keys that have arrived for the memory partition into it, while its commands wait.
    func install() async {
        while node.state.withLock({
            staged.install(
                in: $0.store,
                of: tenant,
                now: node.now().milliseconds,
                limit: Self.keysPerInstall
            )
        }) { await Task.yield() }
    }

    /// etcd clients see what is written to a keyspace, so all keys are read once before the first is.
    private func checkKeyspace(of rule: PrefixRule) async throws {
        let calls = try await KeyspaceCalls(rule.keyspace, in: tenant, on: local)
        (keyspace, checkedBytes) = (
            KeyspaceTarget(rule.keyspace, of: tenant, in: calls, on: node), 0
        )
        try await openSources()
        _ = try await copy(until: .close, for: .seconds(1))
        let needed = checkedBytes.take() ?? 0
        if needed > 0, case let room = try await calls.room(), needed > room {
            throw MoveRefusal(
                "they need \(needed) bytes, and keyspace \(rule.keyspace) has room for \(room)"
            )
        }
        outbox = []
    }

    private func openSources() async throws {
        sources = []
        for rule in move.sources {
            let keys = move.keys { $0.source == rule }
            if let prefix = rule.durable {
                let needsWholeKeys = move.targets.contains { $0.mode != .durable }
                sources.append(
                    try await DurableSource(
                        keys,
                        in: prefix,
                        needsWholeKeys: needsWholeKeys,
                        via: link
                    )
                )
            } else if rule.isBacked {
                let calls = try await KeyspaceCalls(rule.keyspace, in: tenant, on: local)
                sources.append(try await KeyspaceSource(keys, in: calls, on: node))
            } else {
                sources.append(MemorySource(keys, of: tenant, on: node))
            }
        }
    }

    private func write(_ all: [KeyPiece]) async throws {
        for leg in move.legs {
            let pieces = all.filter { ($0.key.database == 0) == leg.isFirst }
            guard !pieces.isEmpty else { continue }
            if leg.target.mode != .volatile {
                storageRoom? -= pieces.reduce(0) { $0 + $1.byteCount }
            }
            guard leg.target.mode == .volatile || storageRoom ?? 0 >= 0 else {
                throw MoveRefusal(
                    "the tenant's storage quota has no room for a second copy of them"
                )
            }
            if leg.target.isBacked, let keyspace {
                let byteCount = try await keyspace.write(pieces, isDryRun: checkedBytes != nil)
                checkedBytes? += byteCount
            } else if checkedBytes != nil {
                continue
            } else if let prefix = leg.target.durable {
                try await write(pieces, to: prefix)
            } else {
                try stage(pieces)
            }
        }
    }

    private func stage(_ pieces: [KeyPiece]) throws {
        for piece in pieces { try staged.add(piece) }
        let room = node.state.read { max(0, $0.store.limitBytes - $0.store.usedBytes) }
        guard staged.byteCount > 0 else { return }
        guard node.tenure(of: tenant) != nil else { throw APIError.lostMemory }
        guard staged.byteCount > room else { return }
        throw MoveRefusal(
            "the cache's memory has room for only \(room) bytes: raise --cache-memory"
        )
    }

    private func write(_ pieces: [KeyPiece], to prefix: DurablePrefix) async throws {
        var queues = prefix.partitions.map { _ in ArraySlice<KeyPiece>() }
        for piece in pieces {
            queues[prefix.index(ofSlot: HashSlot.of(piece.key.bytes))].append(piece)
        }
        while case let busy = queues.indices.filter({ !queues[$0].isEmpty }), !busy.isEmpty {
            try await link.send(
                busy.map {
                    (
                        prefix.partition($0),
                        .write(queues[$0].removeFirst(bytes: KeyPiece.stepBytes, \.byteCount))
                    )
                }
            )
        }
    }
}
