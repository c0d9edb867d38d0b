public import MartletModel

/// A transaction that was aborted: whoever reads only what is committed drops the producer's
/// batches from the first offset up to the marker.
public struct AbortedTransaction: Sendable, Equatable {
    public let producerID: ProducerID
    public let firstOffset: Offset

    /// That of the marker.
    public let lastOffset: Offset

    /// The last stable offset once it was over: what is aborted later begins there or behind it.
    let lastStableOffset: Offset
}

extension AbortedTransaction {
    /// An entry of a remote segment's index, which is searched without the last stable offset.
    public init(producerID: ProducerID, offsets: ClosedRange<Offset>) {
        self.init(
            producerID: producerID,
            firstOffset: offsets.lowerBound,
            lastOffset: offsets.upperBound,
            lastStableOffset: .zero
        )
    }
}

/// The transactions that were aborted, in the order of their markers.
struct AbortedTransactions: Sendable {
    private(set) var list: [AbortedTransaction] = []

    mutating func append(_ transaction: AbortedTransaction) { list.append(transaction) }

    /// Those with offsets in the range.
    func overlapping(_ range: Range<Offset>) -> [AbortedTransaction] {
        var found: [AbortedTransaction] = []
        for transaction in list[index(endingAtOrBehind: range.lowerBound)...] {
            if transaction.firstOffset < range.upperBound { found.append(transaction) }
            if transaction.lastStableOffset >= range.upperBound { break }
        }
        return found
    }

    /// Forgets those that end before `offset`.
    mutating func forget(before offset: Offset) {
        let gone = index(endingAtOrBehind: offset)
        // What goes is to pay for moving the rest.
        if gone > 0, gone * 2 >= list.count { list.removeFirst(gone) }
    }

    /// Forgets exactly those that end before `offset`.
    mutating func remove(before offset: Offset) {
        let gone = index(endingAtOrBehind: offset)
        if gone > 0 { list.removeFirst(gone) }
    }

    /// How many there are that end at or behind `offset`.
    func count(from offset: Offset) -> Int { list.count - index(endingAtOrBehind: offset) }

    private func index(endingAtOrBehind offset: Offset) -> Int {
        var low = 0
        var high = list.count
        while low < high {
            let middle = (low + high) / 2
            if list[middle].lastOffset < offset { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
