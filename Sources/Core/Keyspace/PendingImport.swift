public import MartletModel

/// A keyspace that is being assembled from an untrusted snapshot.
///
/// It accepts only what a keyspace can hold safely: the result can be saved and loaded again, also
/// after further writes, and a replica that loads it behaves like one that assembled it.
public struct PendingImport: Sendable {
    /// The client's ID for the import; 0 once the snapshot has turned out to be invalid.
    public let id: UInt64

    /// The number of chunks that have been added.
    public private(set) var chunkCount: UInt64

    /// What has been added, with the snapshot's final revision.
    public internal(set) var content: Keyspace

    /// Continues an import that a replica's snapshot holds.
    public init(id: UInt64, chunkCount: UInt64, content: Keyspace) {
        self.id = id
        self.chunkCount = chunkCount
        self.content = content
    }

    public init(
        id: UInt64,
        _ begin: ImportBegin,
        from origin: ImportOrigin = .client
    ) throws(ImportError) {
        let header = KeyspaceSnapshotHeader(
            revision: Revision(begin.revision),
            compactRevision: Revision(begin.compactRevision),
            time: .zero
        )
        guard begin.revision <= origin.numberMax,
            let content = try? Keyspace(header: header, leases: [])
        else { throw .invalid("revision \(begin.revision), compacted at \(begin.compactRevision)") }
        self.init(id: id, chunkCount: 0, content: content)
    }

    /// Adds the next chunk; after an error, the import must be discarded.
    public mutating func add(
        _ chunk: ImportChunk,
        from origin: ImportOrigin = .client
    ) throws(ImportError) {
        for lease in chunk.leases { try add(lease) }
        for record in chunk.access { try add(record, from: origin) }
        guard chunk.access.isEmpty || content.access.isWithinLimits else {
            throw .invalid("too many users, roles or permissions")
        }
        for version in chunk.versions { try add(version, from: origin) }
        chunkCount += 1
    }

    /// The complete keyspace, in which every lease has its full TTL from `time` on.
    public func finished(at time: GroupTime) throws(ImportError) -> Keyspace {
        guard !content.access.isEnabled || content.access.hasRootUser else {
            throw .invalid("authentication is enabled, but no user root has the role root")
        }
        var keyspace = content
        keyspace.time = time
        keyspace.addMissingLeases()
        keyspace.restartLeases()
        // The snapshot may hold versions that its compaction had not removed yet.
        keyspace.sweepPosition = ChangePosition()
        return keyspace
    }

    private mutating func add(_ lease: ImportedLease) throws(ImportError) {
        // Earlier versions would be attached to it only on replicas that load a snapshot.
        guard content.history.log.last == nil else { throw .invalid("a lease follows the keys") }
        let record = LeaseRecord(
            id: LeaseID(lease.id),
            timeToLive: lease.boundedTTL,
            deadline: .zero
        )
        guard (try? content.restore([record])) != nil else {
            throw .invalid("lease ID \(lease.id) is zero or repeated")
        }
    }

    private mutating func add(_ record: AccessRecord, from origin: ImportOrigin) throws(ImportError)
    {
        guard (try? content.access.import(record)) != nil,
            content.access.revision <= origin.numberMax
        else {
            throw .invalid("a user or role is malformed or out of order")
        }
    }

    private mutating func add(
        _ version: ImportedVersion,
        from origin: ImportOrigin
    ) throws(ImportError) {
        guard version.version <= origin.numberMax,
            (try? content.restore(SnapshotRecord(version))) != nil
        else {
            throw .invalid("the key at revision \(version.revision) is malformed or out of order")
        }
    }
}

extension ImportedLease {
    var boundedTTL: Int64 {
        min(max(ttl, KeyspaceLimits.leaseTTLSecondsMin), KeyspaceLimits.leaseTTLSecondsMax)
    }
}

extension SnapshotRecord {
    init(_ imported: ImportedVersion) {
        self.init(
            position: ChangePosition(revision: Revision(imported.revision), sub: imported.sub),
            key: imported.key,
            isTombstone: imported.isTombstone
        )
        guard !isTombstone else { return }
        value = imported.value
        createRevision = Revision(imported.createRevision)
        version = imported.version
        lease = LeaseID(imported.lease)
    }
}

extension Keyspace {
    /// Gives the longest TTL to each lease that a key names and the snapshot lacks.
    ///
    /// etcd keeps such a key forever. Without a lease, a later grant of the ID would own the key only on
    /// replicas that had loaded a snapshot since.
    fileprivate mutating func addMissingLeases() {
        var orphans: [KeyVersion] = []
        let table = leaseTable
        history.newest.visit(from: nil, to: nil) { _, version in
            if version.lease != .none, !table.contains(version.lease) { orphans.append(version) }
            return true
        }
        for version in orphans {
            if !leaseTable.contains(version.lease) {
                let lease = Lease(timeToLive: KeyspaceLimits.leaseTTLSecondsMax, deadline: .zero)
                leaseTable.add(version.lease, lease)
            }
            leaseTable.attach(version.key, to: version.lease)
        }
    }
}
