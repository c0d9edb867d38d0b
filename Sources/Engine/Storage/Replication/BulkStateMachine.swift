public import MartletRaftCore

/// A machine that keeps most of its data in files of its own, which its snapshots only name.
///
/// Its snapshots are small but slow to transfer, because the files follow them. The engine therefore
/// queues those transfers, and takes a first snapshot early so that the files' directories exist.
public protocol BulkStateMachine: ReplicatedStateMachine {
    /// The size of the files that the latest snapshot names.
    var storedByteCount: Int { get }

    /// The bytes that are only in memory and in the journal.
    var unflushedByteCount: Int { get }

    /// Whether an incoming copy of `byteCount` bytes fits on the disk in place of the local one.
    func hasSpace(forCopyOf byteCount: Int) -> Bool

    /// Prepares to write the state up to `metadata`.
    ///
    /// Unless `isSnapshotRequired`, the machine may start a flush of its files instead and return
    /// `.flush`. It then reports the outcome with `SnapshotScheduler.didFlush` or `didFail`.
    func prepareSave(
        at metadata: SnapshotMetadata,
        isSnapshotRequired: Bool,
        in replica: Replica
    ) -> SaveKind
}

public enum SaveKind: Sendable {
    case snapshot

    /// Only the machine's files are written, and the journal keeps its entries (docs/design/groups.md).
    case flush
}
