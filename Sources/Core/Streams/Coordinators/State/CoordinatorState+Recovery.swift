public import MartletModel

extension CoordinatorState {
    /// The size of each coordinator's range of producer IDs.
    public static let producerIDCount: Int64 = 1 << 40

    /// Skips `count` producer IDs, and moves every transactional ID to a new one (docs/design/membership.md).
    ///
    /// The lost end of the log may have issued any later epoch of the current IDs. Open transactions are
    /// aborted, and decided ones are completed under their old ID.
    public mutating func retireProducers(ofCoordinator position: Int, skipping count: Int64) {
        producersTaken += count
        for (id, stored) in transactions.sorted(by: { $0.key < $1.key }) {
            let unused = ProducerID(Int64(position) * Self.producerIDCount + producersTaken)
            producersTaken += 1
            var record = stored.phase == .ongoing ? stored.abortedByFence : stored
            if stored.phase == .ongoing { record.version += 1 }
            if record.phase.isPreparing {
                record.nextProducer = unused
            } else {
                (record.producer, record.epoch) = (unused, ProducerEpoch(0))
            }
            (record.formerProducer, record.formerEpoch) = (.none, .none)
            transactions[id] = record
        }
    }

    /// Moves each committed offset that lies in its partition's gap, which has no records, to the gap's end.
    public mutating func moveOffsets(across gaps: [TopicPartition: Range<Offset>]) {
        for id in groupIDs {
            for placed in groups[id]?.offsets.sorted ?? [] {
                guard let gap = gaps[placed.place], gap.contains(placed.offset.offset) else {
                    continue
                }
                var moved: CommittedOffset = placed.offset
                // Its epoch ends before the gap, which a consumer would take for a truncation.
                (moved.offset, moved.leaderEpoch) = (gap.upperBound, .none)
                groups[id]?.offsets.set(placed.place, to: moved)
            }
        }
    }
}
