internal import MartletModel
internal import MartletStorage
internal import MartletStreams

/// The records of a partition that have not been uploaded.
struct Backlog: Equatable {
    /// An estimate, because a segment file may be uploaded in part.
    var byteCount = 0

    /// A time by which the oldest of them had been written, in milliseconds since 1970.
    var oldest = Int64.max

    init() {}

    /// `since` is when this leader first saw one of the records.
    init(of partition: Partition, _ manifest: SegmentManifest, since: Int64) {
        let start = partition.uploadStartOffset
        guard start < partition.highWatermark else { return }
        oldest = since
        for file in manifest.segments where file.endOffset > start {
            let all = file.endOffset.number - file.baseOffset.number
            let left = min(all, file.endOffset.number - start.number)
            byteCount += Int(Double(file.byteCount) * Double(left) / Double(all))
            note(left == all ? file.firstTimestamp : file.maxTimestamp)
        }
        for extent in partition.extents(from: max(start, manifest.endOffset ?? .zero)) {
            byteCount += extent.byteCount
            note(extent.firstTimestamp)
        }
    }

    private mutating func note(_ timestamp: Int64) {
        if timestamp >= 0 { oldest = min(oldest, timestamp) }
    }
}

/// When a leader first saw the uploaded records that are still on the disks.
///
/// That bounds their age whatever timestamps their producers chose.
struct UploadTimes {
    private var marks: [(end: Offset, time: Int64)] = []

    mutating func note(_ partition: Partition, at now: Int64) {
        marks.removeFirst(marks.prefix { $0.end <= partition.localStartOffset }.count)
        guard let end = partition.remote.segments.last?.endOffset,
            end > marks.last?.end ?? partition.localStartOffset
        else { return }
        marks.append((end, now))
    }

    /// The end of the records that had been uploaded before `time`.
    func end(before time: Int64) -> Offset { marks.prefix { $0.time < time }.last?.end ?? .zero }
}

/// Decides what the leader of a tiered partition should do next.
struct TieringPlanner {
    let partition: Partition
    let policy: TieringPolicy
    let backlog: Backlog
    let settings: TieringSettings

    /// Milliseconds since 1970.
    let now: Int64

    /// The most segments that one compaction may cover.
    var compactedSegmentsMax = RemoteLog.segmentsMax

    /// The end that this leader's last compaction aimed for; it stops earlier if its key map fills up.
    var compactionTarget = Offset.zero

    var uploadTimes: UploadTimes = UploadTimes()

    /// The size at which a new remote segment ends.
    var segmentBytes: Int {
        min(
            max(policy.roll.bytes, settings.segmentBytes.lowerBound),
            settings.segmentBytes.upperBound
        )
    }

    /// Whether the backlog fills a segment, or is too old or too large to stay only on the disks.
    var needsUpload: Bool {
        guard partition.uploadStartOffset < partition.lastStableOffset,
            partition.remote.segments.count < RemoteLog.segmentsMax
        else { return false }
        let age = min(policy.roll.milliseconds, policy.localMilliseconds ?? .max)
        return backlog.byteCount >= segmentBytes || backlog.oldest <= now - age
            || backlog.byteCount > policy.localBytes ?? .max
    }

    /// The offset to which the local limits move the local start; nil if it stays.
    var localStart: Offset? {
        let uploaded = partition.remote.segments(from: partition.localStartOffset)
        var remaining = uploaded.reduce(backlog.byteCount) { $0 + $1.byteCount }
        let oldest = policy.localMilliseconds.map { now - $0 } ?? .min
        let oldEnd: Offset = uploadTimes.end(before: oldest)
        var start: Offset?
        for segment in uploaded {
            remaining -= segment.byteCount
            if segment.retentionTimestamp < oldest || segment.endOffset <= oldEnd
                || remaining >= policy.localBytes ?? .max
            {
                start = segment.endOffset
            } else if segment.retentionTimestamp <= now {
                // A segment with a future timestamp leaves together with the next one that expires.
                break
            }
        }
        return start
    }

    /// The segments to compact, from the first on; nil if it is not worth it.
    ///
    /// They have no local copy, so a tombstone among them precedes nothing that is stored elsewhere.
    var segmentsToCompact: ArraySlice<RemoteSegment>? {
        guard let rules = policy.compaction else { return nil }
        let old = partition.remote.segments.prefix(compactedSegmentsMax).prefix {
            $0.endOffset <= partition.localStartOffset
                && (rules.lagMillisecondsMin == 0
                    || $0.retentionTimestamp <= now - rules.lagMillisecondsMin)
        }
        let done = partition.remote.compactedEnd
        let dirty = old.drop { $0.endOffset <= done }
        let hasExpired =
            old.first?.baseOffset ?? done < done
            && partition.hasExpiredRemoteTombstones(after: rules.tombstoneMilliseconds)
        let expired = hasExpired ? old.covering(end: done) : nil
        guard let first = dirty.first else { return expired }
        if done < compactionTarget { return old.covering(end: compactionTarget) ?? old }
        let dirtyBytes = dirty.reduce(0) { $0 + $1.byteCount }
        let bytes = old.reduce(0) { $0 + $1.byteCount }
        let isOverdue = first.retentionTimestamp < now - rules.lagMillisecondsMax
        return isOverdue || dirtyBytes * 1_000 >= bytes * rules.dirtyPerMille ? old : expired
    }

    /// The smallest run of neighbours that fits into one segment, if the list has grown long.
    var segmentsToMerge: ArraySlice<RemoteSegment>? {
        let (segments, count) = (partition.remote.segments, TieringLimits.segmentsMergedMax)
        guard segments.count > max(count, settings.unmergedSegmentsMax) else { return nil }
        var sum = 0
        var best: (last: Int, byteCount: Int)?
        for last in segments.indices {
            sum += segments[last].byteCount - (last >= count ? segments[last - count].byteCount : 0)
            if last >= count - 1, sum < best?.byteCount ?? settings.segmentBytes.upperBound {
                best = (last, sum)
            }
        }
        return best.map { segments[($0.last + 1 - count)...$0.last] }
    }
}

extension ArraySlice<RemoteSegment> {
    /// The shortest prefix that ends at or after `end`; nil if there is none.
    ///
    /// A compaction's end can lie inside a segment, or in the gap that compacted records left before one.
    func covering(end: Offset) -> Self? { firstIndex { $0.endOffset >= end }.map { self[...$0] } }
}
