public import MartletModel

// `martlet mirror` writes to a keyspace with ordinary transactions, so that etcd can be its target too. They
// start by putting or deleting its checkpoint, and the keyspace is read-only while that key exists.
extension Keyspace {
    private static let mirrorCheckpoint: ByteSlice = "__martlet_mirror/checkpoint"

    /// Whether a transaction must be proposed as `KeyspaceCommand.mirrorTxn`.
    public static func isMirrorWrite(_ request: TxnRequest) -> Bool {
        switch request.success.first?.request {
        case .requestPut(let put): put.key == mirrorCheckpoint
        case .requestDeleteRange(let range): range.key == mirrorCheckpoint && range.rangeEnd.isEmpty
        case .requestRange, .requestTxn, nil: false
        }
    }

    /// Takes the flag of a replica's snapshot.
    public mutating func restoreAsMirror() { isMirror = true }

    mutating func transactAsMirror(
        _ request: TxnRequest,
        returnsValues: Bool
    ) throws(KeyspaceError) -> TxnResponse {
        let response = try transact(request, returnsValues: returnsValues)
        if response.succeeded { isMirror = history.liveVersion(of: Self.mirrorCheckpoint) != nil }
        return response
    }

    /// Leases, users and compaction stay available, so that they can be prepared before a promotion.
    func rejectInMirror(_ command: KeyspaceCommand) throws(KeyspaceError) {
        switch command {
        case .put, .deleteRange, .txn, .writeRows, .revert: throw .readOnly
        case .mirrorTxn, .leaseGrant, .leaseRevoke, .expireLeases, .importKeyspace,
            .restoreKeyspace:
            if followsRevisions { throw .readOnly }
        case .compact, .leaseKeepAlive, .expireHistory, .advanceTime, .useValueFiles, .alarm,
            .changeAccess,
            .replaceKeyspace, .mirrorImport:
            return
        }
    }
}
