internal import MartletKeyspace
internal import MartletModel

/// A list with a row for each element, in the order of their labels.
///
/// Labels leave gaps, so an insertion seldom changes another row (Bender et al., "Two simplified
/// algorithms for maintaining order in a list", 2002).
final class StoredList: StoredCollection, ElementList {
    private typealias Label = ListLabels.Label

    /// What one insertion may write again.
    private static let relabeledBytesMax = 1 << 20

    /// A unit that has written this much relabels less, to leave the rest of its limit to its commands.
    private static let largeUnitBytes = RowSet.unitBytesMax / 6
    private static let relabeledBytesInLargeUnitMax = 16 << 10

    /// The labels of the first and last element, if the unit has pushed them.
    private var ends: (first: Label?, last: Label?)

    subscript(index: Int) -> ByteSlice { self[index..<index + 1].first ?? .empty }

    subscript(indices: Range<Int>) -> [ByteSlice] { rows(at: indices, in: .byRank).map(rows.value) }

    func insert(_ value: ByteSlice, at index: Int) {
        let label = freeLabel(at: index)
        if index == 0 { ends.first = label }
        if index == count { ends.last = label }
        set(row: key(of: label), to: value, adding: 1)
    }

    func remove(at index: Int) { remove(index..<index + 1) }

    func remove(_ indices: Range<Int>) {
        ends = (nil, nil)
        guard !removeByCopying(indices) else { return }
        for row in rows(at: indices, in: .byRank) { set(row: row.key, to: nil, adding: -1) }
    }

    /// The indices that have `value`; it reads from the disk only elements with the same length and checksum.
    func indices(of value: ByteSlice, among indices: Range<Int>) -> [Int] {
        let (first, digest) = (rows.rank(of: key(in: .byRank)), ValueDigest(of: value))
        var (candidates, index) = ([(index: Int, row: Row)](), indices.lowerBound)
        rows.visit(first + indices.lowerBound..<first + indices.upperBound) { row in
            if row.mayHold(value, digest: digest) { candidates.append((index, row)) }
            index += 1
        }
        return candidates.filter { $0.row.residentValue != nil || rows.value(of: $0.row) == value }
            .map(\.index)
    }

    private func freeLabel(at index: Int) -> Label {
        let (lower, upper) = (label(at: index - 1), label(at: index))
        let free = ListLabels(count: 1, after: lower, before: upper)
        guard free.digitCount > max(1, lower.count, upper.count),
            spreadLabels(around: index, shorterThan: free.digitCount)
        else { return free[0] }
        return ListLabels(count: 1, after: label(at: index - 1), before: label(at: index))[0]
    }

    /// Relabels the smallest window that is sparse enough; a larger one must be sparser, to last longer.
    ///
    /// Returns false if that would write too much.
    private func spreadLabels(around index: Int, shorterThan digitCount: Int) -> Bool {
        var (radius, window) = (8, index..<index)
        while rows.failure == nil {
            let wider = affordableWindow(around: index, radius: radius)
            guard wider != window else { break }
            window = wider
            let labels = ListLabels(
                count: window.count,
                after: label(at: window.lowerBound - 1),
                before: label(at: window.upperBound),
                gapMin: 4 * UInt128(window.count) * UInt128(window.count)
            )
            if labels.digitCount < digitCount {
                let values = self[window]
                remove(window)
                for (number, value) in values.enumerated() {
                    set(row: key(of: labels[number]), to: value, adding: 1)
                }
                return true
            }
            radius *= 2
        }
        return false
    }

    /// Each side ends before the element that exceeds its half of what may be relabeled.
    private func affordableWindow(around index: Int, radius: Int) -> Range<Int> {
        let isLarge = rows.byteCountOfUnit >= Self.largeUnitBytes
        let bytesMax = isLarge ? Self.relabeledBytesInLargeUnitMax : Self.relabeledBytesMax
        func affordableCount(of side: [Row]) -> Int {
            var left = bytesMax / 2
            return side.prefix {
                left -= 2 * $0.key.count + $0.valueByteCount
                return left >= 0
            }
            .count
        }
        let before = rows(at: max(0, index - radius)..<index, in: .byRank)
        let after = rows(at: index..<min(count, index + radius), in: .byRank)
        return index - affordableCount(of: before.reversed())..<index + affordableCount(of: after)
    }

    /// Empty beyond the ends of the list.
    private func label(at index: Int) -> Label {
        guard (0..<count).contains(index) else { return [] }
        if index == 0, let first = ends.first { return first }
        if index == count - 1, let last = ends.last { return last }
        guard let key = rows(at: index..<index + 1, in: .byRank).first?.key else { return [] }
        return stride(from: sectionBytes, to: key.count, by: UInt128.bitWidth / 8).map {
            key.bigEndian(at: $0)
        }
    }

    private func key(of label: Label) -> ByteSlice {
        key(in: .byRank) { writer in for digit in label { writer.bigEndian(digit) } }
    }
}
