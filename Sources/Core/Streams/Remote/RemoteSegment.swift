public import MartletModel

/// A run of a partition's batches in the object store, as the partition's log records it.
///
/// Everything that grows with its size is in its index object, which this entry identifies.
public struct RemoteSegment: Sendable, Equatable {
    /// Names the objects of one upload, and is never used for other content.
    public struct ID: Sendable, Hashable {
        /// The ``RemoteLog/generation`` in which the upload began; only that one can commit it.
        public var generation: UInt64

        /// Random, so that attempts in the same generation do not overwrite each other.
        public var nonce: UInt64

        public init(generation: UInt64, nonce: UInt64) {
            self.generation = generation
            self.nonce = nonce
        }
    }

    /// The length of ``encryptionKey``.
    public static let keyBytes = 32

    public var id: ID

    /// The first offset of the first batch.
    public var baseOffset: Offset

    /// The offset after the last batch.
    public var endOffset = Offset.zero

    /// The size of the batches.
    public var byteCount = 0

    /// The largest record timestamp, in milliseconds since 1970; negative if there is none.
    public var maxTimestamp: Int64 = -1

    /// The time from which retention counts: ``maxTimestamp``, or the upload time if that is later
    /// and a batch is undated.
    public var retentionTimestamp: Int64 = -1

    /// The CRC-32C of the index object, which has the checksums of all blocks.
    public var indexChecksum: UInt32 = 0

    /// The AES-256 key of this segment's objects; nil if they are not encrypted.
    public var encryptionKey: ByteSlice?

    public init(id: ID, baseOffset: Offset, encryptionKey: ByteSlice? = nil) {
        self.id = id
        self.baseOffset = baseOffset
        self.encryptionKey = encryptionKey
    }

    /// The segment as a unit of retention and compaction.
    public var extent: LogExtent {
        LogExtent(end: endOffset, byteCount: byteCount, maxTimestamp: retentionTimestamp)
    }

    public func encode(into writer: inout ByteWriter) {
        writer.integer(id.generation)
        writer.integer(id.nonce)
        writer.integer(baseOffset.number)
        writer.integer(endOffset.number)
        writer.integer(UInt32(byteCount))
        writer.integer(maxTimestamp)
        writer.integer(retentionTimestamp)
        writer.integer(indexChecksum)
        writer.lengthPrefixed(encryptionKey ?? .empty)
    }

    public init(_ reader: inout ByteReader) throws(DecodeError) {
        id = ID(generation: try reader.integer(), nonce: try reader.integer())
        baseOffset = Offset(try reader.integer())
        endOffset = Offset(try reader.integer())
        byteCount = Int(try reader.integer(UInt32.self))
        maxTimestamp = try reader.integer()
        retentionTimestamp = try reader.integer()
        indexChecksum = try reader.integer()
        let keyBytes = Int(try reader.byte())
        guard baseOffset >= .zero, baseOffset < endOffset, [0, Self.keyBytes].contains(keyBytes)
        else { throw .malformed("invalid remote segment ending at offset \(endOffset)") }
        // A copy, because a slice would keep the whole log entry or snapshot chunk in memory.
        encryptionKey = keyBytes == 0 ? nil : ByteSlice(try reader.slice(keyBytes).array)
    }
}
