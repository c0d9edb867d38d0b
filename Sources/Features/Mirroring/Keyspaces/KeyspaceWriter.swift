internal import FoundationEssentials
internal import MartletClientCore
internal import MartletEtcdWire
internal import MartletModel

/// One key's new state.
struct KeyChange: Sendable, Equatable {
    let key: ByteSlice

    /// Nil if the key was deleted.
    let value: ByteSlice?
    var lease: Int64 = 0
    var createRevision: Int64 = 0
    var version: Int64 = 0

    /// With its lease marker.
    var operationCount: Int { value == nil || lease != 0 ? 2 : 1 }

    /// An upper estimate of its size in a request.
    var byteCount: Int { operationCount * (key.count + 48) + (value?.count ?? 0) }
}

/// The changes of one source revision.
struct SourceRevision: Sendable, Equatable {
    let number: Int64
    var changes: [KeyChange] = []

    var operationCount: Int { changes.reduce(0) { $0 + $1.operationCount } }
    var byteCount: Int { changes.reduce(64) { $0 + $1.byteCount } }

    var versions: [ImportedVersion] {
        changes.enumerated().map { sub, change in
            ImportedVersion(
                revision: number,
                sub: Int64(sub),
                key: change.key,
                isTombstone: change.value == nil,
                value: change.value ?? .empty,
                createRevision: change.createRevision,
                version: change.version,
                lease: change.lease
            )
        }
    }
}

/// Turns a source's changes into transactions on the target.
struct KeyspaceWriter {
    let source: any KeyspaceAPI
    var target: KeyspaceTarget
    let monitor: MirrorMonitor
    let subject: MirrorMonitor.Subject

    /// Granted TTLs by lease ID.
    private var leaseSeconds: [Int64: Int64] = [:]

    init(
        source: any KeyspaceAPI,
        target: KeyspaceTarget,
        monitor: MirrorMonitor,
        subject: MirrorMonitor.Subject
    ) {
        self.source = source
        self.target = target
        self.monitor = monitor
        self.subject = subject
    }

    /// Applies whole revisions in one transaction, or in several if the target's limits require it.
    mutating func apply(_ revisions: ArraySlice<SourceRevision>, sourceRevision: Int64) async throws
    {
        guard let last = revisions.last else { return }
        var next = target.checkpoint
        (next.phase, next.problem) = (.following, nil)
        next.revision = last.number
        (next.sourceRevision, next.time) = (max(sourceRevision, last.number), wallTime())
        if let put = last.changes.first(where: {
            $0.value != nil && $0.key.count <= MirrorLimits.probeKeyBytesMax
        }) {
            next.probe = KeyspaceCheckpoint.Probe(key: Data(put.key.array), revision: last.number)
        }
        next.lastPut =
            revisions.last { $0.changes.contains { $0.value != nil } }?.number ?? next.lastPut
        // A transaction may write a key only once.
        let latest = Dictionary(revisions.flatMap(\.changes).map { ($0.key, $0) }) { $1 }
        let changes = latest.values.sorted { $0.key < $1.key }
        let fits =
            try await target.keepsRevisions
            ? appendIfItFits(revisions, next) : writeIfItFits(changes[...], next)
        if fits { return }
        guard revisions.count == 1 else {
            try await apply(revisions.prefix(revisions.count / 2), sourceRevision: sourceRevision)
            return try await apply(
                revisions.dropFirst(revisions.count / 2),
                sourceRevision: sourceRevision
            )
        }
        if target.keepsRevisions { throw SnapshotCopy.Needed() }
        guard changes.count > 1 else { throw MirrorError.valueTooLarge }
        if let ranges = try await rangeDeletions(for: changes) {
            try await target.write(ranges, next)
            return monitor.count(records: changes.count, bytes: 0, of: subject)
        }
        monitor.warn(
            subject,
            "revision \(last.number) is too large for one transaction, and is applied in parts"
        )
        var partial = target.checkpoint
        partial.phase = .partial
        try await writeInParts(changes[...], partial)
        try await target.write([], next)
    }

