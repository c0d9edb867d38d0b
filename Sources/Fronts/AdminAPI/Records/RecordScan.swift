internal import MartletClientCore
internal import MartletModel
internal import MartletOperations
internal import MartletStreams

/// The result of a check that is too costly to make for every record that is fetched.
enum ScanVerdict {
    case keep, skip

    /// The page ends, and the next one starts with this record.
    case postpone
}

/// Reads one page of records from several partitions, forwards or backwards, merged by timestamp.
///
/// A partition's position moves only past records that the page covers, so consecutive pages neither
/// repeat nor skip any, however early a page ends. Kafka reads only forwards, so a backward scan reads
/// windows of growing size that end at the position. The type does no I/O: the caller alternates
/// between ``nextFetch(isLate:confirm:)`` and ``receive(_:for:)``.
struct RecordScan<Item> {
    private struct Entry {
        let offset: Int64
        let timestamp: Int64

        /// Nil if the filter rejected the record.
        let item: (value: Item, bytes: Int)?
    }

    private struct Partition {
        /// The offsets that the scan has yet to cover.
        var remaining: Range<Int64>

        /// Records that are ready for the page, the next one last.
        var ready: [Entry] = []

        /// What is known of the offsets being read, how far it is known, and how many they are.
        var window: [Entry] = []
        var readOffset: Int64?
        var windowStart: Int64 = 0
        var windowSize: Int64

        /// The part of `remaining` that is left once `ready` is empty.
        var afterReady: Range<Int64> = 0..<0

        var needsRecords: Bool { ready.isEmpty && !remaining.isEmpty }
    }

    private(set) var items: [Item] = []

    /// The records that the page covers, including those that the filter rejected.
    private(set) var scannedCount = 0

    /// The partitions that did not answer, which the page leaves where they were.
    private(set) var unavailable: [Int32: Range<Int64>] = [:]

    private var partitions: [Int32: Partition]
    private let isBackward: Bool
    private let limit: Int
    private let select: (Record, Int32) -> (value: Item, bytes: Int)?
    private var itemBytes = 0
    private var fetchedBytes = 0
    private var hasMoved = false
    private var isPostponed = false

    /// `select` returns a record's item with its approximate size, or nil to leave it out.
    init(
        _ ranges: [Int32: Range<Int64>],
        isBackward: Bool,
        limit: Int,
        select: @escaping (Record, Int32) -> (value: Item, bytes: Int)?
    ) {
        let size = Int64(limit / max(1, ranges.count) + 1)
        partitions = ranges.mapValues { Partition(remaining: $0, windowSize: size) }
        self.isBackward = isBackward
        self.limit = limit
        self.select = select
    }

    /// The offsets of each partition that later pages have to cover.
    var remaining: [Int32: Range<Int64>] {
        partitions.mapValues(\.remaining).merging(unavailable) { own, _ in own }
    }

    /// Whether a later page can find more in the partitions that are available.
    var hasMore: Bool { partitions.values.contains { !$0.remaining.isEmpty } }

    /// Adds ready records to the page, and returns the offsets to fetch; none if the page is complete.
    ///
    /// A page that `isLate` or has read too much ends early, but not before it has made progress.
    /// `confirm` gets each selected item in the page's order, and must not postpone the first.
    mutating func nextFetch(
        isLate: Bool = false,
        confirm: (Item) -> ScanVerdict = { _ in .keep }
    ) -> [Int32: Int64] {
        let isSpent = isLate || fetchedBytes >= Limits.scanBytesMax
        while !isFull {
            // Exact order needs the next record of every partition.
            let isWaiting = partitions.values.contains(where: \.needsRecords)
            guard !isWaiting || isSpent && !hasMoved, takeNext(confirm) else { break }
        }
        guard !isFull, !(isSpent && hasMoved) else { return [:] }
        var offsets: [Int32: Int64] = [:]
        for (index, var partition) in partitions where partition.needsRecords {
            if partition.readOffset == nil {
                let range = partition.remaining
                partition.windowStart =
                    isBackward
                    ? max(range.lowerBound, range.upperBound - partition.windowSize)
                    : range.lowerBound
                partition.readOffset = partition.windowStart
                partitions[index] = partition
            }
            offsets[index] = partition.readOffset
        }
        return offsets
    }

