internal import MartletCompression
internal import MartletKeyspace
internal import MartletModel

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
    mutating func seal(compresses: Bool = true) -> Sealed? {
        guard let first else { return nil }
        var (codec, bytes) = (CompressionCodec.none, content.slice)
        precondition(bytes.count < ValueFileLimits.frameBytesMax, "a block is too large to be read")
        self = BlockBuilder()
        if compresses, let compressed = CompressionCodec.zstd.compressed(bytes, level: 1),
            compressed.count < bytes.count - bytes.count / 8
        {
            (codec, bytes) = (.zstd, compressed)
        }
        return (first, [ByteSlice([UInt8(codec.rawValue)]), bytes])
    }
}

extension BlockBuilder {
    /// Encodes values as blocks that each store less than two average values.
    ///
    /// Reading every value on its own then reads at most twice their size. The better values compress
    /// together, the more of them share a block.
    static func blocks(of run: ArraySlice<Block.Value>, compresses: Bool = true) -> [Sealed] {
        var builder = BlockBuilder()
        for value in run { builder.add(at: value.position) { $0.lengthPrefixed(value.bytes) } }
        let contentBytes = builder.byteCount
        guard let block = builder.seal(compresses: compresses) else { return [] }
        let storedBytes = block.stored.reduce(0) { $0 + $1.count }
        let parts = min(run.count, storedBytes * run.count / contentBytes)
        guard parts > 1 else { return [block] }
        let step = (run.count + parts - 1) / parts
        return stride(from: run.startIndex, to: run.endIndex, by: step).flatMap { start in
            blocks(
                of: run[start..<min(start + step, run.endIndex)],
                compresses: storedBytes < contentBytes
            )
        }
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
            content = try codec.decompressed(
                stored[1..<stored.count],
                limit: ValueFileLimits.frameBytesMax
            )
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
            guard entries.count < ValueFileLimits.versionsPerFileMax else {
                throw .malformed("too many entries in a block")
            }
            position = try reader.position(after: position.revision)
            entries.append(try decode(position, &reader))
        }
        return entries
    }
}
