internal import MartletFormats
public import MartletKeyspace
public import MartletModel

/// Exports a copy of a keyspace as the bytes of its file, holding one chunk of values at a time.
public struct KeyspaceFileWriter: Sendable {
    /// Bytes that are still to come, without the digest.
    public private(set) var remaining: Int

    private let keyspace: Keyspace
    private var preamble: ArraySlice<ByteSlice>
    private var cursor: SnapshotCursor? = SnapshotCursor()
    private var framer = KeyspaceFileFramer()
    private var pending: [ByteSlice] = []
    private var isEnded = false
    private var isDigestTaken = false

    /// Measures the file from the whole index, which reads no value but is too slow for a shard.
    public init(_ keyspace: Keyspace) {
        self.keyspace = keyspace
        preamble = KeyspaceChunks.exportPreamble(of: keyspace)[...]
        var (chunkCount, chunkBytes) = (preamble.count, preamble.reduce(0) { $0 + $1.count })
        var next: SnapshotCursor? = SnapshotCursor()
        while let start = next {
            let page = keyspace.indexRecords(
                from: start,
                limit: ShardLimits.snapshotRecordsPerChunk,
                bytes: ShardLimits.snapshotChunkBytesWanted
            )
            chunkCount += 1
            chunkBytes += page.records.reduce(1) { $0 + KeyspaceCodec.encodedLength(of: $1) }
            next = page.next
        }
        remaining = KeyspaceFileFramer.byteCount(chunkCount: chunkCount, chunkBytes: chunkBytes)
    }

    /// The next `count` bytes, fewer only at the end; then the digest; then nil.
    ///
    /// - Throws: `KeyspaceError.value` if a value cannot be read. No bytes are skipped in that case.
    public mutating func next(_ count: Int) throws(KeyspaceError) -> ByteSlice? {
        guard remaining > 0 else {
            precondition(
                isEnded && pending.isEmpty,
                "a keyspace's file exceeds its measured length"
            )
            defer { isDigestTaken = true }
            return isDigestTaken ? nil : framer.digest
        }
        let wanted = min(count, remaining)
        while pending.reduce(0, { $0 + $1.count }) < wanted { try refill() }
        var block = ByteWriter(capacity: wanted)
        while block.count < wanted {
            let taken = min(wanted - block.count, pending[0].count)
            block.slice(pending[0][0..<taken])
            if taken == pending[0].count {
                pending.removeFirst()
            } else {
                pending[0] = pending[0][taken..<pending[0].count]
            }
        }
        remaining -= wanted
        return block.slice
    }

    private mutating func refill() throws(KeyspaceError) {
        precondition(!isEnded, "a keyspace's file ends before its measured length")
        if let chunk = preamble.popFirst() {
            pending += framer.frame(chunk)
        } else if let start = cursor {
            let page = try keyspace.snapshotRecords(
                from: start,
                limit: ShardLimits.snapshotRecordsPerChunk,
                bytes: ShardLimits.snapshotChunkBytesWanted
            )
            var chunk = ByteWriter()
            chunk.byte(KeyspaceFile.ChunkKind.records.rawValue)
            for record in page.records { KeyspaceCodec.encode(record, into: &chunk) }
            pending += framer.frame(chunk.slice)
            cursor = page.next
        } else {
            pending.append(framer.end())
            isEnded = true
        }
    }
}
