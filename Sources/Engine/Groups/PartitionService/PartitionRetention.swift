internal import MartletModel
internal import MartletStorage
internal import MartletStreams

/// A replica's local knowledge of the age of its records, from which a leader decides what to delete.
struct PartitionRetention {
    var rollPolicy: RollPolicy
    private var arrivals: ArrivalTimes

    /// The last scan of the oldest segment.
    private var scan: SegmentScan?
    private(set) var isScanning = false

    init(_ partition: Partition, rollPolicy: RollPolicy = RollPolicy()) {
        self.rollPolicy = rollPolicy
        arrivals = ArrivalTimes(unknownBefore: partition.highWatermark)
    }

    mutating func note(_ appended: Appended) {
        if appended.maxTimestamp < 0 {
            arrivals.noteUndatedBatch(endingAt: appended.lastOffset.next)
        }
    }

    mutating func checkpoint(at now: Int64, logStart: Offset) {
        arrivals.checkpoint(at: now, logStart: logStart)
        if let end = scan?.extents.last?.end, end <= logStart { scan = nil }
    }

    mutating func beginScan() { isScanning = true }

    /// `scan` is nil if the read failed; the next retention check then asks again.
    mutating func finishScan(_ scan: SegmentScan?) {
        isScanning = false
        self.scan = scan
    }

    func decide(
        _ rules: RetentionRules,
        for partition: Partition,
        _ manifest: SegmentManifest
    ) -> RetentionDecision {
        if let end = partition.remote.endOffset {
            let extents =
                partition.remote.segments.map(\.extent) + [tail(of: partition, from: end, manifest)]
            return rules.decide(for: partition, extents, policy: rollPolicy, arrivals: arrivals)
        }
        let start = partition.logStartOffset
        var extents: [LogExtent] = []
        for segment in manifest.segments where segment.endOffset > start {
            var rest = segment.extent
            rest.isUnscanned = true
            // The manifest does not show undated batches that share a segment with dated ones.
            rest.hasUndatedBatches = max(start, segment.baseOffset) < arrivals.undatedEnd
            if let scan, scan.start <= start, scan.policy == rollPolicy,
                scan.segment.baseOffset == segment.baseOffset,
                scan.segment.edition == segment.edition
            {
                extents += scan.extents.filter { $0.end > start }
                rest.byteCount -= scan.endPosition
            }
            if rest.byteCount > 0 { extents.append(rest) }
        }
        extents += partition.extents(from: manifest.endOffset ?? .zero, policy: rollPolicy)
        return rules.decide(for: partition, extents, policy: rollPolicy, arrivals: arrivals)
    }

    /// The records after the remote segments, which expire only in a check that finds none of those.
    ///
    /// The size is a lower bound, so that `retention.bytes` never deletes too much.
    private func tail(
        of partition: Partition,
        from start: Offset,
        _ manifest: SegmentManifest
    ) -> LogExtent {
        let files = manifest.segments.drop { $0.endOffset <= start }
        var byteCount = files.reduce(0) { $0 + $1.byteCount }
        if let first = files.first, first.baseOffset < start {
            let uploaded = partition.remote.segments(from: first.baseOffset)
            let isCounted = uploaded.first.map { $0.baseOffset <= first.baseOffset } ?? false
            let uploadedBytes = isCounted ? uploaded.reduce(0) { $0 + $1.byteCount } : .max
            byteCount -= min(first.byteCount, uploadedBytes)
        }
        let unflushed = partition.extents(from: max(start, manifest.endOffset ?? .zero))
        byteCount += unflushed.reduce(0) { $0 + $1.byteCount }
        return LogExtent(end: partition.highWatermark, byteCount: byteCount, maxTimestamp: .max)
    }

    func compactionEnd(
        _ rules: CompactionRules,
        for partition: Partition,
        _ manifest: SegmentManifest,
        now: Int64
    ) -> Offset? {
        var extents = manifest.segments.map(\.extent)
        extents += partition.extents(from: manifest.endOffset ?? .zero, policy: rollPolicy)
        let arrivedEnd = arrivals.end(arrivedBefore: now - rules.lagMillisecondsMin)
        for number in extents.indices
        where extents[number].hasUndatedBatches && extents[number].end > arrivedEnd {
            extents[number].maxTimestamp = max(extents[number].maxTimestamp, now)
        }
        // The active segment is never compacted. Segments are counted from the last compaction's end.
        let done = partition.compaction.end
        let rolledEnd = arrivals.end(arrivedBefore: now - rollPolicy.milliseconds)
        var dirty = extents.filter { $0.end > done }
        var start = max(done, partition.logStartOffset)
        for number in dirty.indices {
            if dirty[number].firstTimestamp < 0, start >= rolledEnd {
                dirty[number].firstTimestamp = now
            }
            start = dirty[number].end
        }
        // `max.compaction.lag.ms` is a deadline, even if nothing more is written.
        let overdue = dirty.last { $0.firstTimestamp < now - rules.lagMillisecondsMax }
        let closed = max(rollPolicy.closedEnd(of: dirty, now: now) ?? done, overdue?.end ?? done)
        return rules.end(of: partition, extents.filter { $0.end <= closed }, now: now)
    }
}
