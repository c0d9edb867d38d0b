public import MartletEnvironment
public import MartletModel
internal import MartletRaftCore
public import MartletStorage

/// Puts a saved keyspace where a node's first start finds it.
public struct Restoration<Storage: Disk> {
    private let group: GroupID
    private let snapshots: SnapshotStore<Storage>
    private let values: ValueStore<Storage>

    public init(of group: GroupID, in snapshots: SnapshotStore<Storage>) {
        self.group = group
        self.snapshots = snapshots
        values = ValueStore(on: snapshots.disk, in: snapshots.directory)
    }

    /// Serves as a `ValueSpool.Flush`.
    public func flush(_ replica: KeyspaceReplica) throws(StorageError) -> ValueManifest {
        try values.flush(replica, of: group).manifest
    }

    /// Writes `replica` as the first snapshot of the group, whose voters are those of the new
    /// cluster; durable on return.
    ///
    /// Each node of the cluster is given the same, as entry 1 of term 1: a log that begins behind
    /// it is a log that all of them share.
    public func finish(_ replica: KeyspaceReplica, voters: [ReplicaID]) throws(StorageError) {
        let flushed = KeyspaceReplica(replica.keyspace, files: try flush(replica))
        let configuration = GroupConfiguration(voters: voters)
        let writer = snapshots.begin(
            group: group,
            index: LogIndex(1),
            term: Term(1),
            metadata: configuration.encoded,
            isRedundant: voters.count == 1
        )
        do throws(StorageError) {
            try SnapshotCodec.save(.keyspace(flushed), to: writer)
            try writer.finish()
        } catch {
            writer.abandon()
            throw error
        }
    }
}
