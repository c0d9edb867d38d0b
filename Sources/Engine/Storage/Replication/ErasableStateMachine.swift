/// What a replica's files need before they are free of deleted data.
public enum ErasureProgress: Sendable {
    case needsSnapshot

    /// Replaced files still exist, for example because a reader pins them.
    case waiting
    case done

    /// A file could not be rewritten; the next pass tries again.
    case failed
}

/// A state machine whose files keep deleted data across ordinary snapshots (docs/design/journal.md).
public protocol ErasableStateMachine: ReplicatedStateMachine {
    /// Makes the next snapshots rewrite every file with data that has been deleted so far.
    ///
    /// Later deletions must not prolong the erasure. The caller requests the snapshots.
    func beginErasure()

    var erasureProgress: ErasureProgress { get }
}
