internal import MartletKeyspace
internal import MartletModel

extension StoredCollection {
    /// Fewer elements are always removed one by one.
    private static let bulkRemovalMin = 4_096

    /// About what the removal of an element adds to a log entry.
    private static let removalBytes = 32

    /// Removes most of a large list or sorted set by copying the rest; false if that would not write less.
    ///
    /// `otherRow` finds an element's second row, if it has one.
    func removeByCopying(_ ranks: Range<Int>, otherRow: (Row) -> Row? = { _ in nil }) -> Bool {
        let bytesMax = min(ranks.count * Self.removalBytes, RowSet.unitBytesMax / 3)
        let keptCount = count - ranks.count
        guard ranks.count >= Self.bulkRemovalMin, keptCount * Self.removalBytes < bytesMax else {
            return false
        }
        let kept = [0..<ranks.lowerBound, ranks.upperBound..<count].flatMap {
            rows(at: $0, in: .byRank)
        }
        guard kept.reduce(0, { $0 + $1.key.count + $1.valueByteCount }) < bytesMax else {
            return false
        }
        keepOnly(kept + kept.compactMap(otherRow), count: keptCount)
        return true
    }
}
