internal import MartletModel
internal import MartletStorage
internal import MartletStreams

/// Consecutive batches in the form in which consumers receive them.
struct RemoteBlock: Sendable {
    let bytes: ByteSlice

    /// Slices of `bytes`, with the timestamps of undated batches resolved.
    private(set) var batches: [StoredBatch] = []

    /// The position of each batch, and finally the length of the block.
    private var positions = [0]

    init(_ bytes: ByteSlice) throws(DecodeError) {
        self.bytes = bytes
        var position = 0
        while position < bytes.count {
            let rest = bytes[position..<bytes.count]
            guard let count = RecordBatch.byteCount(atStartOf: rest), count <= rest.count,
                let batch = try? StoredBatch(stamped: rest[0..<count])
            else { throw .malformed("invalid record batch at byte \(position)") }
            batches.append(batch.resolvingMaxTimestamp())
            position += count
            positions.append(position)
        }
    }

    /// Checks, decrypts and parses block `number` of a segment.
    init(
        stored: ByteSlice,
        _ number: Int,
        of segment: RemoteSegment,
        _ index: RemoteIndex
    ) throws(DecodeError) {
        let block = index.blocks[number]
        try self.init(SegmentCipher(segment).open(stored, block: number, checksum: block.checksum))
        guard batches.last?.lastOffset.next == block.endOffset else {
            throw .malformed("the block ends at the wrong offset")
        }
    }

    func recordBatches() throws(DecodeError) -> [RecordBatch] {
        do {
            return try zip(positions, positions.dropFirst()).map { try RecordBatch(bytes[$0..<$1]) }
        } catch {
            throw .malformed("invalid record batch: \(error)")
        }
    }

    /// The bytes of memory that the block takes.
    var memoryBytes: Int { bytes.count + batches.count * (MemoryLayout<StoredBatch>.stride + 8) }

    /// The batches from the one that holds `offset` on: at least one, and as many as fit.
    func slice(from offset: Offset, bytesMax: Int) -> (bytes: ByteSlice, offsets: Range<Offset>)? {
        guard let first = batches.firstIndex(where: { $0.lastOffset >= offset }) else { return nil }
        var end = first + 1
        while end < batches.count, positions[end + 1] - positions[first] <= bytesMax { end += 1 }
        return (
            bytes[positions[first]..<positions[end]],
            min(offset, batches[first].baseOffset)..<batches[end - 1].lastOffset.next
        )
    }
}
