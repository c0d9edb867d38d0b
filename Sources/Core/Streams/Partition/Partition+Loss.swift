public import MartletModel

extension Partition {
    /// Returns the transaction markers that stand in for lost records; equal states give equal bytes.
    ///
    /// Consumers skip markers. They need the abort markers of the range, or they would also drop those
    /// producers' later records, and a batch at its last offset, or they would not reach the log's end.
    /// `aborted` is for records that have left the disks, whose transactions the partition has forgotten.
    public func markers(
        replacing offsets: Range<Offset>,
        timestamp: Int64,
        aborted: [AbortedTransaction]? = nil
    ) -> [StoredBatch] {
        precondition(!offsets.isEmpty, "no records are lost")
        var markers = (aborted ?? abortedTransactions(in: offsets))
            .filter { offsets.contains($0.lastOffset) }
            .map {
                (offset: $0.lastOffset, producer: $0.producerID, verdict: TransactionVerdict.abort)
            }
        if markers.last?.offset.next != offsets.upperBound {
            markers.append((offsets.upperBound + -1, ProducerID(.max), .commit))
        }
        return markers.map { offset, producer, verdict in
            let bytes = ControlRecord(verdict: verdict, coordinatorEpoch: 0)
                .batch(producerID: producer, producerEpoch: ProducerEpoch(0), timestamp: timestamp)
            guard let batch = try? RecordBatch(bytes) else {
                preconditionFailure("a transaction marker is not a valid batch")
            }
            return StoredBatch(batch, at: offset, epoch: epoch(at: offset))
        }
    }
}
