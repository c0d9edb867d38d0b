/// A machine whose snapshots may name immutable files, which a transfer sends behind the snapshot.
public protocol FileBackedStateMachine: ReplicatedStateMachine {
    /// Returns a value that keeps the files of the latest durable snapshot on disk while it exists.
    func pinFiles() -> any Sendable
}
