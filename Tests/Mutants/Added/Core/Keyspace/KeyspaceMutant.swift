internal import MartletModel

/// Bugs planted for the tests to find; no other build contains them.
public enum KeyspaceMutant: Int, CaseIterable, Sendable {
    /// A nested transaction's compares see what the transaction wrote before.
    case comparesSeeEarlierWrites

    /// A deletion that finds nothing raises the revision.
    case deletingNothingIsAWrite

    /// A compaction drops the tombstones of its very revision.
    case compactionDropsItsTombstones

    /// A revoked lease leaves its last key.
    case revokeForgetsAKey

    /// A revoked lease's keys are deleted in an order of this process.
    case revokeInHashOrder

    /// Leases proposed for expiry are revoked though a keep-alive came before.
    case expiryIgnoresKeepAlive

    /// A key that comes again counts its versions on.
    case versionSurvivesDeletion

    /// No compare holds for a missing key.
    case missingKeysCompareFalse

    /// A transaction's read that cannot be served is noticed after what was written before it
    /// (etcd #18667).
    case readFailsAfterWrites

    /// A revoked lease's keys go in a revision each.
    case revokeInManyRevisions

    /// A put may have a lease that has ended.
    case putIgnoresLeaseEnd

    /// A compare of create revisions takes a deleted key for what it was: who has lost a lock goes
    /// on writing.
    case comparesSeeDeletedKeys

    /// Any creation of a key is as good as the one that a compare names: who has lost a lock writes
    /// while the next one holds it.
    case anyCreationIsEqual

    /// The value before an event is the one that it brought.
    case previousValueIsNew

    /// A watch from the compact revision misses the deletions of that revision (etcd #19179).
    case compactedDeletionsAreHidden

    /// A snapshot goes by what is left after a compaction: a deletion that was last is forgotten,
    /// and its revision is given again (etcd #17780).
    case snapshotForgetsLastDeletion

    /// Who has received a snapshot decides by the users that it had before, until they are changed
    /// again (etcd #14571).
    case snapshotLeavesOldUsers

    /// A snapshot has no users: who starts from it lets everybody do everything.
    case snapshotForgetsUsers

    /// What a nested transaction does is not looked at (CVE-2026-33343).
    case nestedOperationsAreFree

    /// Whoever logged in with a password that was changed since may do everything.
    case endedLoginsMayAll

    /// A role that loses one permission loses the others with it.
    case revocationTakesOthers
}

extension Keyspace {
    /// In a running node a snapshot has put this keyspace in the place of `old`.
    public mutating func inheritMutant(from old: Keyspace) {
        mutant = old.mutant
        if mutant == .snapshotLeavesOldUsers { oldAccess = old.oldAccess ?? old.access }
    }

    /// What a mutant decides by.
    func accessAsPlanted(for login: inout Login) -> AccessTable {
        if mutant == .endedLoginsMayAll, login != .none, access.user(of: login) == nil {
            login = .server
        }
        return oldAccess ?? access
    }

    mutating func accessChanged(by change: AccessChange) {
        oldAccess = nil
        guard mutant == .revocationTakesOthers, case .revokePermission(var request) = change.change
        else { return }
        for other in access.permissions(of: request.role) ?? [] {
            request.key = other.key
            request.rangeEnd = other.rangeEnd
            var further = change
            further.change = .revokePermission(request)
            try? access.apply(further)
        }
    }
}
