internal import MartletBytes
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
    ) -> (records: [SnapshotRecord], next: SnapshotCursor?) {
        var records: [SnapshotRecord] = []
        var next: SnapshotCursor?
        var visited = 0
        var byteCount = 0
        history.log.visit(from: cursor, to: nil) { position, version in
            guard visited < limit, byteCount < bytes else {
                next = position
                return false
            }
            visited += 1
            if !isCompacting || history.keeps(version, compactedAt: compactRevision) {
                records.append(SnapshotRecord(of: version))
                byteCount += version.key.count + version.value.count
            }
            return true
        }
        return (records, next)
    }

    /// A keyspace to which the records of a snapshot are then restored, in order.
    public init(
        header: KeyspaceSnapshotHeader,
        leases: [LeaseRecord]
    ) throws(KeyspaceError) {
        self.init()
        let numbers = Revision.initial...Revision(Limits.snapshotNumberMax)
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
        let last = history.log.last?.key ?? ChangePosition()
        guard record.isPlausible, record.position > last, record.position.revision <= revision
        else { throw .malformedSnapshot }
        add(record)
    }

    /// Appends a plausible record that follows all others.
    mutating func add(_ record: SnapshotRecord) {
        // A snapshot is read in large chunks; no version may keep a whole one alive.
        let key = record.key.compacted
        let replaced = history.add(key) { record.keyVersion(of: key, $1) }
        let oldLease = replaced?.lease ?? .none
        if oldLease != record.lease {
            leaseTable.detach(key, from: oldLease)
            leaseTable.attach(key, to: record.lease)
        }
    }
}
