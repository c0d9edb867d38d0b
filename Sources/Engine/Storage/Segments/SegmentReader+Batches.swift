public import MartletEnvironment
public import MartletModel
internal import MartletStreams

/// A byte range of whole batches in a segment file, which can be sent to a consumer unchanged.
public struct SegmentRange: Sendable, Equatable {
    /// The file's path, relative to the data directory.
    public let path: String
    public let position: Int
    public let byteCount: Int

    /// The record offsets covered, starting at the base offset of the first batch.
    public let offsets: Range<Offset>

    var end: Int { position + byteCount }
}

/// A batch boundary: its byte position in the file and the next record offset.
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
    /// Locates batches, starting with the one that contains or follows `offset`.
    ///
    /// The range holds whole batches from one segment that end before `end`. It has at least one
    /// batch, otherwise fits `bytesMax`, and may be shorter than that allows. The result is nil if
    /// no batch qualifies. Only partly included blocks have been verified.
    ///
    /// Unless it `mayExceed` that limit, the result is nil for a larger batch, and may be for its neighbours.
    public func range(
        from offset: Offset,
        bytesMax: Int,
        before end: Offset,
        mayExceed: Bool = true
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
            // A sequential reader resumes at a block boundary, which needs only the index.
            var start = (position: block.position, offset: block.firstOffset)
            if offset <= start.offset, let last = wholeBlocks(behind: start) {
                return SegmentRange(in: path, from: start, to: last)
            }
            // Such a block ends with a batch that cannot fit, and is not worth reading.
            guard mayExceed || block.byteCount - SegmentLimits.blockBytes <= bytesMax else {
                return nil
            }
            let batches = try batches(of: block, in: state)
            guard let first = batches.firstIndex(where: { $0.lastOffset >= offset }) else {
                continue
            }
            guard mayExceed || batches[first].byteCount <= bytesMax else { return nil }
            start.position += batches[..<first].reduce(0) { $0 + $1.byteCount }
            start.offset = batches[first].baseOffset
            let last =
                wholeBlocks(behind: start)
                ?? Self.part(of: batches[first...], start.position, bytesMax, before: end)
            return last.map { SegmentRange(in: path, from: start, to: $0) }
        }
        return nil
    }

    /// Reads and verifies the stamped batches in `range`, without joining the files that hold them.
    ///
    /// With `mayLeave`, large parts are only verified, and stay in their files for sendfile(2).
    public func parts(of range: SegmentRange, mayLeave: Bool) throws(StorageError) -> [FileBytes] {
        let file = try open(range.path)
        defer { disk.close(file) }
        let sizes = mayLeave ? SegmentLimits.bytesLeftMin...FileBytes.leftMax : nil
        if let parts = try splicedParts(of: range, in: file, leaving: sizes) {
            let count = min(
                SegmentLimits.fetchesReadAhead * range.byteCount,
                SegmentLimits.readAheadBytesMax
            )
            disk.prefetch(file, in: range.end..<range.end + count)
            return parts
        }
        guard sizes?.contains(range.byteCount) == true, let shared = disk.share(file) else {
            return [FileBytes(try bytes(in: range, of: file))]
        }
        for block in try blocks(overlapping: range) { try check(block, in: file, at: range.path) }
        return [FileBytes(leaving: range.byteCount, at: range.position, of: shared)]
    }

    /// Nil unless the range refers to the journal.
    private func splicedParts(
        of range: SegmentRange,
        in file: FileID,
        leaving sizes: ClosedRange<Int>?
    ) throws(StorageError) -> [FileBytes]? {
        guard let splicer = disk as? any SplicingDisk else { return nil }
        let blocks = try blocks(overlapping: range)
        guard let start = blocks.first?.position, let end = blocks.last?.end else { return nil }
        var verifier = BlockVerifier(blocks)
        let parts: [FilePart]?
        do throws(DiskError) {
            parts = try splicer.parts(of: file, in: range.position..<range.end, leaving: sizes)
        } catch {
            throw .failed(error)
        }
        guard let parts else { return nil }
        if start < range.position {
            verifier.add(.read(try read(file, at: start, count: range.position - start)))
        }
        for part in parts { verifier.add(part) }
        if range.end < end {
            verifier.add(.read(try read(file, at: range.end, count: end - range.end)))
        }
        if let block = verifier.unverified.first { throw block.damage(in: range.path) }
        return parts.map { part in
            switch part {
            case .read(let bytes): FileBytes(bytes)
            case .left(let region, _): region
            }
        }
    }

    private func blocks(
        overlapping range: SegmentRange
    ) throws(StorageError) -> ArraySlice<SegmentIndex.Block> {
        guard let (_, index) = try segment(holding: range.offsets.lowerBound) else { return [] }
        let later = index.blocks[index.block(of: range.offsets.lowerBound)...]
        return later.drop { $0.end <= range.position }.prefix { $0.position < range.end }
    }

    private func check(
        _ block: SegmentIndex.Block,
        in file: FileID,
        at path: String
    ) throws(StorageError) {
        let checksum: UInt32?
        do throws(DiskError) {
            checksum = try disk.checksum(of: block.position..<block.end, in: file)
        } catch {
            throw .failed(error)
        }
        guard checksum == block.checksum.value else { throw block.damage(in: path) }
    }

    /// Reads and verifies the stamped batches in `range`.
    ///
    /// Block checksums are verified too, because batch checksums omit offsets and leader epochs.
    public func bytes(in range: SegmentRange) throws(StorageError) -> ByteSlice {
        let file = try open(range.path)
        defer { disk.close(file) }
        return try bytes(in: range, of: file)
    }

    private func bytes(in range: SegmentRange, of file: FileID) throws(StorageError) -> ByteSlice {
        let bytes = try read(file, at: range.position, count: range.byteCount)
        var position = range.position
        for batch in StoredBatch.all(in: bytes) {
            guard batch.hasSoundChecksum, range.offsets.contains(batch.lastOffset) else {
                throw .damaged(
                    path: range.path,
                    offset: position,
                    reason: "record batch checksum mismatch"
                )
            }
            position += batch.byteCount
        }
        guard position == range.end else {
            throw .damaged(
                path: range.path,
                offset: position,
                reason: "invalid record batch header"
            )
        }
        // The lookup has verified the blocks that are only partly in the range.
        for block in try blocks(overlapping: range)
        where block.position >= range.position && block.end <= position {
            let part = bytes[block.position - range.position..<block.end - range.position]
            var checksum = CRC32C()
            for batch in StoredBatch.all(in: part) { checksum.add(checkedBatch: batch.received) }
            guard checksum == block.checksum else {
                throw block.damage(in: range.path)
            }
        }
        return bytes
    }

    public func batches(in range: SegmentRange) throws(StorageError) -> [StoredBatch] {
        StoredBatch.all(in: try bytes(in: range))
    }

    /// Returns the end of the blocks from `first` on that fit entirely, or nil if none does.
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

    /// Returns the end of the batches within the limits, or nil if the first one reaches `end`.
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
    /// Returns up to `count` raw bytes of a segment file, for sending to a peer.
    ///
    /// The header and the blocks that start in them are verified, because the peer could only reject
    /// the whole segment. The caller must ensure that `number` is a valid index into the manifest's segments.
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
        // Otherwise the peer would receive nothing and request the same position forever.
        guard bytes.count == wanted else {
            throw .damaged(
                path: path,
                offset: position + bytes.count,
                reason: "the file is truncated"
            )
        }
        if position == 0 { try checkHeader(of: state) }
        let sent = position..<position + wanted
        for block in try index(of: state).blocks where sent.contains(block.position) {
            guard block.end > sent.upperBound else {
                let part = bytes[block.position - position..<block.end - position]
                guard CRC32C.of(part) == block.checksum.value else { throw block.damage(in: path) }
                continue
            }
            try check(block, in: file, at: path)
        }
        return bytes
    }
}
