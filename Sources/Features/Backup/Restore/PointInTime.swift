internal import FoundationEssentials
internal import MartletClientCore
internal import MartletHost
public import MartletModel
internal import MartletStreams

extension BackupCatalog.Tenant {
    /// Keeps the records that had been committed by `time`, and moves the groups back to the new ends.
    ///
    /// `time` is in milliseconds since 1970. It returns a note for each topic that is restored to a slightly
    /// earlier instant, and throws if the backup cannot tell what a topic had at that time.
    public mutating func truncate(
        after time: Int64,
        reading reader: BackupReader
    ) async throws -> [String] {
        var notes: [String] = []
        for (index, topic) in topics.enumerated() {
            let point = try PointInTime(of: topic, near: time)
            let partitions = try await topic.partitions.indices.concurrentMap(
                limit: reader.transfers
            ) {
                try await point.partition($0, reading: reader)
            }
            topics[index].partitions = partitions
            if point.second * 1_000 != time {
                let instant = PointInTime.text(point.second)
                notes.append("topic \(topic.name) has what was committed before \(instant)")
            }
            let limited = { (original: BackupCatalog.Group) in
                var group = original
                for (index, entry) in group.offsets.enumerated()
                where entry.topic == topic.name && partitions.indices.contains(Int(entry.partition))
                {
                    group.offsets[index].offset = min(
                        entry.offset,
                        partitions[Int(entry.partition)].end
                    )
                }
                return group
            }
            (groups, shareGroups) = (groups.map(limited), shareGroups?.map(limited))
        }
        return notes
    }
}

extension BackupCatalog.Topic {
    /// Whether `truncate` has left out records of a transaction that the backup has as committed.
    public var dropsTransactions: Bool {
        partitions.contains { $0.limit?.dropsTransactions == true }
    }
}

extension BackupCatalog.Partition {
    /// The batches of one of its chunks that a restore imports.
    public func restoredBatches(in chunk: ByteSlice) throws(BatchError) -> [RecordBatch] {
        try RecordBatch.all(in: chunk).filter { limit?.includes($0) ?? true }
    }

    /// False if the catalog alone shows that a restore imports a batch at or after the offset.
    public func mayHaveNoRecords(from offset: Int64) -> Bool {
        limit != nil || offset > chunks.last?.lastBatch?.offset ?? -1
    }

    /// The offset after the last batch that a restore imports, and at least `start`.
    public func recordEnd(reading reader: BackupReader) async throws -> Int64 {
        for chunk in chunks.reversed() {
            if let last = try await restoredBatches(in: reader.read(chunk.object)).last {
                return max(start, last.endOffset.number)
            }
        }
        return start
    }
}

extension BackupCatalog.TimeLimit {
    /// A transaction goes by its commit alone, which is the same second in all its partitions.
    fileprivate func includes(_ batch: RecordBatch) -> Bool {
        batch.isCommitted(before: second) ?? (batch.header.baseOffset.number < offset)
    }
}

/// The start of a second at which the timelines of all of a topic's partitions are exact.
private struct PointInTime: Sendable {
    /// How far a restore may end before the time that it was given.
    private static let roundingSecondsMax: Int64 = 60
    private static let eraSeconds: Int64 = 1 << 29

    let second: Int64
    private let topic: BackupCatalog.Topic

    /// Each partition's spans, without those whose records had expired.
    private let timelines: [[AppendTimeline.Span]]

    init(of topic: BackupCatalog.Topic, near time: Int64) throws {
        self.topic = topic
        timelines = try topic.partitions.map { (partition) -> [AppendTimeline.Span] in
            guard partition.timeline != nil || partition.chunks.isEmpty else {
                throw Self.refusal(
                    topic,
                    "the backup is from a version that did not record commit times",
                    fix: "take a new backup, or restore the whole topic"
                )
            }
            var reader = ByteReader(ByteSlice(Array(partition.timeline ?? Data())))
            return try [AppendTimeline.Span](from: &reader).filter {
                $0.end.number > partition.start
            }
        }
        let (spans, wanted) = (timelines.flatMap(\.self), time / 1_000)
        func nearest(_ step: (AppendTimeline.Span) -> Int64) -> Int64 {
            var second = wanted
            while let span = spans.first(where: { $0.first < second && second <= $0.last }) {
                second = step(span)
            }
            return second
        }
        second = nearest { Int64($0.first) }
        guard wanted - second > Self.roundingSecondsMax else { return }
        let later = Self.text(nearest { Int64($0.last) + 1 })
        guard second > 0 else {
            throw Self.refusal(
                topic,
                "its records before \(later) were imported, or written before the upgrade",
                fix: "pass --to \(later) or a later time, or restore the whole topic"
            )
        }
        throw Self.refusal(
            topic,
            "the backup knows only that some records came between \(Self.text(second)) and \(later)",
            fix: "pass one of these to --to, or restore the first backup after that time"
        )
    }

    func partition(
        _ index: Int,
        reading reader: BackupReader
    ) async throws -> BackupCatalog.Partition {
        var result = topic.partitions[index]
        let appended = timelines[index].last { $0.last < second }?.end.number ?? result.start
        // Stamps wrap around, so a time in another era is moved next to the records.
        let first = Int64(timelines[index].first?.last ?? 0)
        let nearby = min(max(second, first - Self.eraSeconds), first + Self.eraSeconds)
        let limit = BackupCatalog.TimeLimit(second: nearby, offset: min(appended, result.end))
        // What is committed later may have replaced the value that a key had at the time.
        var isCompacted = limit.offset < result.compactedEnd ?? 0
        var (end, dropsTransactions) = (limit.offset, false)
        try await reader.forEach(result.chunks) { [compactedEnd = result.compactedEnd] _, bytes in
            for batch in try RecordBatch.all(in: bytes) {
                if batch.isCommitted(before: limit.second) == false { dropsTransactions = true }
                if limit.includes(batch) {
                    end = max(end, batch.endOffset.number)
                } else if batch.header.baseOffset.number < compactedEnd ?? 0 {
                    isCompacted = true
                }
            }
        }
        guard !isCompacted else {
            throw Self.refusal(
                topic,
                "partition \(index) was compacted between that time and the backup",
                fix: "restore the first backup after that time, or the last one before it"
            )
        }
        let count = result.chunks.firstIndex { $0.end >= end }.map { $0 + 1 }
        (result.limit, result.end) = (limit, end)
        result.limit?.dropsTransactions = dropsTransactions
        result.chunks = Array(result.chunks.prefix(count ?? .max))
        if let count { result.chunks[count - 1].end = end }
        return result
    }

    static func text(_ second: Int64) -> String {
        Date(timeIntervalSince1970: Double(second)).formatted(.iso8601)
    }

    private static func refusal(
        _ topic: BackupCatalog.Topic,
        _ cause: String,
        fix: String
    ) -> CLIError {
        CLIError(
            failure: "topic \(topic.name) cannot be restored to that time",
            cause: cause,
            fix: fix
        )
    }
}
