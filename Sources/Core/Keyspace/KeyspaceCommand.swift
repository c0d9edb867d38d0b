public import MartletKeyspaceModel
public import MartletModel

/// What a group's log can tell a keyspace to do.
public enum KeyspaceCommand: Sendable {
    case put(PutRequest)
    case deleteRange(DeleteRangeRequest)
    case txn(TxnRequest)
    case compact(CompactionRequest)
    case leaseGrant(LeaseGrantRequest)
    case leaseRevoke(LeaseRevokeRequest)
    case leaseKeepAlive(LeaseKeepAliveRequest)

    /// Proposed by a leader; revokes those of the leases whose deadline has passed indeed.
    case expireLeases([LeaseID])

    /// Proposed by a leader; a compaction that nobody asked for, as the history is long enough without.
    case expireHistory(CompactionRequest)

    /// Proposed by a leader, so that time passes where nobody writes.
    case advanceTime

    /// A transaction that writes a mirror's checkpoint, and so starts, continues or ends the read-only mode.
    case mirrorTxn(TxnRequest)

    /// Raises, disarms or lists alarms.
    case alarm(AlarmRequest)

    /// Users, roles, and whether they count.
    case changeAccess(AccessChange)

    /// One step of filling an untouched keyspace from a snapshot.
    case importKeyspace(ImportKeyspaceRequest)

    /// A step of an import with the limits of `ImportOrigin.restore`.
    case restoreKeyspace(ImportKeyspaceRequest)

    /// A step of a restore over a keyspace that may be in use; an abort with an ID ends only that import.
    case replaceKeyspace(ImportKeyspaceRequest)
}
