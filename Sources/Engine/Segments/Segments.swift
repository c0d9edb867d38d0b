internal import MartletBytes
public import MartletEnvironment
public import MartletModel
public import MartletStreams

// Segments: the part of a partition that is not in memory.
//
// What the journal holds of a partition and what memory holds of it are to be let go some day. So a
// partition's batches are written once more, in large pieces and in the background, to files of its
// own, one behind the other as readers are to see them: a range of such a file can be sent as it is.
//
//     segment  MRTLSEGM · format, 0: UInt32 · group: UInt64 · base offset: Int64 · CRC-32C: UInt32
//              · zeros                                                                64 bytes
//              then stamped record batches without anything between them
//     index    see SegmentIndex; written when the segment is sealed
//
// Only the last segment is written to; when it is large or old enough it is sealed. How long each of
// them is, and their checksums, is the manifest, which goes into the partition's snapshot: what a
// snapshot does not know of does not count, and is in the journal still. So a torn tail needs no
// guess. What a snapshot knows of and is not there is damage, and is told.
//
// The order of a flush: append, sync, the snapshot with the manifest and without these batches, and
// when that is durable, the journal's mark and `sweep(behind:)`.
//
// A failed sync is the end, as in the journal: what is on disk is unknown.
//
//   Segments+Flush       what a partition has more    SegmentReader    offsets and times to batches
//   Segments+Recovery    from a manifest              SegmentIndex     blocks of a segment
//   Segments+Retention   forgetting, verifying        SegmentIntake    segments from a peer
//   Segments+Compaction  written anew, each as another edition, with the last record of each key

/// The segments of one partition's replica; for one thread.
public final class Segments<Storage: Disk> {
    let disk: Storage
    let group: GroupID
    let files: SegmentFiles
    let settings: SegmentSettings

    /// The oldest first.
    var sealed: [SegmentState] = []
    var active: ActiveSegment?

    /// Ones that no snapshot is to know of any more.
    var condemned: [SegmentState] = []

    /// How far they are compacted.
    var compaction = Compaction()

    /// The next compaction, as long as it takes.
    var rewrite: SegmentRewrite?
    private var death: StorageError?

    /// Whether what is written is likely to be read; if not, it leaves the system's cache once durable.
    public var isWorthCaching = true

    /// The topic's limits, which may seal a segment earlier than `settings` do.
    public var rollPolicy = RollPolicy()

    /// Goes on with segments that this process has written or checked itself.
    ///
    /// They lie below `directory`, in a folder of the group's. The disk is not asked for anything.
    public init(
        on disk: Storage,
        in directory: String,
        of group: GroupID,
        settings: SegmentSettings = SegmentSettings(),
        resuming manifest: SegmentManifest
    ) {
        self.disk = disk
        self.group = group
        self.settings = settings
        files = SegmentFiles(in: directory, of: group)
        adopt(manifest)
    }

    func adopt(_ manifest: SegmentManifest) {
        sealed = manifest.segments
        compaction = manifest.compaction
        rewrite = nil
        active = nil
        guard let index = manifest.activeIndex, let last = sealed.popLast() else { return }
        active = ActiveSegment(resting: last, index)
    }

    /// What is written, as readers see it.
    public var reader: SegmentReader<Storage> { SegmentReader(on: disk, files, manifest) }

    /// What is written, durable or not.
    public var manifest: SegmentManifest {
        var manifest = SegmentManifest()
        manifest.segments = sealed
        manifest.compaction = compaction
        if let active {
            manifest.segments.append(active.state)
            manifest.activeIndex = active.index
        }
        return manifest
    }

    /// The first offset behind what is written; nil if nothing is.
    public var endOffset: Offset? { active?.state.endOffset ?? sealed.last?.endOffset }

    /// Writes batches behind the last one; durable only after `sync`.
    ///
    /// They must not begin before the end of what is written. If the disk is full, those before the
    /// error's count, and `endOffset` says where to go on.
    public func append(_ batches: [StoredBatch]) throws(StorageError) {
        try checkAlive()
        var rest = batches[...]
        while let first = rest.first {
            precondition(first.baseOffset >= endOffset ?? .zero, "a batch is written twice")
            if let active, isFull(active.state, for: first) { try seal() }
            var segment = try segment(for: first)
            let run = run(of: rest, in: segment.state)
            try write(run, to: &segment)
            active = segment
            rest = rest.dropFirst(run.count)
        }
    }

