public import MartletKeyspace

/// An immutable file with versions of one history, in position order.
///
/// It has every version within `positions` that was retained when it was written. A `ValueStore`
/// makes one object for each file, and a reference to it pins the file.
public final class ValueFile: Sendable {
    /// Local to a replica, and not part of the file's bytes.
    public let number: UInt64
    public let byteCount: Int

    /// The CRC-32C of the file's directory, which includes those of all blocks.
    public let checksum: UInt32

    let directory: FileDirectory

    init(number: UInt64, byteCount: Int, checksum: UInt32, directory: FileDirectory) {
        self.number = number
        self.byteCount = byteCount
        self.checksum = checksum
        self.directory = directory
    }

    public var history: HistoryID { directory.history }
    public var positions: Range<ChangePosition> { directory.positions }

    /// The size of all versions before compression: keys, values and a constant for each.
    public var versionBytes: Int { directory.versionBytes }

    /// The versions that were written without their values, because no intact copy was found.
    public var missing: PositionSet { directory.missing }

    /// The blocks of values, followed by the blocks of the index.
    public var blockCount: Int { directory.valueBlocks.count + directory.indexBlocks.count }

    /// The positions whose values a block may hold; nil for a block of the index.
    public func positions(inBlock index: Int) -> Range<ChangePosition>? {
        let blocks = directory.valueBlocks
        guard index < blocks.count else { return nil }
        let end = index + 1 < blocks.count ? blocks[index + 1].first : positions.upperBound
        return blocks[index].first..<end
    }

    func block(at index: Int) -> BlockLocation {
        let values = directory.valueBlocks
        return index < values.count ? values[index] : directory.indexBlocks[index - values.count]
    }

    /// The number of blocks that begin before `offset`.
    func blockCount(before offset: Int) -> Int {
        directory.valueBlocks.countOfPrefix { $0.offset < offset }
            + directory.indexBlocks.countOfPrefix { $0.offset < offset }
    }

    /// The block at `index`, and as many of the next ones as fit in `bytesMax` with it.
    func blocks(from index: Int, bytesMax: Int) -> [BlockLocation] {
        var blocks = [block(at: index)]
        for next in (index + 1)..<blockCount {
            let location = block(at: next)
            guard location.end - blocks[0].offset <= bytesMax else { break }
            blocks.append(location)
        }
        return blocks
    }

    /// The only block that can hold the value at a position.
    func valueBlock(for position: ChangePosition) -> BlockLocation? {
        directory.valueBlocks.lastOfPrefix { $0.first <= position }
    }
}

extension ValueFile: Equatable {
    public static func == (left: ValueFile, right: ValueFile) -> Bool {
        left.number == right.number && left.checksum == right.checksum
    }
}

extension Array {
    /// Finds the last match by binary search; all matches must precede all other elements.
    func lastOfPrefix(where matches: (Element) -> Bool) -> Element? {
        prefix(countOfPrefix(where: matches)).last
    }

    fileprivate func countOfPrefix(where matches: (Element) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if matches(self[middle]) { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
