public import MartletEnvironment
public import MartletModel
public import MartletStorage
public import MartletStreams

// Records that are in segments only. A shard never waits for a disk, so whoever needs them asks it for
// a `RecordRead`; the driver runs that beside the shard, and the waiter hears what was found.

/// The form in which a reader can use batches; each costs one copy less than the one before.
public enum RecordForm: Sendable, Equatable {
    /// One slice.
    case joined

    /// Several slices.
    case slices

    /// Slices, and verified regions of files for sendfile(2).
    case fileRegions
}

/// Whole batches from the one that holds `start` on, all of which end before `end`.
public struct BatchQuery: Sendable, Equatable {
    public let start: Offset
    public let bytesMax: Int
    public let end: Offset
    public let form: RecordForm

    /// Whether a first batch that is larger than `bytesMax` is returned.
    public var mayExceed: Bool

    public init(
        from start: Offset,
        bytesMax: Int,
        before end: Offset,
        form: RecordForm = .joined,
        mayExceed: Bool = true
    ) {
        self.start = start
        self.bytesMax = bytesMax
        self.end = end
        self.form = form
        self.mayExceed = mayExceed
    }
}

/// What is looked for among the records that a partition has on disk.
public enum RecordQuery: Sendable, Equatable {
    case batches(BatchQuery)

    /// The first batch with a record at or behind the offset whose latest is not earlier.
    case notBefore(timestamp: Int64, from: Offset)

    /// The first batch with a record at or behind the offset that no other is later than.
    case latest(from: Offset)

    /// A retention scan of the segment that holds the offset. The shard keeps the result and does not
    /// notify the waiter.
    case extents(from: Offset, RollPolicy)

    /// The first offset that the query concerns.
    public var start: Offset {
        switch self {
        case .batches(let query): query.start
        case .notBefore(_, let offset), .latest(let offset), .extents(let offset, _): offset
        }
    }
}

/// What there is of it.
public enum RecordsFound: Sendable, Equatable {
    /// Stamped batches, one behind the other.
    case batches(ByteSlice, offsets: Range<Offset>)

    /// The same in parts, which only a query with another form than `joined` gets.
    case parts([FileBytes], offsets: Range<Offset>)

    /// Batches from the object store, with the aborted transactions that the partition has forgotten.
    case remoteBatches(ByteSlice, offsets: Range<Offset>, aborted: [AbortedTransaction])
    case batch(StoredBatch)
    case extents(SegmentScan)
    case none

    /// The size of the batches that were read from this node's disk for a `batches` query.
    var fetchedBytes: Int {
        switch self {
        case .batches(let bytes, _): bytes.count
        case .parts(let parts, _): parts.byteCount
        case .remoteBatches, .batch, .extents, .none: 0
        }
    }
}

/// One query, for a thread that may wait for the disk.
public struct RecordRead: Sendable {
    public let group: GroupID
    public let query: RecordQuery
    public let waiter: Waiter

    /// Durable when it was asked.
    let segments: SegmentManifest
}

/// What came of it.
public struct RecordReadOutcome: Sendable {
    let read: RecordRead

    /// An error says that what the segments should have held is not there, or cannot be read.
    let found: Result<RecordsFound, StorageError>

    /// The segment in which reading failed, even if the batches before the damage were found.
    var suspect: SegmentState?
}

/// Carries out reads of records; several may stand on one data directory, one a thread.
public final class LocalRecordReader<Storage: Disk> {
    private let disk: Storage
    private let directory: String
    private let cache: SegmentIndexCache?
    private let modificationTime: (String) -> Int64?

    /// `directory` is that of the groups' snapshots.
    ///
    /// `modificationTime` maps a path on `disk` to milliseconds since 1970, or to nil if that is unknown.
    public init(
        on disk: Storage,
        in directory: String,
        cache: SegmentIndexCache? = nil,
        modificationTime: @escaping (String) -> Int64? = { _ in nil }
    ) {
        self.modificationTime = modificationTime
        self.disk = disk
        self.directory = directory
        self.cache = cache
    }

    public func run(_ read: RecordRead) -> RecordReadOutcome {
        let reader = SegmentReader(
            on: disk,
            in: directory,
            of: read.group,
            manifest: read.segments,
            cache: cache
        )
        do throws(StorageError) {
            return RecordReadOutcome(
                read: read,
                found: .success(try find(read.query, by: reader))
            )
        } catch {
            let found = intactBatches(for: read.query, by: reader).map {
                Result<_, StorageError>.success($0)
            }
            let named = SegmentFiles(in: directory, of: read.group).segment(
                of: error,
                in: read.segments
            )
            return RecordReadOutcome(
                read: read,
                found: found ?? .failure(error),
                suspect: named ?? read.segments.segment(holding: read.query.start)
            )
        }
    }

    /// The batches up to the damage, if a fetch starts before or after it.
    private func intactBatches(
        for query: RecordQuery,
        by reader: SegmentReader<Storage>
    ) -> RecordsFound? {
        guard case .batches(let query) = query, query.start < query.end,
            let answer = try? reader.copy(of: query.start..<query.end, bytesMax: query.bytesMax),
            case .copy(let copy) = answer,
            let first = copy.batches.first, let last = copy.batches.last
        else { return nil }
        guard query.mayExceed || first.byteCount <= query.bytesMax else { return RecordsFound.none }
        var writer = ByteWriter(capacity: copy.byteCount)
        copy.writeBatches(to: &writer)
        let offsets = min(query.start, first.baseOffset)..<last.lastOffset.next
        return .batches(writer.slice, offsets: offsets)
    }

    private func find(
        _ query: RecordQuery,
        by reader: SegmentReader<Storage>
    ) throws(StorageError) -> RecordsFound {
        switch query {
        case .batches(let query):
            let mayLeave = query.form == .fileRegions
            let range = try reader.range(
                from: query.start,
                bytesMax: mayLeave ? min(query.bytesMax, FileBytes.leftMax) : query.bytesMax,
                before: query.end,
                mayExceed: query.mayExceed
            )
            guard let range else { return .none }
            // From where it was asked: what lay there may have been compacted away.
            let start = min(query.start, range.offsets.lowerBound)
            let offsets = start..<range.offsets.upperBound
            if query.form == .joined {
                return .batches(try reader.bytes(in: range), offsets: offsets)
            }
            return .parts(try reader.parts(of: range, mayLeave: mayLeave), offsets: offsets)
        case .notBefore(let timestamp, let offset):
            let batch = try reader.firstBatch(notBefore: timestamp, from: offset)
            return batch.map { .batch($0) } ?? .none
        case .extents(let offset, let policy):
            let scan = try reader.scanExtents(
                from: offset,
                policy: policy,
                modificationTime: modificationTime
            )
            return scan.map { .extents($0) } ?? .none
        case .latest(let offset):
            return try reader.latestBatch(from: offset).map { .batch($0) } ?? .none
        }
    }
}
