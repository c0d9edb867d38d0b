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
        var changes: [Change] = []
        var eventCount = 0
        history.log.visit(from: ChangePosition(revision: revision), to: nil) { position, version in
            // Hide compacted versions that this replica has not swept yet.
            guard history.keeps(version, compactedAt: compactRevision) else { return true }
            if let last = changes.indices.last, changes[last].revision == position.revision {
                changes[last].events.append(version.event)
            } else {
                guard eventCount < limit else { return false }
                changes.append(Change(revision: position.revision, events: [version.event]))
            }
            eventCount += 1
            return true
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
        return version.keyValue
    }
}
