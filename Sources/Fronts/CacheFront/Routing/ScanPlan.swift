internal import MartletBytes
internal import MartletCacheStore
internal import MartletController
internal import MartletRESPWire

/// One call of `SCAN`, which visits the partitions in order and may continue on any node.
///
/// The cursor holds the partition, the position in it, and how many partitions to ask at once. That window
/// adapts to their size, so a small cache is listed in one call and a large one wastes little work.
///
///     position · log2(256 / window): 4 bits · partition: 8 bits
struct ScanPlan {
    private static let partitionCount = CacheOwnership.partitionCount

    let partitions: Range<Int>
    private let position: UInt64
    private let options: ScanOptions

    init(_ request: Request) throws(CommandError) {
        let cursor = try ScanOptions.cursor(request[1])
        options = try ScanOptions(request, of: .scan)
        let first = Int(cursor & 0xff)
        let window = max(1, Self.partitionCount >> Int(cursor >> 8 & 0xf))
        partitions = first..<min(first + window, Self.partitionCount)
        position = cursor >> 12
    }

    /// The arguments of `partscan` after the partition.
    func arguments(for partition: Int) -> [ByteSlice] {
        let start = partition == partitions.lowerBound ? position : 0
        let count = min(options.count, max(16, 4 * options.count / partitions.count))
        return [
            ByteSlice(String(start)), ByteSlice(String(count)), options.pattern,
            ByteSlice(options.type),
        ]
    }

    /// Takes the partitions' keys in order, up to the first that has more or until enough were examined.
    func page(from replies: [Reply]) -> (cursor: UInt64, keys: [ByteSlice]) {
        var keys: [ByteSlice] = []
        var (partition, position, examined) = (partitions.lowerBound, Int64(0), Int64(0))
        for case let parts in replies.map(\.elements) where parts.count == 3 {
            position = parts[0].integer ?? 0
            examined += parts[1].integer ?? 0
            keys += parts[2].elements.compactMap(\.bytes)
            guard position == 0 else { break }
            partition += 1
            if examined > options.count { break }
        }
        guard partition < Self.partitionCount else { return (0, keys) }
        let window = min(Self.partitionCount, max(1, 2 * (partition - partitions.lowerBound)))
        let shift = window.leadingZeroBitCount - Self.partitionCount.leadingZeroBitCount
        return (UInt64(clamping: position) << 12 | UInt64(shift << 8 | partition), keys)
    }
}
