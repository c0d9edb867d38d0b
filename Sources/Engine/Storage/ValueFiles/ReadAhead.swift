internal import MartletModel

/// Lets a reader that goes through a file in order fetch many small blocks with one read.
///
/// It reads ahead half as much as was read in order, which bounds what is read in vain.
struct ReadAhead {
    /// Identifies a file without pinning it.
    private struct Source: Equatable {
        let group: GroupID
        let number: UInt64
        let checksum: UInt32
    }

    /// The blocks of the current file that were fetched last.
    var run: BlockRun?

    private var source: Source?

    /// The offsets of the adjacent blocks that were read last.
    private var streak = 0..<0

    /// Notes a read of `block`, and returns the last of the blocks to fetch with it, if there are any.
    mutating func advance(
        to block: BlockLocation,
        of file: ValueFile,
        _ group: GroupID
    ) -> BlockLocation? {
        let current = Source(group: group, number: file.number, checksum: file.checksum)
        if source != current {
            self = ReadAhead()
            source = current
        }
        let start = streak.upperBound == block.offset ? streak.lowerBound : block.offset
        streak = start..<block.end
        if let run, block.offset >= run.offset, block.end <= run.offset + run.bytes.count {
            return nil
        }
        let end = min(
            block.end + (block.offset - start) / 2,
            block.offset + ValueFileLimits.blockBytes
        )
        guard end > block.end else { return nil }
        let last = file.directory.valueBlocks.lastOfPrefix { $0.end <= end }
        return last?.offset == block.offset ? nil : last
    }
}
