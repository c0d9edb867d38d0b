internal import MartletKeyspace
public import MartletStorage

extension KeyspaceMachine: LogSizingStateMachine {
    /// The tail of a keyspace with files keeps evicted values in memory, and its transfers are incremental.
    private static let tailBytesWithFilesMax = 16 << 20

    public func rewrittenBytes(afterSnapshotOf lastBytes: Int) -> Int {
        values.usesFiles ? lastBytes : keyspace.byteCount
    }

    public func nextSnapshotBytes(afterSnapshotOf lastBytes: Int) -> Int {
        let byteCount = inspect { $0.byteCount }
        return values.usesFiles
            ? lastBytes + min(values.storage.unsavedBytes, byteCount) : byteCount
    }

    public func tailBytes(given share: Int) -> Int {
        let offered = keyspace.valueLayout == nil ? share : min(share, Self.tailBytesWithFilesMax)
        return max(offered, (keyspace.byteCount - keyspace.evictedByteCount) / 16)
    }
}
