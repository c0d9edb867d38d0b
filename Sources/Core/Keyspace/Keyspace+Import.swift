public import MartletModel

/// The last import into a keyspace.
public indirect enum KeyspaceImportState: Sendable {
    /// An untouched keyspace rejects requests until the import ends; one that is in use keeps serving them.
    case running(PendingImport)

    /// The ID is kept so that a client can repeat the last step.
    case finished(id: UInt64)
}

/// Why a step of an import is rejected, or a request during an import.
public enum ImportError: Error, Sendable, Equatable {
    /// The keyspace is unavailable until its import is finished or aborted.
    case inProgress

    /// The keyspace has had a write, or has leases, users or roles.
    case notEmpty

    /// The import has been aborted or replaced by another, or never began.
    case superseded

    /// A chunk is missing.
    case outOfOrder(expected: UInt64)

    /// The snapshot cannot be a keyspace, for a reason that names no key or user.
    case invalid(String)
}

extension ImportKeyspaceRequest {
    /// What the request adds to a keyspace or to its import.
    public var addedItems: ImportChunk {
        if case .chunk(let chunk) = step { return chunk }
        return ImportChunk(leases: mirror?.leases ?? [], versions: mirror?.versions ?? [])
    }
}

// An import fills a second keyspace inside the replicated state, which replaces the first in one command.
extension Keyspace {
    /// Whether the keyspace is empty and waits for the end of an import.
    public var isImporting: Bool {
        if case .running = importState { isUntouched } else { false }
    }

    /// Whether the keyspace is in use while the content that will replace it arrives.
    public var isBeingReplaced: Bool {
        if case .running = importState { !isUntouched } else { false }
    }

    /// The size of the content of an unfinished import.
    public var importedByteCount: Int {
        if case .running(let pending) = importState { pending.content.byteCount } else { 0 }
    }

    /// Whether an import may fill the keyspace, because it has nothing that could be lost.
    public var isUntouched: Bool {
        revision == .initial && keysHeld == 0 && leaseCount == 0 && access == AccessTable()
    }

    /// The import from which the current contents descend; nil if there was none.
    public var contentImportID: UInt64? {
        if case .finished(let id) = importState { id } else { formerImportID }
    }

    /// Whether the import with this ID has made its data visible.
    public func hasFinishedImport(_ id: UInt64) -> Bool {
        if case .finished(id) = importState { true } else { false }
    }

    /// About how many bytes a step would add to `byteCount`.
    public static func cost(of request: ImportKeyspaceRequest) -> Int {
        let chunk = request.addedItems
        return chunk.versions.reduce(chunk.leases.count * KeyspaceLimits.leaseOverheadBytes) {
            $0 + $1.key.count + $1.value.count + KeyspaceLimits.versionOverheadBytes
        }
    }

    /// Raises the revision and compacts all history, like etcdutl's `--bump-revision --mark-compacted`.
    ///
    /// A client that had seen later revisions than the snapshot's is then told to list its keys again.
    public mutating func bumpRevision(
        by count: Int64,
        from origin: ImportOrigin = .client
    ) throws(ImportError) {
        guard count > 0, count <= origin.numberMax - revision.number else {
            throw .invalid("its revision cannot be raised by \(count)")
        }
        revision = Revision(revision.number + count)
        sweepPosition = ChangePosition()
        compactRevision = revision
    }

    /// Stands in for an import's ID while `awaitsNewRevision`, so no import may have it.
    public static let awaitedRevisionID: UInt64 = 0x7265_7374_6f72_6564

    /// Whether the keyspace comes from a snapshot file, and its first leader has yet to raise its revision.
    public var awaitsNewRevision: Bool { hasFinishedImport(Self.awaitedRevisionID) }

    public mutating func awaitNewRevision() { importState = .finished(id: Self.awaitedRevisionID) }

    /// Takes the import state of a replica's snapshot.
    public mutating func restore(_ state: KeyspaceImportState) {
        if case .running = state { formerImportID = contentImportID }
        importState = state
    }

    mutating func applyImport(
        _ request: ImportKeyspaceRequest,
        from origin: ImportOrigin
    ) throws(KeyspaceError) -> ImportKeyspaceResponse {
        guard isUntouched || hasFinishedImport(request.id) else { throw .importing(.notEmpty) }
        return try applyStep(request, from: origin)
    }

