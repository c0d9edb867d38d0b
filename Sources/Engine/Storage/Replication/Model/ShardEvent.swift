public import MartletEnvironment
public import MartletModel

/// Something that happened on a shard, for logs, metrics and the node's supervisor.
public enum ShardEvent: Sendable, Equatable {
    case becameLeader(GroupID, Term)
    case lostLeadership(GroupID, Term, StepDownReason)
    case followsLeader(GroupID, NodeID, Term)

    /// A membership change was committed.
    case membersChanged(GroupID, voters: [NodeID], learners: [NodeID])

    case snapshotTaken(GroupID, LogIndex)
    case snapshotInstalled(GroupID, LogIndex)
    case storageIsFull(String)
    case storageHasSpaceAgain
    case malformedFrame(from: NodeID, String)
    case snapshotFailed(GroupID, String)

    /// The time of sleeping groups could not be saved, so a restart may extend their leases.
    case leaseTimeNotSaved(String)

    /// A partition's segments could not be read as they were written.
    case recordsUnreadable(GroupID, String)

    /// Damaged records of a partition were found, repaired or given up. The replica keeps voting.
    case recordRepair(GroupID, DamagedRecords, RecordRepairStep)

    /// Damaged values of a keyspace were found, repaired or found to be lost. The replica keeps voting.
    case valueRepair(GroupID, DamagedValues, RecordRepairStep)

    /// The replica has lost its snapshot at the index and nothing else, and asks its peers for one.
    case snapshotLost(GroupID, LogIndex)

    /// A peer's snapshot at the index has replaced the lost one.
    case snapshotRestored(GroupID, LogIndex)

    /// The replica has lost its log after the index. It neither leads nor votes until it is repaired.
    case damaged(GroupID, LogIndex)

    /// Stored data is corrupt, and will be rewritten from memory or from a peer.
    case corruptionFound(StorageError)

    /// The replica is damaged and has no leader to repair it, so it answers `groupDamaged`.
    case halted(GroupID)

    /// Deleted data may have outlived the promised time; the groups are among the causes.
    case erasureOverdue([GroupID])

    /// The replica is complete again, at least up to the index.
    case repaired(GroupID, LogIndex)

    /// The node must stop because its disk was wiped or rolled back, as the message explains.
    case diskRefused(String)

    /// The node must stop because this entry holds a command of a newer version.
    case outdated(GroupID, LogIndex)

    /// The node must stop because its storage failed.
    case storageFailed(String)
}
