public import MartletModel

/// Implements etcd's HashKV, with identical results for identical histories.
///
/// The hash is the CRC-32C of "key", then each version's revision bytes and protobuf `KeyValue`, in
/// order.
extension Keyspace {
    /// Hashes the history through `revision` (zero for the latest), or throws `compacted` or
    /// `futureRevision`.
    ///
    /// Versions at or below the compact revision count only if visible at `revision`. As in etcd,
    /// all retained versions count if no key is visible.
    public func hash(at revision: Revision) throws(KeyspaceError) -> KeyspaceHash {
        let revision = revision == .zero ? self.revision : revision
        guard revision <= self.revision else { throw .futureRevision }
        guard revision.number < 0 || revision >= compactRevision else { throw .compacted }
        let isSeen = seesAnything(at: revision)
        var digest = VersionDigest()
        digest.gathered.slice("key")
        history.log.visit(from: nil, to: .end(of: revision)) { position, version in
            let counts =
                if position.revision > compactRevision {
                    true
                } else if isSeen {
                    isSeenAsPut(version, at: revision)
                } else {
                    history.keeps(version, compactedAt: compactRevision)
                }
            if counts { digest.add(version) }
            return true
        }
        return KeyspaceHash(
            hash: digest.finish(),
            compactRevision: compactRevision,
            revision: revision
        )
    }

    /// A hash that is equal on replicas that applied the same commands.
    ///
    /// It is the CRC-32C of the revisions, alarms and leases (64-bit little-endian), users and
    /// roles, any pending import, and all retained versions. It is not comparable with etcd's Hash.
    public var contentHash: UInt32 {
        var digest = VersionDigest()
        digest.gathered.integer(revision.number)
        digest.gathered.integer(compactRevision.number)
        for alarm in alarms.members {
            digest.gathered.integer(UInt64(bitPattern: Int64(alarm.alarm.number)))
            digest.gathered.integer(alarm.memberID)
        }
        for lease in leaseRecords {
            digest.gathered.integer(lease.id.number)
            digest.gathered.integer(lease.timeToLive)
            digest.gathered.integer(lease.deadline.number)
        }
        access.write(into: &digest.gathered)
        if case .running(let pending) = importState {
            digest.gathered.integer(pending.chunkCount)
            digest.gathered.integer(pending.content.contentHash)
        }
        history.log.visit(from: nil, to: nil) { _, version in
            if history.keeps(version, compactedAt: compactRevision) { digest.add(version) }
            return true
        }
        return digest.finish()
    }

    private func isSeenAsPut(_ version: KeyVersion, at revision: Revision) -> Bool {
        guard !version.isTombstone else { return false }
        guard let successor = history.successor(of: version) else { return true }
        return successor.position.revision > revision
    }

    private func seesAnything(at revision: Revision) -> Bool {
        guard revision < self.revision else { return keyCount > 0 }
        var isSeen = false
        let all = KeyRange(key: .empty, rangeEnd: "\0")
        var budget = StepBudget.unlimited
        visit(all, at: revision, seeing: self.revision, &budget) { _ in
            isSeen = true
            return false
        }
        return isSeen
    }
}