    /// Makes all that was written durable; what the next snapshot is to say of it.
    public func sync() throws(StorageError) -> SegmentManifest {
        try checkAlive()
        if let segment = active {
            try mortal { (disk) throws(DiskError) in
                if !segment.isSynced, let file = segment.file { try disk.sync(file) }
                if !segment.isNameSynced { try disk.syncDirectory(files.folder) }
            }
            noteSynced()
        }
        return manifest
    }

    /// Lets go of the open file, for a partition to which nothing is written any more.
    public func rest() throws(StorageError) {
        guard let segment = active, let file = segment.file else { return }
        _ = try sync()
        disk.close(file)
        active?.file = nil
    }

    /// Ends the last segment, so that retention can take it.
    public func seal() throws(StorageError) {
        guard let segment = active else { return }
        _ = try sync()
        try write(segment.index, of: segment.state)
        if let file = segment.file { disk.close(file) }
        sealed.append(segment.state)
        active = nil
    }

    /// By what every replica sees alike, so that whoever lags needs only the segments that it lacks.
    func isFull(_ state: SegmentState, for batch: StoredBatch) -> Bool {
        let byteCount = state.byteCount + batch.byteCount
        // Producers choose the timestamps, so time alone must not use up `segmentsMax`.
        guard sealed.count + (rewrite?.new.count ?? 0) < Limits.rolledSegmentsMax else {
            return byteCount > settings.segmentBytes
        }
        let spanMin = byteCount > Limits.rolledBytesMin ? 0 : Limits.rolledMillisecondsMin
        let limit = RollPolicy(
            bytes: min(settings.segmentBytes, max(rollPolicy.bytes, Limits.rolledBytesMin)),
            milliseconds: min(settings.segmentMilliseconds, max(rollPolicy.milliseconds, spanMin))
        )
        return byteCount > limit.bytes
            || limit.isExceeded(from: state.firstTimestamp, to: batch.maxTimestamp)
    }

    /// As many as the segment takes, at least one.
    func run(
        of batches: ArraySlice<StoredBatch>,
        in state: SegmentState
    ) -> ArraySlice<StoredBatch> {
        var state = state
        var isFirst = true
        return batches.prefix(Limits.batchesPerWrite).prefix { batch in
            defer {
                state.byteCount += batch.byteCount
                isFirst = false
            }
            return isFirst || !isFull(state, for: batch)
        }
    }

    func begin(
        with batch: StoredBatch,
        edition: UInt32 = 0
    ) throws(StorageError) -> ActiveSegment {
        guard sealed.count < Limits.segmentsMax else { throw .full(path: files.folder) }
        let state = SegmentState(
            baseOffset: batch.baseOffset,
            edition: edition,
            endOffset: batch.baseOffset,
            byteCount: SegmentHeader.byteCount,
            maxTimestamp: .min,
            firstTimestamp: batch.maxTimestamp,
            checksum: 0
        )
        return ActiveSegment(new: state, file: try makeFile(of: state))
    }

    /// One that no file has, not even one that is to be deleted.
    func nextEdition() throws(StorageError) -> UInt32 {
        let names = try mortal { (disk) throws(DiskError) in try disk.list(files.folder) }
        return (names.compactMap { SegmentFiles.edition(of: $0) }.max() ?? 0) + 1
    }

    /// A new file with a head, whatever had its name.
    func makeFile(of state: SegmentState) throws(StorageError) -> FileID {
        let path = files.path(of: state)
        let file = try mortal { (disk) throws(DiskError) in
            try disk.makeDirectory(files.folder)
            do throws(DiskError) {
                try disk.delete(path)
            } catch .notFound {
                // The usual case: nobody tried before.
            }
            return try disk.open(path, .create)
        }
        let header = SegmentHeader(group: group, baseOffset: state.baseOffset)
        do throws(StorageError) {
            try mortal { (disk) throws(DiskError) in
                try disk.write(file, at: 0, [header.encoded])
            }
        } catch {
            disk.close(file)
            throw error
        }
        return file
    }

