public import MartletModel

/// An aborted transaction, whose batches `read_committed` consumers skip (KIP-98).
public struct AbortedTransaction: Sendable, Equatable {
    public let producerID: ProducerID
    public let firstOffset: Offset

    /// The offset of the abort marker.
    public let lastOffset: Offset

    /// The last stable offset after the abort; transactions aborted later start at or after it.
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

    /// Returns the aborted transactions that overlap `range`, in marker order.
    func overlapping(_ range: Range<Offset>) -> [AbortedTransaction] {
        var found: [AbortedTransaction] = []
        for transaction in list[index(endingAtOrBehind: range.lowerBound)...] {
            if transaction.firstOffset < range.upperBound { found.append(transaction) }
            if transaction.lastStableOffset >= range.upperBound { break }
        }
        return found
    }

    /// Lazily drops transactions that end before `offset`; some may remain.
    mutating func forget(before offset: Offset) {
        let gone = index(endingAtOrBehind: offset)
        // Waiting for half the list amortizes the cost of shifting the rest.
        if gone > 0, gone * 2 >= list.count { list.removeFirst(gone) }
    }

    /// Drops all transactions that end before `offset`.
    mutating func remove(before offset: Offset) {
        let gone = index(endingAtOrBehind: offset)
        if gone > 0 { list.removeFirst(gone) }
    }

    /// Counts the transactions that end at or after `offset`.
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
