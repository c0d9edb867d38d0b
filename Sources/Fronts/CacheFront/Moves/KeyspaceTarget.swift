internal import MartletCacheStore
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletModel
internal import MartletOperations

/// Writes moving strings into the keyspace that is going to back them, and can take them out again.
///
/// Each commit also writes a marker. The keys with a marker's revision are the move's own, so any node can tell
/// them from those of etcd clients, which are neither overwritten nor deleted.
final class KeyspaceTarget {
    private static let markerPrefix: ByteSlice = "__martlet_cache_move/"
    private static let keysPerCommit = 1_024
    private static let attemptsMax = 8

    private let name: String
    private let calls: KeyspaceCalls
    private let node: CacheNode
    private let isDriver: () -> Bool
    private var ownRevisions: Set<Int64> = []

    init(_ name: String, of tenant: TenantID, in calls: KeyspaceCalls, on node: CacheNode) {
        (self.name, self.calls, self.node) = (name, calls, node)
        let tenure = node.tenure(of: tenant)
        isDriver = { node.tenure(of: tenant) == tenure }
    }

    /// Throws a `MoveRefusal` for a key that cannot go there; returns the bytes that the keys take.
    @discardableResult
    func write(_ pieces: [KeyPiece], isDryRun: Bool) async throws -> Int {
        var (latest, byteCount) = ([ByteSlice: Store.Value?](), 0)
        for piece in pieces {
            if piece.isCollection {
                throw MoveRefusal(piece.key, "is no string, and a backed prefix holds only strings")
            }
            guard piece.byteCount <= node.commitLimits.bytes else {
                throw MoveRefusal(piece.key, "is too large for keyspace \(name)")
            }
            var value = piece.string
            value?.expiresAt = ExpiryLease.rounded(piece.string?.expiresAt ?? 0)
            latest.updateValue(value, forKey: piece.key.bytes)
        }
        var rest = latest.sorted { $0.key < $1.key }[...]
        while !rest.isEmpty {
            // A key also appears in a comparison.
            let writes = rest.removeFirst(bytes: KeyPiece.stepBytes) {
                KeyPiece.stepBytes / Self.keysPerCommit + 2 * $0.key.count
                    + ($0.value?.bytes.count ?? 0)
            }
            byteCount += try await commit(writes.map { ($0.key, $0.value) }, isDryRun: isDryRun)
        }
        return byteCount
    }

    /// Deletes the markers, and first the move's own keys if it is given their prefix.
    func finish(deletingUnder prefix: ByteSlice?) async throws {
        // This keeps out a commit that is still on its way.
        _ = try await calls.raiseFence()
        try await forEachPage(under: Self.markerPrefix) {
            ownRevisions.formUnion($0.map(\.modRevision))
        }
        if let prefix, !ownRevisions.isEmpty {
            try await forEachPage(under: prefix) { entries in
                let own = entries.filter { ownRevisions.contains($0.modRevision) }
                try await write(own.map { KeyPiece(CacheKey($0.key)) }, isDryRun: false)
            }
        }
        let end = Self.markerPrefix.prefixEnd ?? .empty
        try await calls.client.call(DeleteRangeRequest(key: Self.markerPrefix, rangeEnd: end))
    }

    private func commit(_ wanted: [KeyspaceCalls.Write], isDryRun: Bool) async throws -> Int {
        for _ in 0..<Self.attemptsMax {
            let now = node.now().milliseconds
            var (readings, fence) = try await calls.read(wanted.map(\.key)[...], now: now)
            let due = try zip(wanted, readings).filter { write, found in
                if ownRevisions.contains(found.modRevision) { return true }
                if found.value != nil, write.value != nil, found.value != write.value {
                    let problem = "has another value or expiry in keyspace \(name)"
                    throw MoveRefusal(CacheKey(write.key), "\(problem): delete one of them")
                }
                return found.value == nil && write.value != nil
            }
            var writes = due.map(\.0)
            let byteCount = writes.reduce(0) { sum, write in
                sum
                    + (write.value.map {
                        write.key.count + $0.bytes.count + Limits.revisionBytes
                    } ?? 0)
            }
            guard !isDryRun, !writes.isEmpty else { return byteCount }
            let conditions = due.map { ($0.key, $1.modRevision) }
            if byteCount > 0 {
                let number = readings[0].revision
                writes.append(
                    (ByteSlice(Self.markerPrefix.text + "\(number)"), Store.Value(.empty))
                )
            }
            if !fence.allows(writes) { fence = try await calls.raiseFence(for: writes) }
            let deadlines = Set(writes.map { fence.deadline(for: $0.value?.expiresAt ?? 0) })
            try await calls.grantLeases(until: deadlines.subtracting([0]), now: now)
            guard isDriver() else { throw APIError.lostMemory }
            if let revision = try await calls.commit(
                writes,
                deleting: [],
                if: conditions,
                fence: fence
            ) {
                ownRevisions.insert(revision)
                return byteCount
            }
        }
        throw APIError(.unavailable, "other clients keep changing keyspace \(name)")
    }

    private func forEachPage(
        under prefix: ByteSlice,
        _ body: ([KeyValue]) async throws -> Void
    ) async throws {
        var cursor: ByteSlice? = prefix
        while let start = cursor {
            let page = try await calls.names(under: prefix, from: start)
            try await body(page.entries)
            cursor = page.next
        }
    }
}
