public import MartletModel

/// A transaction with batches in this partition and no marker yet.
public struct OpenTransaction: Sendable, Equatable {
    public let firstOffset: Offset
    public let producerID: ProducerID
}

/// The open transactions, in the order of their first offsets.
struct OpenTransactions: Sendable {
    private(set) var list: [OpenTransaction] = []

    /// The one that holds back the last stable offset.
    var first: OpenTransaction? { list.first }

    /// Adds a transaction, which must start after all others.
    mutating func append(_ transaction: OpenTransaction) { list.append(transaction) }

    mutating func remove(startingAt offset: Offset) {
        guard let index = list.firstIndex(where: { $0.firstOffset == offset }) else { return }
        list.remove(at: index)
    }
}