    /// Takes the response to a fetch; a partition that is missing from it is unavailable.
    mutating func receive(_ fetched: [Int32: FetchedPartition], for offsets: [Int32: Int64]) {
        // A response without room for a partition has room for another, or nothing can be read now.
        let isStuck = !fetched.contains { $0.value.nextOffset > offsets[$0.key] ?? .max }
        for index in offsets.keys {
            guard var partition = partitions.removeValue(forKey: index) else { continue }
            guard let answer = fetched[index], !isStuck else {
                unavailable[index] = partition.remaining
                continue
            }
            add(answer, to: &partition, index)
            partitions[index] = partition
        }
    }

    private var isFull: Bool {
        items.count >= limit || itemBytes >= Limits.pageBytesMax
            || scannedCount >= Limits.scanRecordsMax || isPostponed
    }

    private mutating func add(
        _ answer: FetchedPartition,
        to partition: inout Partition,
        _ index: Int32
    ) {
        let range = partition.remaining
        for record in answer.records {
            fetchedBytes +=
                (record.key?.count ?? 0) + (record.value?.count ?? 0) + Self.recordOverhead
            guard range.contains(record.offset.number) else { continue }
            partition.window.append(
                Entry(
                    offset: record.offset.number,
                    timestamp: record.timestamp,
                    item: select(record, index)
                )
            )
        }
        let end = min(answer.nextOffset, range.upperBound)
        partition.readOffset = end
        if isBackward {
            // A window that grew over a sparse part of the log may reach into a dense one.
            if case let excess = partition.window.count - Self.windowRecordsMax, excess > 0 {
                partition.window.removeFirst(excess)
                partition.windowStart = partition.window[0].offset
            }
            guard end == range.upperBound else { return }
            partition.afterReady = range.lowerBound..<partition.windowStart
            if partition.window.count < Self.windowRecordsMax / 2 {
                partition.windowSize = min(partition.windowSize * 2, APILimits.integerMax)
            }
        } else {
            guard end > range.lowerBound else { return }
            partition.afterReady = end..<range.upperBound
        }
        partition.ready = isBackward ? partition.window : partition.window.reversed()
        (partition.window, partition.readOffset) = ([], nil)
        if partition.ready.isEmpty {
            (partition.remaining, hasMoved) = (partition.afterReady, true)
        }
    }

    /// Moves the next ready record to the page, and returns whether it did.
    private mutating func takeNext(_ confirm: (Item) -> ScanVerdict) -> Bool {
        var best: (timestamp: Int64, index: Int32)?
        for (index, partition) in partitions {
            guard let timestamp = partition.ready.last?.timestamp else { continue }
            if best.map({ isBackward ? (timestamp, index) > $0 : (timestamp, index) < $0 }) ?? true
            {
                best = (timestamp, index)
            }
        }
        guard let index = best?.index else { return false }
        let verdict = partitions[index]?.ready.last?.item.map { confirm($0.value) }
        isPostponed = verdict == .postpone
        guard !isPostponed, var partition = partitions.removeValue(forKey: index) else {
            return false
        }
        let (entry, range) = (partition.ready.removeLast(), partition.remaining)
        partition.remaining =
            partition.ready.isEmpty
            ? partition.afterReady
            : isBackward ? range.lowerBound..<entry.offset : entry.offset + 1..<range.upperBound
        partitions[index] = partition
        scannedCount += 1
        hasMoved = true
        if verdict == .keep, let item = entry.item {
            items.append(item.value)
            itemBytes += item.bytes
        }
        return true
    }

    private static var recordOverhead: Int { 64 }
    private static var windowRecordsMax: Int { 2_000 }
}
