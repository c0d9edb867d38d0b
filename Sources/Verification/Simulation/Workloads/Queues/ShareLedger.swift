internal import MartletCheckers
internal import MartletModel
internal import MartletStreams

/// Holds what the share group's members see against the observed logs, with one checker per partition.
final class ShareLedger: SimulationComponent {
    let context: SimulationContext
    let monitor: StreamMonitor
    private var checkers: [ShareChecker] = []

    init(_ monitor: StreamMonitor) {
        context = monitor.context
        self.monitor = monitor
    }

    /// The partitions that the group consumes, by index.
    var sources: [ObservedPartition] {
        monitor.partitions.filter { $0.place.topic.text == SimulatedTopic.name }
    }

    subscript(partition: Int32) -> ShareChecker {
        get {
            while checkers.count <= partition {
                let name = "\(SimulatedTopic.name)-\(checkers.count)"
                checkers.append(
                    ShareChecker(
                        name: name,
                        deliveryLimit: options.streams.queue?.deliveryLimit ?? .max
                    )
                )
            }
            return checkers[Int(partition)]
        }
        _modify {
            _ = self[partition]
            yield &checkers[Int(partition)]
        }
    }

    /// Checks a delivery, and returns whether the response has a record at the offset.
    func delivered(
        _ offset: Offset,
        of partition: Int32,
        count: Int16,
        in batches: [ObservedBatch],
        requestTime: UInt64
    ) throws(Violation) -> Bool {
        try self[partition].delivered(offset, count: count, requestTime: requestTime)
        let log = sources[Int(partition)].log
        guard let original = log.batch(holding: offset), case .records = original.content else {
            throw Violation(.shareDurability, "offset \(offset) of \(log.name) is no record")
        }
        if options.streams.queue?.isolation == .readCommitted {
            try log.checkVisible(original, true)
        }
        guard let record = batches.flatMap(\.records).first(where: { $0.offset == offset }) else {
            return false
        }
        guard original.records.contains(record) else {
            throw Violation(
                .readStability,
                "a member gets another record at \(offset) of \(log.name)"
            )
        }
        return true
    }

    /// Checks the dead letters, and then every record that the group regards as finished.
    func checkFinishedRecords() throws(Violation) {
        let sources = sources
        for letter in monitor.partitions.flatMap(\.deadLetters) {
            mark(letter.isRejected ? .shareRejected : .shareDeliveryLimitReached)
            try check(letter, of: sources[letter.partition])
        }
        for source in sources {
            guard let share = source.latest?.partition.share(of: QueueWorkload.group) else {
                continue
            }
            let index = source.place.partition
            for batch in source.log.batches {
                for record in batch.records
                where record.offset < share.endOffset
                    && !share.ranges.contains(where: { $0.offsets.contains(record.offset) })
                {
                    let isSkipped =
                        options.streams.queue?.isolation == .readCommitted
                        && source.log.isAborted(batch)
                    let isExcused = isSkipped || mayBeGone(record, of: batch, in: source)
                    try self[index].checkFinished(record.offset, isExcused: isExcused)
                }
            }
        }
    }

    private func check(_ letter: ObservedDeadLetter, of source: ObservedPartition) throws(Violation)
    {
        try self[source.place.partition].deadLettered(letter.offset, isRejected: letter.isRejected)
        let place = "offset \(letter.offset) of \(source.log.name)"
        guard let batch = source.log.batch(holding: letter.offset),
            case .records(let producer, let first, _) = batch.content,
            let record = batch.records.first(where: { $0.offset == letter.offset })
        else { throw Violation(.shareDurability, "\(place) is a dead letter but no record") }
        let original = (producer, first + UInt64(letter.offset - batch.baseOffset))
        guard letter.label.map({ $0 == original }) ?? mayBeGone(record, of: batch, in: source)
        else {
            throw Violation(.shareDurability, "the dead letter for \(place) lacks its record")
        }
    }

    /// Whether a client has deleted the record, or compaction may have removed it.
    private func mayBeGone(
        _ record: ObservedRecord,
        of batch: ObservedBatch,
        in source: ObservedPartition
    ) -> Bool {
        if record.offset < source.latest?.partition.logStartOffset ?? .zero { return true }
        guard record.offset < source.compactionBounds(at: now).end else { return false }
        return record.isTombstone || source.log.isAborted(batch)
            || source.log.batches.contains { later in
                later.records.contains { $0.key == record.key && $0.offset > record.offset }
            }
    }
}
