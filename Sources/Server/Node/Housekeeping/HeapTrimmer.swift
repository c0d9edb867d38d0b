/// Keeps the process from growing by memory that records have left.
///
/// Small things that live long leave the allocator's free memory in pieces. Where large batches follow small
/// ones, none fits into those, and the process would keep the pages of both. To give pages back and to get
/// them again is dear, so that is done only beyond what records are expected to take.
struct HeapTrimmer {
    /// The process may take so many times its memory for records: as much again is under way, or just freed.
    private static let recordMemoryMultiple = 2

    /// What is in use, as a large keyspace, may grow by one part in so many before the next try.
    private static let growthShare = 16

    /// By how much the records in memory change between two looks, so that a quiet node takes none.
    static let stepBytes = 1 << 20

    /// Ticks without a look after pages were given back, a second: a load may need them all.
    static let pauseTicks = 20

    /// For how long a trim is remembered: a minute.
    static let memoryTicks = 1_200

    private let allowedBytes: Int

    /// The further bytes allowed while the load takes trimmed pages back, at a page fault each.
    private var reusedBytesMax = 0
    private var isReusingPages = false
    private var ticksSinceTrim = memoryTicks
    private var keptBytes = 0
    private var recordBytesSeen = 0
    private var ticksPaused = 0

    init(recordMemoryBytes: Int) {
        allowedBytes = Self.recordMemoryMultiple * recordMemoryBytes
        reusedBytesMax = recordMemoryBytes / 3
    }

    init(allowedBytes: Int) { self.allowedBytes = allowedBytes }

    /// Calls `trim` if records come and go, and the process has more than it should need.
    mutating func passTick(recordBytes: Int, residentBytes: () -> Int, trim: () -> Void) {
        ticksSinceTrim += 1
        guard ticksPaused == 0 else { return ticksPaused -= 1 }
        guard abs(recordBytes - recordBytesSeen) >= Self.stepBytes else { return }
        recordBytesSeen = recordBytes
        let isRecent = ticksSinceTrim < Self.memoryTicks
        let bound = allowedBytes + (isRecent && isReusingPages ? reusedBytesMax : 0)
        guard residentBytes() > max(bound, keptBytes + keptBytes / Self.growthShare) else {
            return
        }
        isReusingPages = isRecent && keptBytes < allowedBytes
        ticksSinceTrim = 0
        trim()
        keptBytes = residentBytes()
        ticksPaused = Self.pauseTicks
    }
}
