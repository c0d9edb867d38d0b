public import MartletModel
public import MartletStreams

/// What the source of a copy knows about its transactions, which a replica forgets when it compacts.
public struct TransactionOutcomes: Sendable, Equatable {
    /// The source's last stable offset; transactional batches from here on may yet be aborted.
    public let stableEnd: Offset

    /// The base offsets of the copy's aborted batches.
    public let aborted: [Offset]

    public init(stableEnd: Offset, aborted: [Offset]) {
        self.stableEnd = stableEnd
        self.aborted = aborted
    }

    init(of copy: RecordCopy, in partition: Partition) {
        let aborted = partition.abortedTransactions(in: copy.offsets)
        self.init(of: copy, aborted, stableEnd: partition.lastStableOffset)
    }

    /// `aborted` must include the source's aborted transactions that overlap the copy.
    public init(of copy: RecordCopy, _ aborted: [AbortedTransaction], stableEnd: Offset) {
        let aborts = Dictionary(grouping: aborted) { $0.producerID }
        let batches = copy.batches.filter { batch in
            guard let producer = batch.transactionalProducer else { return false }
            return aborts[producer, default: []].contains {
                $0.firstOffset <= batch.lastOffset && batch.lastOffset < $0.lastOffset
            }
        }
        self.init(stableEnd: stableEnd, aborted: batches.map(\.baseOffset))
    }
}

extension StoredBatch {
    /// Nil for a marker, and for records outside a transaction.
    var transactionalProducer: ProducerID? {
        guard let header, header.attributes.isTransactional, !header.attributes.isControl else {
            return nil
        }
        return header.producerID
    }
}
