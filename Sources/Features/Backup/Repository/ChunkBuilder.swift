public import MartletModel
internal import MartletStreams

/// Cuts a sequence of bytes into chunks, and uploads those that the parent backup lacks.
public struct ChunkBuilder: Sendable {
    private let writer: BackupWriter
    private let chunkBytes: Int

    /// Whether chunks are shared by their content, which costs a digest.
    private let comparesContent: Bool
    private var buffer: [ByteSlice] = []
    private var byteCount = 0

    /// The buffered bytes from before a boundary of the parent, which must not shift its later ones.
    private var carriedCount = 0
    private var lastBatch: BackupCatalog.BatchMark?
    public private(set) var chunks: [BackupCatalog.Chunk] = []

    public init(
        _ writer: BackupWriter,
        comparesContent: Bool,
        chunkBytes: Int = BackupLimits.chunkBytes
    ) {
        self.writer = writer
        // A later backup may have to compare any chunk, and cannot use the checksum of ciphertext.
        self.comparesContent = comparesContent || writer.isEncrypted
        self.chunkBytes = chunkBytes
    }

    /// Appends bytes that are not to be split, and that reach up to position `end`.
    public mutating func append(_ bytes: ByteSlice, upTo end: Int64) async throws {
        // A slice would otherwise keep a whole response alive, most of which may be aborted records.
        buffer.append(bytes.compacted)
        byteCount += bytes.count
        if byteCount - carriedCount >= chunkBytes { try await flush(at: end) }
    }

    mutating func append(_ batch: RecordBatch) async throws {
        lastBatch = batch.mark
        try await append(batch.bytes, upTo: batch.endOffset.number)
        // Retention may have moved the start since an unfinished backup, which shifts every boundary.
        if writer.endsResumedChunk(batch.mark) { try await flush(at: batch.endOffset.number) }
    }

    /// Ends the chunk where one of the parent's ended, unless that leaves a small new chunk.
    ///
    /// This brings the chunks after a change back into line with the parent's.
    mutating func align(at end: Int64) async throws {
        guard
            byteCount >= chunkBytes / 4
                || writer.inheritedObject(withDigest: joined.sha256Text) != nil
        else {
            carriedCount = byteCount
            return
        }
        try await flush(at: end)
    }

    /// Ends the current chunk, if it has any bytes.
    public mutating func flush(at end: Int64) async throws {
        guard byteCount > 0 else { return }
        let bytes = joined
        (buffer, byteCount, carriedCount) = ([], 0, 0)
        let digest = comparesContent ? bytes.sha256Text : nil
        let object =
            if let known = digest.flatMap(writer.inheritedObject) { known } else {
                try await writer.upload(bytes, digest: digest, endingWith: lastBatch)
            }
        chunks.append(
            BackupCatalog.Chunk(object: object, end: end, digest: digest, lastBatch: lastBatch)
        )
    }

    private var joined: ByteSlice { ByteSlices(buffer).joined }
}
