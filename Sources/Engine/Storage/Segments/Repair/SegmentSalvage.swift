public import MartletEnvironment
public import MartletModel
internal import MartletStreams

/// What is wrong with a segment.
public struct SegmentDamage: Sendable, Equatable {
    /// The offsets that cannot be read, in order and without adjacent ranges.
    public internal(set) var ranges: [Range<Offset>] = []

    /// Whether the files are as they were written; a bad header costs no offset.
    public internal(set) var isIntact = true

    /// Whether a file is absent, short or not the segment's own, which putting it back would cure.
    public internal(set) var lacksFile = false
}

/// Reads a segment that may be damaged, and separates its intact batches from the rest (docs/design/streams.md).
///
/// A block's checksum vouches for all of its batches. In a block that fails it, a batch is intact if
/// its own checksum matches and an unbroken run of offsets links it to either end of the block, because
/// that checksum omits the offset.
struct SegmentSalvage<Storage: Disk> {
    /// A consecutive part of the segment.
    enum Piece {
        case intact([StoredBatch])
        case corrupt(Range<Offset>)

        /// Reading failed, so the bytes may be intact.
        case unreadable(Range<Offset>)
    }

    let reader: SegmentReader<Storage>
    let state: SegmentState

    /// Passes the pieces to `body` in order, from the block that holds `offset`, while it returns true.
    func forEach(
        from offset: Offset = .zero,
        _ body: (Piece) throws(StorageError) -> Bool
    ) throws(StorageError) {
        let whole = state.baseOffset..<state.endOffset
        guard let blocks = retrying({ () throws(StorageError) in try self.blocks() }) else {
            _ = try body(.unreadable(whole))
            return
        }
        for (number, block) in blocks.enumerated() {
            let end = number + 1 < blocks.count ? blocks[number + 1].firstOffset : state.endOffset
            guard end > offset else { continue }
            let offsets = block.firstOffset..<end
            let pieces = retrying { () throws(StorageError) in try self.pieces(of: block, offsets) }
            for piece in pieces ?? [.unreadable(offsets)] {
                guard try body(piece) else { return }
            }
        }
    }

    private func retrying<Value>(_ body: () throws(StorageError) -> Value) -> Value? {
        for _ in 0..<SegmentLimits.salvageReadAttempts {
            if let value = try? body() { return value }
        }
        return nil
    }

    /// Without an index, the whole segment counts as one block.
    private func blocks() throws(StorageError) -> [SegmentIndex.Block] {
        do throws(StorageError) {
            return try reader.index(of: state).blocks
        } catch .damaged {
            if let index = try reader.storedIndex(of: state) { return index.blocks }
        }
        let whole = SegmentIndex.Block(
            firstOffset: state.baseOffset,
            position: SegmentHeader.byteCount,
            byteCount: max(0, state.byteCount - SegmentHeader.byteCount),
            maxTimestamp: state.maxTimestamp,
            checksum: CRC32C()
        )
        return [whole]
    }

    private func pieces(
        of block: SegmentIndex.Block,
        _ offsets: Range<Offset>
    ) throws(StorageError) -> [Piece] {
        guard !state.isMissing else { return [.corrupt(offsets)] }
        do throws(StorageError) {
            return [.intact(try reader.batches(of: block, in: state))]
        } catch .damaged {
            // Some of its batches may be intact.
        }
        do throws(StorageError) {
            // Another partition's batches would pass every other test.
            try reader.checkHeader(of: state)
            return try salvage(block, offsets)
        } catch .damaged {
            return [.corrupt(offsets)]
        }
    }

    private func salvage(
        _ block: SegmentIndex.Block,
        _ offsets: Range<Offset>
    ) throws(StorageError) -> [Piece] {
        let file = try reader.open(reader.files.path(of: state))
        defer { reader.disk.close(file) }
        let bytes = try reader.read(file, at: block.position, count: block.byteCount)
        let parsed = StoredBatch.all(in: bytes)
        // If no batch is at fault, the damage is in an offset or an epoch that cannot be identified.
        guard Self.byteCount(of: parsed) < block.byteCount || !parsed.areSound(within: offsets)
        else { return [.corrupt(offsets)] }
        var start = offsets.lowerBound
        let head = parsed.prefix { batch in
            guard batch.baseOffset == start, [batch].areSound(within: offsets) else { return false }
            start = batch.lastOffset.next
            return true
        }
        let skipped = Self.byteCount(of: head)
        let rest =
            bytes.count == block.byteCount
            ? bytes[skipped..<bytes.count]
            : try readableEnd(of: block.position + skipped..<block.end, in: file)
        var end = offsets.upperBound
        let tail = Self.batches(endingWith: rest).reversed().prefix { batch in
            guard [batch].areSound(within: start..<end), batch.lastOffset.next == end else {
                return false
            }
            end = batch.baseOffset
            return true
        }
        guard start < end else { return [.corrupt(offsets)] }
        return [.intact(Array(head)), .corrupt(start..<end), .intact(tail.reversed())]
    }