    /// The last segment with its file open, or a new one.
    private func segment(for batch: StoredBatch) throws(StorageError) -> ActiveSegment {
        guard var segment = active else { return try begin(with: batch) }
        guard segment.file == nil else { return segment }
        let path = files.path(of: segment.state)
        segment.file = try mortal { (disk) throws(DiskError) in try disk.open(path, .reopen) }
        active = segment
        return segment
    }

    private func write(
        _ batches: ArraySlice<StoredBatch>,
        to segment: inout ActiveSegment
    ) throws(StorageError) {
        do throws(StorageError) {
            try put(batches, into: &segment)
        } catch {
            // A new segment without a batch is none; its file is deleted when it is begun again.
            if active == nil, let file = segment.file { disk.close(file) }
            throw error
        }
    }

    func put(
        _ batches: ArraySlice<StoredBatch>,
        into segment: inout ActiveSegment
    ) throws(StorageError) {
        guard let file = segment.file else { return }
        let stamps = Self.stamps(of: batches)
        var slices: [ByteSlice] = []
        slices.reserveCapacity(2 * batches.count)
        for (batch, stamp) in zip(batches, stamps) {
            slices.append(stamp)
            slices.append(batch.unstamped)
        }
        let position = segment.state.byteCount
        try mortal { (disk) throws(DiskError) in try disk.write(file, at: position, slices) }
        for (batch, stamp) in zip(batches, stamps) { segment.add(batch, stamp) }
        segment.state.checksum = segment.index.checksum
        segment.isSynced = false
    }

    /// Sixteen bytes for each of the batches, all in one piece of memory.
    private static func stamps(of batches: ArraySlice<StoredBatch>) -> [ByteSlice] {
        let length = RecordBatchHeader.stampByteCount
        var writer = ByteWriter(capacity: batches.count * length)
        for batch in batches { batch.encodeStamp(into: &writer) }
        let all = writer.slice
        return batches.indices.map { index in
            let start = (index - batches.startIndex) * length
            return all[start..<start + length]
        }
    }

    /// Durable when it returns; without it, the segment is read through.
    func write(_ index: SegmentIndex, of state: SegmentState) throws(StorageError) {
        let target = files.indexPath(of: state)
        let source = target + SegmentFiles.temporarySuffix
        try mortal { (disk) throws(DiskError) in
            do throws(DiskError) {
                try disk.delete(source)
            } catch .notFound {
                // The usual case: nobody tried before.
            }
            let file = try disk.open(source, .create)
            defer { disk.close(file) }
            try disk.write(file, at: 0, [index.encoded])
            try disk.sync(file)
            try disk.rename(source, to: target)
            try disk.syncDirectory(files.folder)
        }
    }

    func checkAlive() throws(StorageError) {
        if let death { throw death }
    }

    /// Whatever fails but for want of space is the end.
    func mortal<Value>(
        _ body: (Storage) throws(DiskError) -> Value
    ) throws(StorageError) -> Value {
        do throws(DiskError) {
            return try body(disk)
        } catch .full(let path) {
            throw .full(path: path)
        } catch {
            death = .failed(error)
            throw .failed(error)
        }
    }
}

/// The segment that is written to.
struct ActiveSegment {
    var state: SegmentState
    var index = SegmentIndex()

    /// Nil while it rests.
    var file: FileID?

    var isSynced: Bool

    /// Whether its name will be there after the power went.
    var isNameSynced: Bool

    init(new state: SegmentState, file: FileID) {
        self.state = state
        self.file = file
        isSynced = false
        isNameSynced = false
    }

    /// One that was found, and is durable.
    init(resting state: SegmentState, _ index: SegmentIndex) {
        self.state = state
        self.index = index
        isSynced = true
        isNameSynced = true
    }

    /// Its checksum is not up to date afterwards.
    mutating func add(_ batch: StoredBatch, _ stamp: ByteSlice) {
        index.add(batch, stamp, at: state.byteCount, isChecked: true)
        state.byteCount += batch.byteCount
        state.endOffset = batch.lastOffset.next
        state.maxTimestamp = max(state.maxTimestamp, batch.maxTimestamp)
    }
}
