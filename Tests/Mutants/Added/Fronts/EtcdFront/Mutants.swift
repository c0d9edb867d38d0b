/// A deliberate bug in the etcd front, which the simulator must find.
public enum EtcdMutant: CaseIterable, Sendable {
    /// A linearizable range is served from the local replica without a read index.
    case linearizableRangeIsLocal

    /// A range is served without checking the caller's permissions.
    case rangeIsNotAuthorized

    /// A proposal that timed out is reported as one that had no effect.
    case timeoutIsReportedAsNoLeader

    /// A watch whose client has stalled is never resumed.
    case stalledWatchIsNotResumed

    /// A stream on another shard gets no credit when its client reads again.
    case remoteStreamGetsNoCredit

    /// A call that is routed to another shard loses its keyspace.
    case routedCallLosesKeyspace

    /// The messages of one hop between shards arrive in reverse order.
    case routedBatchIsReversed

    /// An abandoned Lock or Campaign call deletes its key although a retry has claimed it.
    case lockCleanupIsNotFenced

    /// A call is served as soon as the node has its metadata, by a replica that has not caught up.
    case callsDoNotWaitForTheReplica
}