    /// Writes changes that need not be atomic.
    mutating func writeInParts(
        _ changes: ArraySlice<KeyChange>,
        _ checkpoint: KeyspaceCheckpoint
    ) async throws {
        guard !changes.isEmpty else { return }
        let isSmall =
            changes.count == 1
            || changes.reduce(0) { $0 + $1.byteCount } <= MirrorLimits.txnBytesWanted
        if isSmall, try await writeIfItFits(changes, checkpoint) { return }
        guard changes.count > 1 else { throw MirrorError.valueTooLarge }
        try await writeInParts(changes.prefix(changes.count / 2), checkpoint)
        try await writeInParts(changes.dropFirst(changes.count / 2), checkpoint)
    }

    private mutating func appendIfItFits(
        _ revisions: ArraySlice<SourceRevision>,
        _ checkpoint: KeyspaceCheckpoint
    ) async throws -> Bool {
        let versions = revisions.flatMap(\.versions)
        // The source may have added a revision without events, which needs a request of its own.
        let filledCount = Int64(revisions.count { !$0.changes.isEmpty })
        if checkpoint.revision - target.revision > filledCount {
            guard revisions.count == 1 else { return false }
            guard try await target.addEmptyRevision(checkpoint.revision - filledCount) else {
                throw RevisionFeed.Compacted()
            }
        }
        let leases = try await LeaseCopier(source: source).leases(Set(versions.map(\.lease)))
        do {
            try await target.update(MirrorUpdate(leases: leases, versions: versions), checkpoint)
        } catch {
            guard error.isOversizedRequest else { throw error }
            return false
        }
        let bytes = versions.reduce(0) { $0 + $1.key.count + $1.value.count }
        monitor.count(records: versions.count, bytes: bytes, of: subject)
        return true
    }

    private mutating func writeIfItFits(
        _ changes: ArraySlice<KeyChange>,
        _ checkpoint: KeyspaceCheckpoint
    ) async throws -> Bool {
        guard changes.reduce(0, { $0 + $1.operationCount }) <= MirrorLimits.operationsPerTxn else {
            return false
        }
        try await learnLeases(of: changes)
        var operations: [RequestOp] = []
        for change in changes {
            guard let value = change.value else {
                operations += [.delete(change.key), .delete(LeaseMarker.key(for: change.key))]
                continue
            }
            operations.append(.put(change.key, value))
            guard change.lease != 0 else { continue }
            let marker = LeaseMarker(id: change.lease, seconds: leaseSeconds[change.lease] ?? 1)
            operations.append(.put(LeaseMarker.key(for: change.key), marker.encoded))
        }
        do {
            try await target.write(operations, checkpoint)
        } catch {
            guard error.isOversizedRequest else { throw error }
            return false
        }
        let bytes = changes.reduce(0) { $0 + $1.key.count + ($1.value?.count ?? 0) }
        monitor.count(records: changes.count, bytes: bytes, of: subject)
        return true
    }

    /// Expresses the deletion of many adjacent keys as ranges; nil for any other changes.
    private func rangeDeletions(for changes: [KeyChange]) async throws -> [RequestOp]? {
        guard changes.allSatisfy({ $0.value == nil }) else { return nil }
        var operations: [RequestOp] = []
        for side in [
            changes.filter { $0.key < MirrorKeys.prefix },
            changes.filter { $0.key >= MirrorKeys.prefix },
        ] {
            guard let first = side.first?.key, let end = side.last?.key.successor else { continue }
            guard try await target.client.count(from: first, before: end) == side.count else {
                return nil
            }
            operations += [
                .delete(first, before: end),
                .delete(LeaseMarker.key(for: first), before: LeaseMarker.key(for: end)),
            ]
        }
        return operations
    }

    private mutating func learnLeases(of changes: ArraySlice<KeyChange>) async throws {
        if leaseSeconds.count > MirrorLimits.cachedLeasesMax { leaseSeconds = [:] }
        let unknown = Set(changes.map(\.lease)).filter { leaseSeconds[$0] == nil }
        for lease in try await LeaseCopier(source: source).leases(unknown) {
            leaseSeconds[lease.id] = lease.ttl
        }
    }
}
