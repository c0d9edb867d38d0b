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
        try watchChanges(from: revision, through: self.revision, limit: limit)
            .map { (change) throws(KeyspaceError) in
                let events = try change.events.map(\.version).map(history.event)
                return Change(revision: change.revision, events: events)
            }
    }

    /// Like `changes`, but reads no value, and so throws only `compacted`.
    func watchChanges(
        from revision: Revision,
        through last: Revision,
        limit: Int
    ) throws(KeyspaceError) -> [WatchChange] {
        guard revision >= compactRevision else { throw .compacted }
        var changes: [WatchChange] = []
        var count = 0
        let end = ChangePosition.end(of: last)
        history.log.visit(from: ChangePosition(revision: revision), to: end) { position, version in
            // Hide compacted versions that this replica has not swept yet.
            guard history.keeps(version, compactedAt: compactRevision) else { return true }
            if changes.last?.revision != position.revision {
                guard count < limit else { return false }
                changes.append(WatchChange(revision: position.revision, events: []))
            }
            changes[changes.count - 1].events.append(WatchEvent(version: version))
            count += 1
            return true
        }
        return changes
    }

    /// The number of changes in the log, or `limit` if there are more.
    func changeCount(during revisions: ClosedRange<Revision>, upTo limit: Int) -> Int {
        var count = 0
        let start = ChangePosition(revision: revisions.lowerBound)
        history.log.visit(from: start, to: .end(of: revisions.upperBound)) { _, _ in
            count += 1
            return count < limit
        }
        return count
    }

    /// Returns a range's changes by following its keys' versions, which skips those of all other keys.
    ///
    /// Each key and version takes one of `steps`; the result is nil if they run out.
    func watchChanges(
        in range: KeyRange,
        during revisions: ClosedRange<Revision>,
        steps: inout Int
    ) -> [WatchChange]? {
        precondition(revisions.lowerBound >= compactRevision, "the revisions are compacted")
        guard history.newest.liveCount(in: range) < steps else { return nil }
        var versions: [KeyVersion] = []
        history.newest.visit(range) { newest in
            steps -= 1
            var next = history.version(newest, at: revisions.upperBound)
            while let version = next, revisions.contains(version.position.revision), steps > 0 {
                steps -= 1
                if history.keeps(version, compactedAt: compactRevision) { versions.append(version) }
                next = history.predecessor(of: version)
            }
            return steps > 0
        }
        return steps > 0 ? WatchChange.all(of: versions) : nil
    }

    /// Returns an event's `prev_kv`; as in etcd, nil for a creation, even after a deletion in the
    /// same transaction.
    func version(before event: WatchEvent) -> KeyVersion? {
        guard event.version.isTombstone || event.version.createRevision != event.revision else {
            return nil
        }
        return event.previous ?? version(of: event.version.key, before: event.revision)
    }

    /// The key as it was before `revision`; nil if it did not exist or that is compacted.
    public func previous(
        of key: ByteSlice,
        before revision: Revision
    ) throws(KeyspaceError) -> KeyValue? {
        guard let version = version(of: key, before: revision) else { return nil }
        return try history.keyValue(of: version)
    }

    private func version(of key: ByteSlice, before revision: Revision) -> KeyVersion? {
        guard revision > compactRevision, revision.number > 0 else { return nil }
        let version = history.version(of: key, at: Revision(revision.number - 1))
        return version?.isTombstone == false ? version : nil
    }
}
