internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletModel

/// Writes to a keyspace's copy.
///
/// Every write compares and replaces the checkpoint. It is therefore applied at most once, and a second
/// mirror or a promotion makes it fail.
struct KeyspaceTarget {
    /// What a keyspace on the target holds.
    enum Content {
        case copy(KeyspaceTarget)
        case promoted(KeyspaceCheckpoint?)
        case empty(revision: Int64)
        case unrelated
    }

    /// "martlet!" in ASCII.
    private static let confirmationLease: Int64 = 0x6d61_7274_6c65_7421

    let client: any KeyspaceAPI
    private(set) var checkpoint: KeyspaceCheckpoint

    /// The checkpoint key's modification revision.
    private var writtenAt: Int64

    /// The target's revision in its last response.
    private(set) var revision: Int64

    /// The checkpoint as a copy that keeps revisions has stored it.
    private(set) var storedCheckpoint = ByteSlice.empty

    /// Whether a promotion had begun when the copy was read.
    private(set) var isBeingPromoted = false

    var keepsRevisions: Bool { checkpoint.keepsRevisions == true }

    static func inspect(_ client: any KeyspaceAPI) async throws -> Content {
        let content: Content
        do {
            content = try await inspectKeys(client)
        } catch {
            guard error.failureReason == .importInProgress,
                let copy = try await inspectRevisions(client)
            else { throw error }
            return copy
        }
        if case .copy = content { return content }
        return try await inspectRevisions(client) ?? content
    }

    /// Nil unless a mirror that keeps revisions has written the keyspace.
    private static func inspectRevisions(_ client: any KeyspaceAPI) async throws -> Content? {
        let state: ImportKeyspaceResponse
        do {
            state = try await client.updateMirror(MirrorUpdate())
        } catch {
            guard error.isMirrorUpdateUnavailable else { throw error }
            return nil
        }
        guard !state.mirrorCheckpoint.isEmpty else { return nil }
        let checkpoint = KeyspaceCheckpoint(decoding: state.mirrorCheckpoint)
        if state.isPromoted { return .promoted(checkpoint) }
        guard let checkpoint else { throw MirrorError.checkpointUnreadable }
        return .copy(
            KeyspaceTarget(
                client: client,
                checkpoint: checkpoint,
                writtenAt: 0,
                revision: state.revision,
                storedCheckpoint: state.mirrorCheckpoint
            )
        )
    }

    private static func inspectKeys(_ client: any KeyspaceAPI) async throws -> Content {
        // A durable partition allows no transaction, and these two keys are neighbors.
        let response: RangeResponse = try await client.range(
            RangeRequest(key: MirrorKeys.checkpoint, rangeEnd: MirrorKeys.fence.successor)
        )
        guard let revision = response.header?.revision, revision.isPosition else {
            throw ClientError.invalidResponse("invalid header")
        }
        if let stored = response.kvs.first(where: { $0.key == MirrorKeys.checkpoint }) {
            guard let checkpoint = KeyspaceCheckpoint(decoding: stored.value) else {
                throw MirrorError.checkpointUnreadable
            }
            return .copy(
                KeyspaceTarget(
                    client: client,
                    checkpoint: checkpoint,
                    writtenAt: stored.modRevision,
                    revision: revision,
                    isBeingPromoted: response.kvs.last?.key == MirrorKeys.fence
                        || checkpoint.phase == .promoting
                )
            )
        }
        if let stored = try await client.range(RangeRequest(key: KeyspaceCheckpoint.promotedKey))
            .kvs.first
        {
            return .promoted(KeyspaceCheckpoint(decoding: stored.value))
        }
        return try await client.count(from: .zeroKey, before: .zeroKey) == 0
            ? .empty(revision: revision) : .unrelated
    }

    /// Makes an empty keyspace a copy.
    static func claim(
        _ client: any KeyspaceAPI,
        at revision: Int64,
        as checkpoint: KeyspaceCheckpoint
    ) async throws -> KeyspaceTarget {
        var target = KeyspaceTarget(
            client: client,
            checkpoint: checkpoint,
            writtenAt: 0,
            revision: revision
        )
        let isEmpty = Compare(
            result: .equal,
            target: .create,
            key: .zeroKey,
            targetUnion: .createRevision(0),
            rangeEnd: .zeroKey
        )
        try await target.write([], checkpoint, if: isEmpty)
        return target
    }

    /// Throws if another client has written to the copy, which only etcd allows.
    func checkUntouched() throws {
        guard keepsRevisions || revision == checkpoint.targetRevision else {
            throw MirrorError.keyspaceWritten
        }
    }