    /// Returns the longest readable end of `range`; a read stops at encrypted bytes that are corrupt.
    private func readableEnd(
        of range: Range<Int>,
        in file: FileID
    ) throws(StorageError) -> ByteSlice {
        var (low, high) = (range.lowerBound, range.upperBound)
        var longest = ByteSlice.empty
        while low < high {
            let middle = (low + high) / 2
            let bytes = try reader.read(file, at: middle, count: range.upperBound - middle)
            if bytes.count == range.upperBound - middle {
                (high, longest) = (middle, bytes)
            } else {
                low = middle + 1
            }
        }
        return longest
    }

    /// Returns the longest run of unverified batches that ends with the last byte.
    private static func batches(endingWith bytes: ByteSlice) -> [StoredBatch] {
        var position = 0
        while position < bytes.count {
            let batches = StoredBatch.all(in: bytes[position..<bytes.count])
            let count = byteCount(of: batches)
            if position + count == bytes.count { return batches }
            // The last batch of the run may have a wrong length, so the search resumes inside it.
            position += count - (batches.last?.byteCount ?? 0) + 1
        }
        return []
    }

    private static func byteCount(of batches: some Sequence<StoredBatch>) -> Int {
        batches.reduce(0) { $0 + $1.byteCount }
    }
}

extension [StoredBatch] {
    /// Whether each batch matches its checksum, and they are in order and lie within `offsets`.
    func areSound(within offsets: Range<Offset>) -> Bool {
        var next = offsets.lowerBound
        for batch in self {
            guard batch.baseOffset >= next, batch.baseOffset < offsets.upperBound,
                Int64(batch.lastOffsetDelta) < offsets.upperBound - batch.baseOffset,
                batch.hasSoundChecksum
            else { return false }
            next = batch.lastOffset.next
        }
        return true
    }
}

extension SegmentReader {
    /// Reads a whole segment and returns what is wrong with it.
    public func inspect(_ state: SegmentState) throws(StorageError) -> SegmentDamage {
        var damage = SegmentDamage()
        try SegmentSalvage(reader: self, state: state).forEach { piece in
            switch piece {
            case .intact: break
            case .corrupt(let range), .unreadable(let range): damage.ranges.appendMerging(range)
            }
            return true
        }
        do throws(StorageError) {
            damage.isIntact = damage.ranges.isEmpty
            if damage.isIntact { _ = try check(state) }
        } catch .damaged {
            damage.isIntact = false
        }
        damage.lacksFile = !damage.isIntact && !state.isMissing && (try? check(state)) == nil
        return damage
    }

    /// Returns the intact batches at the start of `offsets`: at least one, and otherwise `bytesMax`.
    ///
    /// The range must start at or after the partition's local start offset.
    public func copy(of offsets: Range<Offset>, bytesMax: Int) throws(StorageError) -> CopyAnswer {
        let start = offsets.lowerBound
        var end = min(offsets.upperBound, manifest.endOffset ?? .zero)
        guard start < end else { return .absent(until: offsets.upperBound) }
        var (batches, room) = ([StoredBatch](), bytesMax)
        var failure: CopyAnswer?
        for state in manifest.segments where state.endOffset > start {
            guard failure == nil, state.baseOffset < end else { break }
            try SegmentSalvage(reader: self, state: state).forEach(from: start) { piece in
                switch piece {
                case .intact(let found):
                    for batch in found where batch.lastOffset >= start {
                        guard batch.lastOffset < end, batches.isEmpty || batch.byteCount <= room
                        else {
                            end = min(end, batch.baseOffset)
                            return false
                        }
                        batches.append(batch)
                        room -= batch.byteCount
                    }
                    return true
                case .corrupt(let range), .unreadable(let range):
                    guard range.upperBound > start else { return true }
                    end = min(end, range.lowerBound)
                    guard end <= start else { return false }
                    failure = .unknown
                    if case .corrupt = piece {
                        failure = .absent(until: min(range.upperBound, offsets.upperBound))
                    }
                    return false
                }
            }
        }
        guard start < end else { return failure ?? .unknown }
        let compaction = manifest.compaction
        return .copy(RecordCopy(offsets: start..<end, batches: batches, compaction: compaction))
    }
}

extension [Range<Offset>] {
    /// Appends a range, joining it to the last one if they are adjacent.
    public mutating func appendMerging(_ range: Range<Offset>) {
        guard let last, last.upperBound == range.lowerBound else { return append(range) }
        self[count - 1] = last.lowerBound..<range.upperBound
    }
}
