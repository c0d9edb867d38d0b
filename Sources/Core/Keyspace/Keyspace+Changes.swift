public import MartletBytes
public import MartletKeyspaceModel
public import MartletModel

extension Keyspace {
    /// Returns whole revisions from `revision` on, stopping once there are `limit` events.
    ///
    /// Throws `compacted` below the compact revision. Events have no previous values; use
    /// `previous(of:before:)`.
    public func changes(
        from revision: Revision,
        limit: Int
    ) throws(KeyspaceError) -> [Change] {
        guard revision >= compactRevision else { throw .compacted }
        var versions: [KeyVersion] = []
        history.log.visit(from: ChangePosition(revision: revision), to: nil) { position, version in
            // Hide compacted versions that this replica has not swept yet.
            guard history.keeps(version, compactedAt: compactRevision) else { return true }
            guard versions.count < limit || versions.last?.position.revision == position.revision
            else { return false }
            versions.append(version)
            return true
        }
        var changes: [Change] = []
        for version in versions {
            let (event, revision) = (try history.event(of: version), version.position.revision)
            if let last = changes.indices.last, changes[last].revision == revision {
                changes[last].events.append(event)
            } else {
                changes.append(Change(revision: revision, events: [event]))
            }
        }
        return changes
    }

    /// Returns an event's `prev_kv`; as in etcd, nil for a creation, even after a deletion in the
    /// same transaction.
    func valueBefore(_ event: Event, at revision: Revision) -> KeyValue? {
        guard let pair = event.kv, event.type == .delete || pair.createRevision != pair.modRevision
        else { return nil }
        return previous(of: pair.key, before: revision)
    }

    /// The key as it was before `revision`; nil if it did not exist or that is compacted.
    public func previous(of key: ByteSlice, before revision: Revision) -> KeyValue? {
        guard revision > compactRevision, revision.number > 0 else { return nil }
        let version = history.version(of: key, at: Revision(revision.number - 1))
        guard let version, !version.isTombstone else { return nil }
        return try? history.keyValue(of: version)
    }
}
