public import MartletModel

/// A command in a keyspace's Raft log.
public enum KeyspaceCommand: Sendable {
    case put(PutRequest)
    case deleteRange(DeleteRangeRequest)
    case txn(TxnRequest)
    case compact(CompactionRequest)
    case leaseGrant(LeaseGrantRequest)
    case leaseRevoke(LeaseRevokeRequest)
    case leaseKeepAlive(LeaseKeepAliveRequest)

    /// Revokes the listed leases that are still expired when applied; proposed by the leader.
    case expireLeases([LeaseID])

    /// An automatic compaction, proposed by the leader.
    case expireHistory(CompactionRequest)

    /// Advances the time of an idle keyspace; proposed by the leader.
    case advanceTime

    /// Lets replicas keep the versions in files and evict their values; proposed by the leader.
    case useValueFiles(ValueLayout)

    /// A transaction that writes a mirror's checkpoint, and so starts, continues or ends the read-only mode.
    case mirrorTxn(TxnRequest)

    /// The writes of a durable prefix's partition, which keep no history.
    indirect case writeRows(RowWrites)

    /// Returns a range to the values of an earlier revision.
    indirect case revert(RevertCommand)

    /// Raises, disarms or lists alarms.
    case alarm(AlarmRequest)

    /// Changes users or roles, or enables or disables authentication.
    case changeAccess(AccessChange)

    /// One step of filling an untouched keyspace from a snapshot.
    indirect case importKeyspace(ImportKeyspaceRequest)

    /// A step of an import with the limits of `ImportOrigin.restore`.
    indirect case restoreKeyspace(ImportKeyspaceRequest)

    /// A step of a restore over a keyspace that may be in use; an abort with an ID ends only that import.
    indirect case replaceKeyspace(ImportKeyspaceRequest)

    /// A change by a mirror that keeps its source's revisions.
    indirect case mirrorImport(ImportKeyspaceRequest)
}

extension KeyspaceCommand {
    /// The leases that a client's command may renew, revoke or attach a key to.
    public var namedLeases: [LeaseID] {
        switch self {
        case .put(let request): request.lease == 0 ? [] : [LeaseID(request.lease)]
        case .leaseRevoke(let request): [LeaseID(request.id)]
        case .leaseKeepAlive(let request): [LeaseID(request.id)]
        case .txn(let request), .mirrorTxn(let request):
            (request.success + request.failure).flatMap { operation -> [LeaseID] in
                switch operation.request {
                case .requestPut(let put): KeyspaceCommand.put(put).namedLeases
                case .requestTxn(let txn): KeyspaceCommand.txn(txn).namedLeases
                case .requestRange, .requestDeleteRange, nil: []
                }
            }
        case .deleteRange, .compact, .leaseGrant, .expireLeases, .expireHistory, .advanceTime,
            .useValueFiles, .writeRows, .revert, .alarm, .changeAccess, .importKeyspace,
            .restoreKeyspace, .replaceKeyspace, .mirrorImport:
            []
        }
    }
}
