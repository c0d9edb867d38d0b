public import MartletModel

/// The state of a mirror that keeps its source's revisions, which therefore cannot be in a key.
public struct RevisionMirror: Sendable, Equatable {
    static let checkpointBytesMax = 64 << 10

    /// Never empty; only the mirror interprets it.
    public var checkpoint: ByteSlice
    public var isPromoted: Bool

    public init(checkpoint: ByteSlice, isPromoted: Bool) {
        self.checkpoint = checkpoint.compacted
        self.isPromoted = isPromoted
    }
}

extension ImportKeyspaceRequest {
    /// The revision floor, if the request has nothing else.
    public var revisionFloor: Int64? {
        guard step == nil, let floor = mirror?.revisionFloor, floor != 0 else { return nil }
        return mirror == MirrorUpdate(revisionFloor: floor) ? floor : nil
    }
}

// The copy starts as an import, and then gets each revision as the source has stored it. Until the
// promotion nothing else may create a revision, so leases neither expire nor can be revoked.
extension Keyspace {
    var followsRevisions: Bool { revisionMirror?.isPromoted == false }

    /// Takes the mirror's state from a replica's snapshot.
    public mutating func restore(_ mirror: RevisionMirror) { revisionMirror = mirror }

    /// The state that `Imports.ImportKeyspace` reports.
    public var importResponse: ImportKeyspaceResponse {
        ImportKeyspaceResponse(
            revision: revision.number,
            compactRevision: compactRevision.number,
            keyCount: Int64(keyCount),
            leaseCount: Int64(leaseCount),
            mirrorCheckpoint: revisionMirror?.checkpoint ?? .empty,
            isPromoted: revisionMirror?.isPromoted ?? false
        )
    }

    mutating func applyMirrorImport(
        _ request: ImportKeyspaceRequest
    ) throws(KeyspaceError) -> ImportKeyspaceResponse {
        let update = request.mirror ?? MirrorUpdate()
        do throws(ImportError) {
            if let floor = request.revisionFloor {
                try raiseRevision(to: floor)
                return importResponse
            }
            try checkFence(of: update, hasStep: request.step != nil)
            if request.step == nil, update.emptyRevision == 0 { try append(update) }
        } catch {
            throw .importing(error)
        }
        if update.emptyRevision != 0 { return try appendEmptyRevision(request) }
        if request.step != nil {
            let former = contentImportID
            defer { if case .running = importState { formerImportID = former } }
            let response = try applyStep(request, from: .client)
            guard case .finish = request.step else { return response }
        }
        if !update.checkpoint.isEmpty {
            revisionMirror = RevisionMirror(checkpoint: update.checkpoint, isPromoted: false)
            isMirror = true
        }
        if update.promote { promote() }
        return importResponse
    }

    /// A revision without versions is always compacted, because readers of history expect no gaps.
    private mutating func appendEmptyRevision(
        _ request: ImportKeyspaceRequest
    ) throws(KeyspaceError) -> ImportKeyspaceResponse {
        let next = revision.next.number
        let expected = MirrorUpdate(
            expectedCheckpoint: revisionMirror?.checkpoint ?? .empty,
            emptyRevision: next
        )
        guard request.step == nil, request.mirror == expected, next <= ImportOrigin.client.numberMax
        else { throw .importing(.invalid("the empty revision is malformed or out of order")) }
        // The mirror has given up the snapshot that it was sending.
        if case .running = importState { abortImport() }
        revision = revision.next
        _ = try compact(CompactionRequest(revision: next))
        return importResponse
    }

    private mutating func raiseRevision(to floor: Int64) throws(ImportError) {
        guard isMirror else { throw .superseded }
        if floor > revision.number { try bumpRevision(by: floor - revision.number) }
        if followsRevisions { promote() }
    }

    private func checkFence(of update: MirrorUpdate, hasStep: Bool) throws(ImportError) {
        guard update.checkpoint.count <= RevisionMirror.checkpointBytesMax else {
            throw .invalid("the mirror's checkpoint is too large")
        }
        guard let mirror = revisionMirror else {
            guard update.expectedCheckpoint.isEmpty, !update.checkpoint.isEmpty, !hasStep else {
                throw .superseded
            }
            guard revision == .initial, keysHeld == 0, leaseCount == 0 else { throw .notEmpty }
            if case .running = importState { throw .inProgress }
            return
        }
        let isConditional =
            hasStep || !update.checkpoint.isEmpty || !update.versions.isEmpty
            || update.emptyRevision != 0
        guard !mirror.isPromoted, !isConditional || update.expectedCheckpoint == mirror.checkpoint
        else { throw .superseded }
    }

    /// Changes nothing if it throws.
    private mutating func append(_ update: MirrorUpdate) throws(ImportError) {
        let granted = Set(update.leases.map { LeaseID($0.id) })
        guard !granted.contains(.none) else { throw .invalid("a lease ID is zero") }
        let records = update.versions.map { SnapshotRecord($0) }
        var last: ChangePosition?
        for record in records {
            let position = record.position
            let nextRevision = ChangePosition(revision: (last?.revision ?? revision).next)
            guard position == nextRevision || position == last?.next, record.isPlausible,
                max(position.revision.number, record.version) <= ImportOrigin.client.numberMax,
                record.lease == .none || granted.contains(record.lease)
            else {
                throw .invalid("revision \(position.revision.number) is malformed or out of order")
            }
            last = position
        }
        // The mirror has given up the snapshot that it was sending.
        if last != nil, case .running = importState { abortImport() }
        for lease in update.leases {
            leaseTable.set(LeaseID(lease.id), timeToLive: lease.boundedTTL)
        }
        revision = last?.revision ?? revision
        for record in records { add(record) }
        for id in update.endedLeases.map({ LeaseID($0.id) }) where keyCount(attachedTo: id) == 0 {
            _ = leaseTable.remove(id)
        }
    }

    private mutating func promote() {
        if case .running = importState { abortImport() }
        revisionMirror?.isPromoted = true
        isMirror = false
        restartLeases()
    }
}
