public import MartletKeyspace
public import MartletStorage

/// Bounds the values in memory while a saved keyspace is loaded outside a node.
public struct ValueSpool {
    /// Writes a replica's unflushed versions to files.
    public typealias Flush = (KeyspaceReplica) throws -> ValueManifest

    public private(set) var files = ValueManifest()
    private let layout: ValueLayout
    private let bytesMax: Int
    private let flush: Flush?

    /// Without `flush` the values are discarded, and the keyspace is good only for counts and hashes.
    ///
    /// All nodes that load one keyspace must use the same `seed`.
    public init(seed: UInt64, bytesMax: Int = 64 << 20, flush: Flush?) {
        layout = ValueLayout(
            history: HistoryID(seed: seed),
            inlineBytesMax: ValueSettings().inlineBytesMax
        )
        self.bytesMax = bytesMax
        self.flush = flush
    }

    /// Evicts the values once they exceed the limit; a keyspace within it gets no layout.
    public mutating func drain(_ keyspace: inout Keyspace) throws {
        if keyspace.valueLayout == nil, keyspace.byteCount > bytesMax { keyspace.restore(layout) }
        guard keyspace.cachedByteCount > bytesMax else { return }
        var end = ChangePosition.end(of: keyspace.revision)
        if let flush {
            var replica = KeyspaceReplica(keyspace, files: files)
            replica.isLoading = true
            files = try flush(replica)
            end = files.flushedEnd(of: layout.history)
        }
        _ = keyspace.evictOldest(of: layout.history, before: end, byteCount: .max, stepsMax: .max)
    }
}
