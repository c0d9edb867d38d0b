internal import MartletModel

/// Exports and restores snapshot records in history order.
///
/// Export from a copy to let writes continue. Invalid input throws `malformedSnapshot`.
extension Keyspace {
    public func snapshotHeader() -> KeyspaceSnapshotHeader {
        KeyspaceSnapshotHeader(
            revision: revision,
            compactRevision: compactRevision,
            time: time
        )
    }

    public var leaseRecords: [LeaseRecord] {
        var records: [LeaseRecord] = []
        leaseTable.leases.visit(from: nil, to: nil) { id, lease in
            records.append(
                LeaseRecord(id: id, timeToLive: lease.timeToLive, deadline: lease.deadline)
            )
            return true
        }
        return records
    }

    /// Returns up to `limit` records and the next cursor, which is nil at the end.
    ///
    /// The page also ends once its keys and values reach `bytes`.
    public func snapshotRecords(
        from cursor: SnapshotCursor,
        limit: Int,
        bytes: Int = .max
    ) throws(KeyspaceError) -> (records: [SnapshotRecord], next: SnapshotCursor?) {
        let (versions, next) = retainedVersions(from: cursor, to: nil, limit: limit, bytes: bytes)
        let records = try versions.map { (version) throws(KeyspaceError) in
            SnapshotRecord(of: version, value: try history.value(of: version))
        }
        return (records, next)
    }

    /// Like `snapshotRecords`, but ends before `end`, and gives an evicted value's digest instead.
    public func indexRecords(
        from cursor: SnapshotCursor,
        to end: ChangePosition? = nil,
        limit: Int,
        bytes: Int = .max
    ) -> (records: [IndexRecord], next: SnapshotCursor?) {
        let (versions, next) = retainedVersions(from: cursor, to: end, limit: limit, bytes: bytes)
        let records = versions.map { version in
            switch version.value {
            case .resident(let bytes): IndexRecord(SnapshotRecord(of: version, value: bytes))
            case .evicted(let digest):
                IndexRecord(SnapshotRecord(of: version, value: .empty), digest: digest)
            }
        }
        return (records, next)
    }

    /// The number of versions in a range of positions, unswept ones included, in logarithmic time.
    ///
    /// Tombstones are not counted.
    public func putCount(in positions: Range<ChangePosition>) -> Int {
        history.log.liveCount(from: positions.lowerBound, to: positions.upperBound)
    }

    private func retainedVersions(
        from cursor: SnapshotCursor,
        to end: ChangePosition?,
        limit: Int,
        bytes: Int
    ) -> (versions: [KeyVersion], next: SnapshotCursor?) {
        var versions: [KeyVersion] = []
        var next: SnapshotCursor?
        var visited = 0
        var byteCount = 0
        history.log.visit(from: cursor, to: end) { position, version in
            guard visited < limit, byteCount < bytes else {
                next = position
                return false
            }
            visited += 1
            if !isCompacting || history.keeps(version, compactedAt: compactRevision) {
                versions.append(version)
                byteCount += version.key.count + version.value.byteCount
            }
            return true
        }
        return (versions, next)
    }

    /// A keyspace to which the records of a snapshot are then restored, in order.
    public init(
        header: KeyspaceSnapshotHeader,
        leases: [LeaseRecord]
    ) throws(KeyspaceError) {
        self.init()
        let numbers = Revision.initial...Revision(KeyspaceLimits.snapshotNumberMax)
        guard numbers.contains(header.revision), header.compactRevision <= header.revision else {
            throw .malformedSnapshot
        }
        revision = header.revision
        compactRevision = max(header.compactRevision, Self.neverCompacted)
        time = header.time
        sweepPosition = ChangePosition(revision: compactRevision.next)
        try restore(leases)
    }

    /// Adds further leases of the snapshot.
    public mutating func restore(_ leases: [LeaseRecord]) throws(KeyspaceError) {
        for record in leases {
            guard record.id != .none, !leaseTable.contains(record.id) else {
                throw .malformedSnapshot
            }
            leaseTable.add(
                record.id,
                Lease(timeToLive: record.timeToLive, deadline: record.deadline)
            )
        }
    }

    /// Adds the next record of the snapshot.
    public mutating func restore(_ record: SnapshotRecord) throws(KeyspaceError) {
        try restore(IndexRecord(record))
    }

    /// Adds the next record of the snapshot's files; one with a digest needs the layout.
    public mutating func restore(_ indexed: IndexRecord) throws(KeyspaceError) {
        let record = indexed.record
        if let digest = indexed.digest {
            guard !record.isTombstone,
                history.residency.isEvictable(byteCount: Int(digest.byteCount))
            else { throw .malformedSnapshot }
        }
        let last = history.log.last?.key ?? ChangePosition()
        guard record.isPlausible, record.position > last, record.position.revision <= revision
        else { throw .malformedSnapshot }
        add(record, digest: indexed.digest)
        if history.residency.cachedBytes == 0, valueLayout != nil {
            history.residency.evictionPosition = record.position.next
            history.residency.supersededPosition = record.position.next
        }
    }

    /// Appends a plausible record that follows all others.
    mutating func add(_ record: SnapshotRecord, digest: ValueDigest? = nil) {
        // A snapshot is read in large chunks; no version may keep a whole one alive.
        let key = record.key.compacted
        let replaced = history.add(key) { newest, ancestry in
            // The versions of a key share one copy of it.
            record.keyVersion(of: newest?.key.compacted ?? key, ancestry, digest: digest)
        }
        let oldLease = replaced?.lease ?? .none
        if oldLease != record.lease {
            leaseTable.detach(key, from: oldLease)
            leaseTable.attach(key, to: record.lease)
        }
    }
}
