internal import Bytes
public import Environment
public import Model
public import Segments
public import Streams

// Records that are in segments only. A shard never waits for a disk, so whoever needs them asks it for
// a `RecordRead`; the driver runs that beside the shard, and the waiter hears what was found.

/// What is looked for among the records that a partition has on disk.
public enum RecordQuery: Sendable, Equatable {
    /// Whole batches from the one that holds the offset on, all of which end before `end`.
    ///
    /// `mayBeLeft` in their file by a reader, who has checked them, for the system to send.
    case batches(from: Offset, bytesMax: Int, before: Offset, mayBeLeft: Bool = false)

    /// The first batch with a record at or behind the offset whose latest is not earlier.
    case notBefore(timestamp: Int64, from: Offset)

    /// The first batch with a record at or behind the offset that no other is later than.
    case latest(from: Offset)

    /// A retention scan of the segment that holds the offset. The shard keeps the result and does not
    /// notify the waiter.
    case extents(from: Offset, RollPolicy)
}

/// What there is of it.
public enum RecordsFound: Sendable, Equatable {
    /// Stamped batches, one behind the other.
    case batches(FileBytes, offsets: Range<Offset>)
    case batch(StoredBatch)
    case extents(SegmentScan)
    case none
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
}

/// Carries out reads of records; several may stand on one data directory, one a thread.
public final class RecordReader<Storage: Disk> {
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
            return RecordReadOutcome(read: read, found: .failure(error))
        }
    }

    private func find(
        _ query: RecordQuery,
        by reader: SegmentReader<Storage>
    ) throws(StorageError) -> RecordsFound {
        switch query {
        case .batches(let offset, let wantedMax, let end, let mayBeLeft):
            let bytesMax = mayBeLeft ? min(wantedMax, FileBytes.leftMax) : wantedMax
            let range = try reader.range(from: offset, bytesMax: bytesMax, before: end)
            guard let range else { return .none }
            // From where it was asked: what lay there may have been compacted away.
            let start = min(offset, range.offsets.lowerBound)
            let offsets = start..<range.offsets.upperBound
            if mayBeLeft, let left = try reader.left(range) {
                return .batches(left, offsets: offsets)
            }
            return .batches(FileBytes(try reader.bytes(in: range)), offsets: offsets)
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

extension Shard {
    /// Looks for records that a partition has on disk only; the waiter hears `StreamOutcome.records`,
    /// or a refusal.
    public func read(_ query: RecordQuery, of group: GroupID, for waiter: Waiter) {
        #if MARTLET_MUTANTS
        let group = infected(readOf: group)
        #endif
        guard let place = place(of: group), case .partition(let machine) = groups[place].machine
        else { return refuse(waiter, .unknownGroup) }
        machine.wasRead = true
        effects.recordReads.append(
            RecordRead(group: group, query: query, waiter: waiter, segments: machine.segments)
        )
    }

    /// The driver has carried out a read.
    public func completed(_ outcome: RecordReadOutcome) {
        let read = outcome.read
        if case .extents = read.query { return finishScan(read, try? outcome.found.get()) }
        switch outcome.found {
        case .success(let found):
            // What was aborted is known of the segments as they are now, not as they were.
            guard isCurrent(read) else {
                return self.read(read.query, of: read.group, for: read.waiter)
            }
            counters.recordReads += 1
            if case .batches(let read, _) = found {
                counters.recordBytesRead += UInt64(read.bytes.count)
            }
            complete(read.waiter, .streams(.records(found)))
        case .failure(let error): failed(read, error)
        }
    }

    private func isCurrent(_ read: RecordRead) -> Bool {
        guard let place = place(of: read.group),
            case .partition(let machine) = groups[place].machine
        else { return true }
        return machine.segments.compaction == read.segments.compaction
    }

    /// As many reads wait as may, so that this one was not begun.
    public func refused(_ read: RecordRead) {
        if case .extents = read.query { return finishScan(read, nil) }
        refuse(read.waiter, .tooManyRequests)
    }

    private func finishScan(_ read: RecordRead, _ found: RecordsFound?) {
        // A replica that was replaced in the meantime has other files.
        guard let machine = partitionMachine(read.group), machine.retention.isScanning else {
            return
        }
        guard case .extents(let scan)? = found else { return machine.retention.finishScan(nil) }
        machine.retention.finishScan(scan)
    }

    private func failed(_ read: RecordRead, _ error: StorageError) {
        guard let place = place(of: read.group),
            case .partition(let machine) = groups[place].machine
        else { return refuse(read.waiter, .unknownGroup) }
        // What is gone may have been let go of meanwhile: it is looked for where it is now.
        guard machine.segments == read.segments else {
            return self.read(read.query, of: read.group, for: read.waiter)
        }
        // Or by a snapshot of the leader's of which the shard has yet to hear: whoever wants it still asks
        // again. That there is nothing would be no answer to who looks for a time.
        guard groups[place].snapshots.incoming == nil else { return refuse(read.waiter, .timedOut) }
        refuse(read.waiter, .groupDamaged)
        effects.facts.append(.recordsUnreadable(read.group, "\(error)"))
        // A disk that only failed to read may do so again; the scrubber finds out.
        guard case .damaged = error else { return }
        if !repairRecords(of: groups[place], at: place) { counters.recordsLost += 1 }
    }
}
