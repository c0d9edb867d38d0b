public import MartletModel

/// Identifies a sequence of versions, in which a position means the same version on every replica.
///
/// An import starts another history, because its positions can repeat those of the keys that it replaces.
public struct HistoryID: Sendable, Hashable {
    /// Chosen at random by the leader that proposes `KeyspaceCommand.useValueFiles`.
    public var seed: UInt64

    /// The number of imports that had begun since that command.
    public var generation: UInt64

    public init(seed: UInt64, generation: UInt64 = 0) {
        self.seed = seed
        self.generation = generation
    }
}

/// What the index keeps of a value that is not in memory.
public struct ValueDigest: Sendable, Hashable {
    public var byteCount: UInt32

    /// The value's CRC-32C.
    public var checksum: UInt32

    public init(byteCount: UInt32, checksum: UInt32) {
        self.byteCount = byteCount
        self.checksum = checksum
    }

    public init(of value: ByteSlice) {
        self.init(byteCount: UInt32(value.count), checksum: CRC32C.of(value))
    }
}

/// Names a value in the same way on every replica, whichever file holds it there.
public struct ValueHandle: Sendable, Hashable {
    public var history: HistoryID
    public var position: ChangePosition
    public var digest: ValueDigest

    public init(history: HistoryID, position: ChangePosition, digest: ValueDigest) {
        self.history = history
        self.position = position
        self.digest = digest
    }
}
