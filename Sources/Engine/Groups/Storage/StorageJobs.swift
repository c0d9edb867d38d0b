public import MartletController
public import MartletModel
public import MartletRaftCore
public import MartletStorage
public import MartletStreams

/// Work that reads or writes snapshot files.
public enum SnapshotJob: Sendable {
    case save(GroupID, SnapshotMetadata, SnapshotSource)

    /// Write a partition's records to segments, as for a snapshot, and no snapshot.
    case flush(GroupID, SnapshotMetadata, PartitionReplica)

    /// Readers of the partition go by this manifest: segments that it does not name go.
    case sweep(GroupID, SegmentManifest)

    /// Read about so many bytes of cold data again, and hold them against their checksums; `files` of
    /// the journal begin a new pass, nil goes on.
    case scrub(byteCount: Int, files: [ColdJournalFile]?)

    /// Read a chunk of the newest snapshot file, to be sent to `target`.
    case read(GroupID, SnapshotMetadata, offset: UInt64, target: ReplicaID)

    /// Write a chunk that the leader sent; the last one makes the snapshot complete and loads it.
    case receive(GroupID, SnapshotMetadata, offset: UInt64, totalBytes: UInt64, bytes: ByteSlice)

    /// Deletes value files that the group's newest snapshot no longer lists, by their numbers.
    case deleteValueFiles(GroupID, [UInt64])

    case erase(ErasureJob)

    /// The group is no more: its files go.
    case drop(GroupID)

    /// Read a partition's segments for a repair, of this replica or of a peer's.
    case examine(RepairRead)

    /// Frees the parts of released journal files that no segment refers to.
    case reclaim

    /// Saves the group time of sleeping replicas.
    case saveSleep(SleepReport)
}

/// A state machine's value at a snapshot; copying it cost nothing.
public enum SnapshotSource: Sendable {
    case control(MetadataImage)
    case keyspace(KeyspaceReplica)
    case partition(PartitionReplica)
    case coordinator(CoordinatorState)

    /// The state of a machine that a `MachineRegistration` added.
    case encoded(EncodedSnapshot)
}

extension SnapshotSource {
    init(_ snapshot: any MachineSnapshot) {
        switch snapshot {
        case let image as MetadataImage: self = .control(image)
        case let replica as KeyspaceReplica: self = .keyspace(replica)
        case let replica as PartitionReplica: self = .partition(replica)
        case let state as CoordinatorState: self = .coordinator(state)
        case let snapshot as EncodedSnapshot: self = .encoded(snapshot)
        default: preconditionFailure("\(type(of: snapshot)) has no snapshot format")
        }
    }

    var value: any MachineSnapshot {
        switch self {
        case .control(let image): image
        case .keyspace(let replica): replica
        case .partition(let replica): replica
        case .coordinator(let state): state
        case .encoded(let snapshot): snapshot
        }
    }

    /// What a new group begins with.
    static func empty(_ kind: WantedGroup.Kind) -> SnapshotSource {
        switch kind {
        case .keyspace: .keyspace(KeyspaceReplica())
        case .partition: .partition(PartitionReplica())
        case .coordinator: .coordinator(CoordinatorState())
        }
    }
}

/// What a storage thread has to say.
public enum StorageCompletion: Sendable {
    /// The append under way is durable, and with it the journal up to this batch.
    case appended(upTo: UInt64)

    /// Nothing of the append counts; it may be tried again when there is space.
    case full(String)

    /// Entries of these groups keep the journal's oldest file, and so all `bytes` of it.
    case pinned([GroupID], bytes: Int)

    /// The files that are written to no more.
    case coldFiles([ColdJournalFile])

    /// `segments` are a partition's and `files` a keyspace's, as the snapshot has them.
    case snapshotSaved(
        GroupID,
        SnapshotMetadata,
        byteCount: Int,
        segments: SegmentManifest = SegmentManifest(),
        files: ValueManifest = ValueManifest()
    )

    /// A partition's segments are durable as far as this says; a start goes by its last snapshot.
    case recordsFlushed(GroupID, SnapshotMetadata, SegmentManifest)

    /// Also of a flush.
    case snapshotNotSaved(GroupID, SnapshotMetadata, String)
    case segmentsSwept(GroupID)
    case valueFilesDeleted(GroupID, [UInt64])

    /// The file system had no space to record the deletion; it may be tried again.
    case valueFilesNotDeleted(GroupID, [UInt64])
    case reclaimed(hasMore: Bool)
    case sleepSaved(failure: String?)
    case snapshotRead(
        GroupID,
        SnapshotMetadata,
        offset: UInt64,
        totalBytes: UInt64,
        bytes: ByteSlice,
        target: ReplicaID
    )

    /// `file` is set if one that the snapshot names is the cause.
    case snapshotUnreadable(
        GroupID,
        SnapshotMetadata,
        target: ReplicaID,
        String,
        file: BundledFile? = nil
    )

    /// `neededBytes` is the size of the value files to be copied, once the snapshot's file is complete.
    case snapshotChunkReceived(GroupID, SnapshotMetadata, received: UInt64, neededBytes: Int = 0)
    case snapshotReceived(GroupID, SnapshotMetadata, SnapshotSource)
    case snapshotChunkRefused(GroupID, SnapshotMetadata, String)
    case snapshotsDropped(GroupID)
    case examined(RepairReadOutcome)

    /// The journal knows that the groups are no more: their snapshots may go. Or it has no space to say so.
    case groupsDropped([GroupID])
    case groupsNotDropped([GroupID])

    case scrubbed(ScrubReport)
    case erased(ErasureReport)

    /// Another job than the scrubber's has come upon it.
    case corruptionFound(ScrubFinding)

    /// The disk cannot be trusted any longer; the node stops.
    case failed(String)
}