    mutating func applyReplacement(
        _ request: ImportKeyspaceRequest
    ) throws(KeyspaceError) -> ImportKeyspaceResponse {
        if let floor = request.revisionFloor {
            guard awaitsNewRevision else { return importResponse }
            importState = nil
            // It fails only for a revision that is close to the limit.
            try? bumpRevision(by: floor - revision.number, from: .restore)
            return importResponse
        }
        guard case .abort = request.step else {
            if isMirror { throw .readOnly }
            let former = contentImportID
            defer { if case .running = importState { formerImportID = former } }
            return try applyStep(request, from: .restore)
        }
        if case .running(let pending) = importState,
            pending.id == request.id || pending.id == 0 || request.id == 0
        {
            abortImport()
        }
        return importResponse
    }

    mutating func abortImport() {
        importState = formerImportID.map { .finished(id: $0) }
        formerImportID = nil
    }

    mutating func applyStep(
        _ request: ImportKeyspaceRequest,
        from origin: ImportOrigin
    ) throws(KeyspaceError) -> ImportKeyspaceResponse {
        do throws(ImportError) {
            if !hasFinishedImport(request.id) { try step(request, from: origin) }
        } catch {
            throw .importing(error)
        }
        return importResponse
    }

    /// Rejects every change of the empty keyspace, which the end of the import would discard.
    func rejectDuringImport(_ command: KeyspaceCommand) throws(KeyspaceError) {
        switch command {
        case .importKeyspace, .restoreKeyspace, .replaceKeyspace, .mirrorImport, .alarm,
            .advanceTime, .useValueFiles:
            return
        case .put, .deleteRange, .txn, .compact, .leaseGrant, .leaseRevoke, .leaseKeepAlive,
            .expireLeases, .expireHistory, .changeAccess, .mirrorTxn, .writeRows, .revert:
            throw .importing(.inProgress)
        }
    }

    private mutating func step(
        _ request: ImportKeyspaceRequest,
        from origin: ImportOrigin
    ) throws(ImportError) {
        switch request.step {
        case .abort: abortImport()
        case _ where request.id == 0: throw .invalid("the import has no ID")
        case nil: throw .invalid("the request has no step")
        case .begin(let begin):
            if case .running(let pending) = importState, pending.id == request.id { return }
            importState = .running(try PendingImport(id: request.id, begin, from: origin))
            assignLayoutToImport()
        case .chunk(let chunk): try add(chunk, to: request.id, from: origin)
        case .finish(let finish): try finishImport(request.id, finish, from: origin)
        }
    }

    private func pendingImport(_ id: UInt64) throws(ImportError) -> PendingImport {
        guard case .running(let pending) = importState, pending.id == id else { throw .superseded }
        return pending
    }

    private mutating func add(
        _ chunk: ImportChunk,
        to id: UInt64,
        from origin: ImportOrigin
    ) throws(ImportError) {
        var pending = try pendingImport(id)
        guard chunk.sequence >= pending.chunkCount else { return }
        guard chunk.sequence == pending.chunkCount else {
            throw .outOfOrder(expected: pending.chunkCount)
        }
        // This state remains if the chunk is invalid: the content is freed, and clients stay out.
        importState = .running(PendingImport(id: 0, chunkCount: 0, content: Keyspace()))
        try pending.add(chunk, from: origin)
        importState = .running(pending)
    }

    private mutating func finishImport(
        _ id: UInt64,
        _ finish: ImportFinish,
        from origin: ImportOrigin
    ) throws(ImportError) {
        let pending = try pendingImport(id)
        guard finish.chunkCount == pending.chunkCount else {
            throw .outOfOrder(expected: pending.chunkCount)
        }
        var imported = try pending.finished(at: time)
        var bump = finish.revisionBump
        if followsRevisions {
            guard imported.revision >= revision else { throw .invalid("it is older than the copy") }
            (imported.revisionMirror, imported.isMirror) = (revisionMirror, true)
        } else if !isUntouched {
            // Watchers wait for the next revision. Compacting beyond it makes them list the keys again.
            bump = max(bump, 1, revision.number + 2 - imported.revision.number)
        }
        if bump != 0 { try imported.bumpRevision(by: bump, from: origin) }
        // Open sessions hold login numbers, which could mean other users in the snapshot's table.
        if access != AccessTable() { imported.access = access }
        imported.alarms = alarms
        imported.importState = .finished(id: id)
        self = imported
    }
}