    /// Applies the operations and the checkpoint atomically.
    mutating func write(
        _ operations: [RequestOp],
        _ next: KeyspaceCheckpoint,
        if condition: Compare? = nil
    ) async throws {
        guard !keepsRevisions else {
            precondition(operations.isEmpty, "an operation would create a revision of its own")
            return try await update(MirrorUpdate(), next)
        }
        var next = next
        next.targetRevision = revision + 1
        // Nested lists hold far more operations than the limit of one list.
        let lists =
            operations.count < MirrorLimits.operationsPerList
            ? operations
            : operations.chunks(of: MirrorLimits.operationsPerList).map { RequestOp.txn($0) }
        try await transact([.put(MirrorKeys.checkpoint, try next.encoded)] + lists, if: condition)
        checkpoint = next
        if next.phase != .promoting { try checkUntouched() }
    }

    /// Changes a copy that keeps revisions, and its checkpoint, atomically.
    mutating func update(_ update: MirrorUpdate, _ next: KeyspaceCheckpoint) async throws {
        var update = update
        (update.expectedCheckpoint, update.checkpoint) = (storedCheckpoint, try next.encoded)
        try adopt(await client.updateMirror(update))
    }

    /// Returns false unless the copy precedes `number`, and its cluster can add such a revision.
    mutating func addEmptyRevision(_ number: Int64) async throws -> Bool {
        let update = MirrorUpdate(expectedCheckpoint: storedCheckpoint, emptyRevision: number)
        do {
            try adopt(await client.updateMirror(update))
        } catch {
            guard error.isMirrorUpdateUnavailable else { throw error }
        }
        return revision == number
    }

    /// Stores or clears the reason why the copy is blocked, unless it is unchanged.
    mutating func record(problem: String?) async throws {
        guard problem != checkpoint.problem else { return }
        var next = checkpoint
        next.problem = problem
        try await write([], next)
    }

    /// Tells the target's health check that the copy is idle, and not stalled.
    ///
    /// Rewriting a checkpoint key would grow the history without end, so a lease stands in for that.
    mutating func confirm() async throws {
        guard !keepsRevisions else {
            var next = checkpoint
            next.time = wallTime()
            return try await write([], next)
        }
        // A target that grants no lease can still be copied to.
        let id = Self.confirmationLease
        let renewed: LeaseKeepAliveResponse? = try? await client.call(LeaseKeepAliveRequest(id: id))
        if let renewed, renewed.ttl > 0 { return }
        let grant = LeaseGrantRequest(ttl: MirrorLimits.statusMillisecondsMax / 1_000, id: id)
        let _: LeaseGrantResponse? = try? await client.call(grant)
    }

    /// Takes the state that a change of a copy that keeps revisions has left.
    mutating func adopt(_ state: ImportKeyspaceResponse) throws {
        guard let stored = KeyspaceCheckpoint(decoding: state.mirrorCheckpoint) else {
            throw MirrorError.checkpointUnreadable
        }
        (checkpoint, storedCheckpoint, revision) = (stored, state.mirrorCheckpoint, state.revision)
    }

    /// Makes the mirror's next write fail, without a comparison that a busy mirror would always win.
    static func interruptMirror(_ client: any KeyspaceAPI) async throws {
        let exists = Compare(
            result: .greater,
            target: .mod,
            key: MirrorKeys.checkpoint,
            targetUnion: .modRevision(0)
        )
        let touch = RequestOp(
            request: .requestPut(PutRequest(key: MirrorKeys.checkpoint, ignoreValue: true))
        )
        try await client.call(
            TxnRequest(compare: [exists], success: [touch, .put(MirrorKeys.fence, .empty)])
        )
    }

    /// Fences the mirror, attaches the keys to their leases, and makes the keyspace writable.
    ///
    /// Its revision is then at least `floor`, if the target can raise it.
    mutating func promote(above floor: Int64) async throws {
        guard !keepsRevisions else {
            if let state = try await raiseRevision(to: floor), state.isPromoted {
                return try adopt(state)
            }
            return try adopt(await client.updateMirror(MirrorUpdate(promote: true)))
        }
        var last = checkpoint
        last.phase = .promoting
        try await write([], last)
        _ = try await raiseRevision(to: floor)
        while try await attachLeases() {}
        try await transact(
            [
                .delete(MirrorKeys.checkpoint), .delete(MirrorKeys.fence),
                .put(KeyspaceCheckpoint.promotedKey, try last.encoded),
            ],
            if: nil
        )
    }

