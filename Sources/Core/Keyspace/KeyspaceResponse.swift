public import MartletModel

/// A command's result; its headers contain only the revision.
public enum KeyspaceResponse: Sendable, Equatable {
    case put(PutResponse)
    case deleteRange(DeleteRangeResponse)
    case txn(TxnResponse)
    case compaction(CompactionResponse)
    case leaseGrant(LeaseGrantResponse)
    case leaseRevoke(LeaseRevokeResponse)
    case leaseKeepAlive(LeaseKeepAliveResponse)
    case alarm(AlarmResponse)
    case accessChanged(ResponseHeader)
    case imported(ImportKeyspaceResponse)
    indirect case reverted(RevertResponse)
    case none
}
