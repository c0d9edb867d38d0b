internal import MartletModel

/// Compacts history.
///
/// Reads, hashes and snapshots honor a new compact revision immediately. Later commands and `sweep`
/// free the versions incrementally, so writers never stall. Sweep progress is local to a replica
/// and affects only memory use.
///
/// A sweep visits the changes since the last compaction and drops their predecessors and
/// tombstones. Its cost is independent of the number of keys.
extension Keyspace {
    mutating func compact(_ request: CompactionRequest) throws(KeyspaceError) -> CompactionResponse
    {
        guard request.revision > compactRevision.number else { throw .compacted }
        guard request.revision <= revision.number else { throw .futureRevision }
        // Revisit the tombstones that the previous compaction kept for watches.
        sweepPosition = min(sweepPosition, ChangePosition(revision: compactRevision))
        compactRevision = Revision(request.revision)
        timeline.compact(to: compactRevision)
        sweep(limit: KeyspaceLimits.changesSweptByCompactionMax)
        return CompactionResponse(header: header)
    }

    /// Whether there is more to sweep.
    public var isCompacting: Bool { sweepPosition.revision <= compactRevision }

    /// Whether the tombstones of the compact revision, which stay for watches, count for at least this size.
    public func keepsTombstones(ofAtLeast byteCount: Int) -> Bool {
        var total = 0
        let start = ChangePosition(revision: compactRevision)
        history.log.visit(from: start, to: .end(of: compactRevision)) { _, version in
            if version.isTombstone { total += version.byteCount }
            return total < byteCount
        }
        return total >= byteCount
    }

    /// Sweeps at most `limit` changes; called when idle and by every command.
    public mutating func sweep(limit: Int) {
        guard isCompacting else { return }
        let end = ChangePosition(revision: compactRevision.next)
        // Every version is the live one of its key, so there is nothing to drop.
        guard history.log.count > history.liveCount else { return sweepPosition = end }
        var changes: [KeyVersion] = []
        history.log.visit(from: sweepPosition, to: end) { _, version in
            changes.append(version)
            return changes.count < limit
        }
        for change in changes { settle(change) }
        sweepPosition = end
        if let last = changes.last, changes.count >= limit { sweepPosition = last.position.next }
    }

    /// Keeps the sweep ahead of commands that write many versions.
    mutating func sweep(afterAdding versionCount: Int) {
        let rest =
            versionCount * KeyspaceLimits.changesSweptPerVersion
            - KeyspaceLimits.changesSweptByCommandMin
        if rest > 0 { sweep(limit: rest) }
    }

    private mutating func settle(_ change: KeyVersion) {
        if let superseded = history.predecessor(of: change) { history.dropSuperseded(superseded) }
        let isKeptAsTombstone = change.position.revision == compactRevision
        if change.isTombstone && !isKeptAsTombstone { history.drop(change) }
    }
}
