internal import MartletModel
internal import Synchronization

/// The blocks that readers have decoded lately; any number of readers may share one, on any threads.
public final class BlockCache: Sendable {
    /// A reader finds only its own blocks, so a new one always sees what is on the disk.
    struct Key: Hashable {
        let reader: Int
        let group: GroupID
        let file: UInt64
        let offset: Int
        let checksum: UInt32
    }

    public let bytesMax: Int
    private let blocks: Mutex<LRUTable<Key, [Block.Value]>>
    private let lastReader = Atomic(0)

    /// It has at least the room that one reader needs.
    public init(bytesMax: Int = 0) {
        let bytesMax = max(bytesMax, ValueFileLimits.readerBytesMax)
        let countMax = bytesMax / ValueFileLimits.readerBytesMax * ValueFileLimits.readerBlocksMax
        self.bytesMax = bytesMax
        blocks = Mutex(LRUTable(countMax: countMax, costMax: bytesMax))
    }

    /// Evicts the oldest blocks beyond `byteCount`, and returns the bytes that remain.
    public func trim(to byteCount: Int) -> Int {
        blocks.withLock {
            while $0.totalCost > byteCount { $0.removeOldest() }
            return $0.totalCost
        }
    }

    func addReader() -> Int { lastReader.add(1, ordering: .relaxed).newValue }

    func values(of key: Key) -> [Block.Value]? { blocks.withLock { $0.use(key) } }

    func insert(_ block: [Block.Value], for key: Key) {
        // A block above the limit is kept alone, as the small values in it would each read it again.
        let cost = min(block.reduce(0) { $0 + $1.bytes.count }, bytesMax)
        blocks.withLock { $0.insert(block, for: key, cost: cost) }
    }
}
