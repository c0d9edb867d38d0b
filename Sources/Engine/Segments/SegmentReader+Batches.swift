public import MartletBytes
public import MartletEnvironment
public import MartletModel
public import MartletStreams

/// Whole batches in a segment's file, to be sent as they lie there.
public struct SegmentRange: Sendable, Equatable {
    /// Relative to the data directory.
    public let path: String
    public let position: Int
    public let byteCount: Int

    /// From the first batch's first offset; nothing that the range holds is behind its end.
    public let offsets: Range<Offset>
}

/// Between two batches: where in the file, and the offset that comes next.
private typealias Boundary = (position: Int, offset: Offset)

extension SegmentRange {
    fileprivate init(in path: String, from start: Boundary, to end: Boundary) {
        self.init(
            path: path,
            position: start.position,
            byteCount: end.position - start.position,
            offsets: start.offset..<end.offset
        )
    }
}

extension SegmentReader {
    /// Where batches lie from the one that holds `offset` on, or the first one behind it.
    ///
    /// Whole batches that end before `end`: at least one, and no more than fit into `bytesMax`; a
    /// range ends with its segment, and may end early. Nil if no such batch is in the segments. Of what
    /// is in the range only a block that it has in part has been checked.
    public func range(
        from offset: Offset,
        bytesMax: Int,
        before end: Offset
    ) throws(StorageError) -> SegmentRange? {
        guard let (state, index) = try segment(holding: offset) else { return nil }
        let path = files.path(of: state)
        for number in index.blocks.indices[index.block(of: offset)...] {
            let block = index.blocks[number]
            func wholeBlocks(behind start: Boundary) -> Boundary? {
                Self.wholeBlocks(from: number, of: index, state, before: end) {
                    $0 - start.position <= bytesMax
                }
            }
            // Whoever reads on from his last range begins with a block: the index knows enough.
            var start = (position: block.position, offset: block.firstOffset)
            if offset <= start.offset, let last = wholeBlocks(behind: start) {
                return SegmentRange(in: path, from: start, to: last)
            }
            let batches = try batches(of: block, in: state)
            guard let first = batches.firstIndex(where: { $0.lastOffset >= offset }) else {
                continue
            }
            start.position += batches[..<first].reduce(0) { $0 + $1.byteCount }
            start.offset = batches[first].baseOffset
            let last =
                wholeBlocks(behind: start)
                ?? Self.part(of: batches[first...], start.position, bytesMax, before: end)
            return last.map { SegmentRange(in: path, from: start, to: $0) }
        }
        return nil
    }

    /// Such a range, checked and left in its file for the system to send; nil if it cannot be.
    ///
    /// A piece is read at a time, into memory that stays in the processor's cache.
    public func left(_ range: SegmentRange) throws(StorageError) -> FileBytes? {
        guard (Limits.bytesLeftMin...FileBytes.leftMax).contains(range.byteCount) else {
            return nil
        }
        let file = try open(range.path)
        defer { disk.close(file) }
        guard let shared = disk.share(file) else { return nil }
        for block in try uncheckedBlocks(of: range) { try check(block, in: file, at: range.path) }
        return FileBytes(leaving: range.byteCount, at: range.position, of: shared)
    }

    /// Those that it has whole.
    private func uncheckedBlocks(
        of range: SegmentRange
    ) throws(StorageError) -> ArraySlice<SegmentIndex.Block> {
        guard let (_, index) = try segment(holding: range.offsets.lowerBound) else { return [] }
        let end = range.position + range.byteCount
        let first = index.block(of: range.offsets.lowerBound)
        return index.blocks[first...].drop { $0.position < range.position }.prefix { $0.end <= end }
    }

    private func check(
        _ block: SegmentIndex.Block,
        in file: FileID,
        at path: String
    ) throws(StorageError) {
        var checksum = CRC32C()
        var position = block.position
        while position < block.end {
            let count = min(Limits.bytesCheckedAtOnce, block.end - position)
            checksum.add(try read(file, at: position, count: count))
            position += count
        }
        guard checksum == block.checksum else { throw block.damage(in: path) }
    }

    /// The bytes of such a range: stamped batches, each checked.
    ///
    /// Only a block's checksum covers their offsets and epochs.
    public func bytes(in range: SegmentRange) throws(StorageError) -> ByteSlice {
        let file = try open(range.path)
        defer { disk.close(file) }
        let bytes = try read(file, at: range.position, count: range.byteCount)
        var position = range.position
        for batch in Self.batches(in: bytes) {
            guard batch.hasSoundChecksum, range.offsets.contains(batch.lastOffset) else {
                throw .damaged(
                    path: range.path,
                    offset: position,
                    reason: "record batch checksum mismatch"
                )
            }
            position += batch.byteCount
        }
        guard position == range.position + range.byteCount else {
            throw .damaged(
                path: range.path,
                offset: position,
                reason: "invalid record batch header"
            )
        }
        for block in try uncheckedBlocks(of: range) {
            let part = bytes[block.position - range.position..<block.end - range.position]
            guard CRC32C.of(part) == block.checksum.value else {
                throw block.damage(in: range.path)
            }
        }
        return bytes
    }

    public func batches(in range: SegmentRange) throws(StorageError) -> [StoredBatch] {
        Self.batches(in: try bytes(in: range))
    }

    /// Behind the last of the blocks from `first` on that are wanted whole; nil if `first` is not.
    private static func wholeBlocks(
        from first: Int,
        of index: SegmentIndex,
        _ state: SegmentState,
        before end: Offset,
        _ fits: (Int) -> Bool
    ) -> Boundary? {
        var last: Boundary?
        for number in first..<index.blocks.count {
            let isLast = number + 1 == index.blocks.count
            let offset = isLast ? state.endOffset : index.blocks[number + 1].firstOffset
            guard offset <= end, fits(index.blocks[number].end) else { break }
            last = (index.blocks[number].end, offset)
        }
        return last
    }

    /// Behind the last of the batches that are wanted; nil if the first is not.
    private static func part(
        of batches: ArraySlice<StoredBatch>,
        _ start: Int,
        _ bytesMax: Int,
        before end: Offset
    ) -> Boundary? {
        var last: Boundary?
        var position = start
        for batch in batches {
            position += batch.byteCount
            guard batch.lastOffset < end, last == nil || position - start <= bytesMax else { break }
            last = (position, batch.lastOffset.next)
        }
        return last
    }
}

extension SegmentReader {
    /// Up to `count` bytes of a segment's file itself, to be sent to a peer.
    ///
    /// `number` counts from the oldest.
    public func file(
        of number: Int,
        at position: Int,
        count: Int
    ) throws(StorageError) -> ByteSlice {
        let state = manifest.segments[number]
        let path = files.path(of: state)
        let file = try open(path)
        defer { disk.close(file) }
        let wanted = min(count, state.byteCount - position)
        let bytes = try read(file, at: position, count: wanted)
        // Else the peer would be sent nothing, and ask for the same again.
        guard bytes.count == wanted else {
            throw .damaged(
                path: path,
                offset: position + bytes.count,
                reason: "the file is truncated"
            )
        }
        return bytes
    }
}
