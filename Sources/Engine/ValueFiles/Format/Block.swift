internal import MartletBytes
internal import MartletCompression
internal import MartletKeyspace
internal import MartletModel
internal import MartletRecords

/// Collects the entries of a block, each of which starts with its position.
struct BlockBuilder {
    typealias Sealed = (first: ChangePosition, stored: [ByteSlice])

    private var first: ChangePosition?
    private var previous = Revision.zero
    private var content = ByteWriter()

    var byteCount: Int { content.count }

    mutating func add(at position: ChangePosition, _ encode: (inout ByteWriter) -> Void) {
        content.position(position, after: previous)
        encode(&content)
        (first, previous) = (first ?? position, position.revision)
    }

    /// Ends the block, compressed if that saves an eighth; nil if it is empty.
    mutating func seal() -> Sealed? {
        guard let first else { return nil }
        var (codec, bytes) = (CompressionCodec.none, content.slice)
        precondition(bytes.count < Limits.frameBytesMax, "a block is too large to be read")
        self = BlockBuilder()
        if let compressed = CompressionCodec.zstd.compressed(bytes, level: 1),
            compressed.count < bytes.count - bytes.count / 8
        {
            (codec, bytes) = (.zstd, compressed)
        }
        return (first, [ByteSlice([UInt8(codec.rawValue)]), bytes])
    }
}

/// The decompressed content of a block.
struct Block {
    typealias Value = (position: ChangePosition, bytes: ByteSlice)

    private let content: ByteSlice

    init(stored: ByteSlice) throws(DecodeError) {
        var reader = ByteReader(stored)
        guard let codec = CompressionCodec(rawValue: Int16(try reader.byte())) else {
            throw .malformed("unknown compression")
        }
        do throws(CompressionError) {
            content = try codec.decompressed(stored[1..<stored.count], limit: Limits.frameBytesMax)
        } catch {
            throw .malformed("the block cannot be decompressed")
        }
    }

    func values() throws(DecodeError) -> [Value] {
        try entries { (position, reader) throws(DecodeError) in
            (position, try reader.lengthPrefixed())
        }
    }

    func records() throws(DecodeError) -> [IndexRecord] { try entries(IndexRecord.init(at:from:)) }

    private func entries<Entry>(
        _ decode: (ChangePosition, inout ByteReader) throws(DecodeError) -> Entry
    ) throws(DecodeError) -> [Entry] {
        var (reader, position) = (ByteReader(content), ChangePosition())
        var entries: [Entry] = []
        while !reader.isAtEnd {
            guard entries.count < Limits.versionsPerFileMax else {
                throw .malformed("too many entries in a block")
            }
            position = try reader.position(after: position.revision)
            entries.append(try decode(position, &reader))
        }
        return entries
    }
}