    /// Returns nil if there is no need, or the target does not allow it.
    private func raiseRevision(to floor: Int64) async throws -> ImportKeyspaceResponse? {
        guard floor > revision else { return nil }
        do {
            return try await client.updateMirror(MirrorUpdate(revisionFloor: floor))
        } catch {
            guard error.isMirrorUpdateUnavailable else { throw error }
            return nil
        }
    }

    /// Handles the next markers, and returns false if there were none.
    private mutating func attachLeases() async throws -> Bool {
        let limit = Int64(MirrorLimits.operationsPerList - 2)
        var markers = try await client.range(
            RangeRequest(key: LeaseMarker.start, rangeEnd: LeaseMarker.end, limit: limit)
        ).kvs
        // The transaction has each key up to three times.
        while markers.count > 1,
            3 * markers.reduce(0, { $0 + $1.key.count }) > MirrorLimits.txnBytesWanted
        {
            markers.removeLast()
        }
        guard let last = markers.last else { return false }
        var operations = [RequestOp.delete(LeaseMarker.start, before: last.key.successor)]
        var leases: [Int64: Int64] = [:]
        for stored in markers {
            guard let marker = LeaseMarker(decoding: stored.value),
                stored.key.count > LeaseMarker.start.count
            else { continue }
            let key = stored.key[LeaseMarker.start.count..<stored.key.count]
            let attach = PutRequest(key: key, lease: marker.id, ignoreValue: true)
            operations.append(
                .txn(
                    if: [.modified(key, at: stored.modRevision)],
                    [RequestOp(request: .requestPut(attach))]
                )
            )
            leases[marker.id] = marker.seconds
        }
        _ = try await leases.map { LeaseGrantRequest(ttl: $1, id: $0) }.concurrentMap(
            limit: MirrorLimits.concurrentCallsMax
        ) {
            [client] request in
            do {
                try await client.call(request)
            } catch {
                guard error.failureReason == .leaseExists else { throw error }
            }
        }
        try await write(operations, checkpoint)
        return true
    }

    private mutating func transact(_ operations: [RequestOp], if condition: Compare?) async throws {
        let request = TxnRequest(
            compare: [condition ?? .modified(MirrorKeys.checkpoint, at: writtenAt)],
            success: operations
        )
        let response = try await client.call(request)
        guard response.succeeded, let written = response.header?.revision, written.isPosition else {
            throw CheckpointConflict()
        }
        (writtenAt, revision) = (written, written)
    }
}

extension Error {
    /// The answers of etcd, and to a login that may not import.
    fileprivate var isMirrorUpdateUnavailable: Bool {
        guard let code = (self as? ClientError)?.status?.code else { return false }
        return [3, 6, 7, 9, 12].contains(code)
    }
}

struct CheckpointConflict: Error, CustomStringConvertible {
    var description: String { "another mirror or a promotion has changed the target's checkpoint" }
}

extension KeyspaceAPI {
    @discardableResult
    func updateMirror(_ update: MirrorUpdate) async throws -> ImportKeyspaceResponse {
        do throws(ClientError) {
            return try await call(ImportKeyspaceRequest(mirror: update))
        } catch {
            if error.reason == .aborted { throw CheckpointConflict() }
            throw error
        }
    }

    func range(_ request: RangeRequest) async throws -> RangeResponse {
        try await call(request)
    }

    func count(from key: ByteSlice, before end: ByteSlice) async throws -> Int64 {
        try await range(RangeRequest(key: key, rangeEnd: end, countOnly: true)).count
    }

    /// Whether a revision that is not in the future can no longer be read.
    func hasCompacted(_ revision: Int64) async throws -> Bool {
        do {
            _ = try await range(
                RangeRequest(key: .zeroKey, revision: max(revision, 1), countOnly: true)
            )
            return false
        } catch {
            guard error.isCompaction else { throw error }
            return true
        }
    }

    func raisedAlarms() async throws -> [AlarmMember] {
        let response = try await call(AlarmRequest(action: .get))
        return response.alarms
    }

    /// The header of a linearizable read.
    func currentHeader() async throws -> ResponseHeader {
        let header = try await range(RangeRequest(key: .zeroKey, countOnly: true)).header
        guard let header, header.revision.isPosition else {
            throw ClientError.invalidResponse("invalid header")
        }
        return header
    }

    /// A Martlet cluster's keyspaces; nil for etcd.
    func keyspacesIfSupported() async throws -> [KeyspaceSummary]? {
        do {
            return try await keyspaces()
        } catch {
            guard error.isUnimplemented else { throw error }
            return nil
        }
    }
}
