public import MartletEnvironment
public import MartletModel
public import MartletStreams

// Segments hold the part of a partition that is no longer in memory.
//
// Batches are copied in the background to per-partition files, so that memory and journal space can
// be released. They are stored in wire format, so a file range can be sent unchanged.
//
//     segment  MRTLSEGM · format, 0: UInt32 · group: UInt64 · base offset: Int64 · CRC-32C: UInt32
//              · zeros                                                                64 bytes
//              then stamped record batches without anything between them
//     index    see SegmentIndex; written when the segment is sealed
//     refs     see ReferenceTable; the large batches that stay in journal files instead
//
// Only the last segment is written to, and it is sealed by size or age. The manifest in the
// partition's snapshot records each segment's length and checksum. Data beyond the manifest,
// including any torn tail, is discarded at startup and is still in the journal. Data that the
// manifest lists but the disk lacks is reported as damage.
//
// A flush appends, syncs, and saves a snapshot that has the manifest in place of the batches. Once
// that is durable, the caller writes the journal's marker and calls `sweep(behind:)`.
//
// As in the journal, a failed sync is fatal because the contents of the disk are unknown.

/// The segments of one partition replica, owned by a single thread.
public final class Segments<Storage: Disk> {
    let disk: Storage

    /// The same disk, if it supports references.
    let splicer: (any SplicingDisk)?
    let group: GroupID
    let files: SegmentFiles
    let settings: SegmentSettings

    /// The immutable segments in offset order, all of which precede `active`.
    var sealed: [SegmentState] = []
    var active: ActiveSegment?

    /// The segments removed from the manifest whose files await `sweep`.
    var condemned: [SegmentState] = []

    /// The compaction progress that the segments reflect.
    var compaction = Compaction()

    /// The compaction in progress, if any.
    var rewrite: SegmentRewrite?
    private var death: StorageError?

    /// Whether written data is likely to be read; if not, it is evicted from the page cache once
    /// synced.
    public var isWorthCaching = true

    /// The topic's limits, which may seal a segment earlier than `settings` do.
    public var rollPolicy = RollPolicy()

    /// The batches that may be referenced; nil while segments must keep format 1.
    public var origins: BatchOrigins?

    /// Resumes segments that this process has already written or checked, without any I/O.
    public init(
        on disk: Storage,
        in directory: String,
        of group: GroupID,
        settings: SegmentSettings = SegmentSettings(),
        resuming manifest: SegmentManifest
    ) {
        self.disk = disk
        splicer = disk as? any SplicingDisk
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

    /// A reader of the current manifest, which does not see later writes.
    public var reader: SegmentReader<Storage> { SegmentReader(on: disk, files, manifest) }

    /// The manifest of everything written so far, including unsynced batches.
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

    /// The offset after the last written batch, or nil if there are no segments.
    public var endOffset: Offset? { active?.state.endOffset ?? sealed.last?.endOffset }

    /// Appends batches, which are durable only after `sync`.
    ///
    /// They must be in offset order and start at or after `endOffset`. After `StorageError.full`,
    /// some may have been written, and the caller resumes from `endOffset`.
    public func append(_ batches: [StoredBatch]) throws(StorageError) {
        try checkAlive()
        var rest = batches[...]
        while let first = rest.first {
            precondition(first.baseOffset >= endOffset ?? .zero, "a batch is written twice")
            if let active, isFull(active.state, for: first) { try seal() }
            // Nothing is appended to a file that has been damaged since it was closed.
            if let active, active.file == nil, try size(ofIntact: active.state) == nil {
                try seal()
            }
            var segment = try segment(for: first)
            let run = run(of: rest, in: segment.state)
            try write(run, to: &segment)
            active = segment
            rest = rest.dropFirst(run.count)
        }
    }

    /// Makes all written batches durable and returns the manifest for the next snapshot.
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

    /// Syncs and closes the active file of an idle partition; the next append reopens it.
    public func rest() throws(StorageError) {
        guard let segment = active, let file = segment.file else { return }
        _ = try sync()
        disk.close(file)
        active?.file = nil
    }

    /// Syncs the active segment, writes its index file and makes it immutable.
    public func seal() throws(StorageError) {
        guard let segment = active else { return }
        _ = try sync()
        try write(segment.index, of: segment.state)
        if let file = segment.file { disk.close(file) }
        sealed.append(segment.state)
        active = nil
    }

    /// Whether the segment must roll before `batch`.
    ///
    /// No clock is involved, so replicas roll alike and a lagging one can reuse its segments.
    func isFull(_ state: SegmentState, for batch: StoredBatch) -> Bool {
        let byteCount = state.byteCount + batch.byteCount
        // Producers choose the timestamps, so time alone must not use up `segmentsMax`.
        guard sealed.count + (rewrite?.output.finished.count ?? 0) < SegmentLimits.rolledSegmentsMax
        else {
            return byteCount > settings.segmentBytes
        }
        let spanMin =
            byteCount > SegmentLimits.rolledBytesMin ? 0 : SegmentLimits.rolledMillisecondsMin
        let limit = RollPolicy(
            bytes: min(settings.segmentBytes, max(rollPolicy.bytes, SegmentLimits.rolledBytesMin)),
            milliseconds: min(settings.segmentMilliseconds, max(rollPolicy.milliseconds, spanMin))
        )
        return byteCount > limit.bytes
            || limit.isExceeded(from: state.firstTimestamp, to: batch.maxTimestamp)
    }

    /// Returns the batches that fit into the segment with one write, always including the first.
    func run(
        of batches: ArraySlice<StoredBatch>,
        in state: SegmentState
    ) -> ArraySlice<StoredBatch> {
        var state = state
        var isFirst = true
        return batches.prefix(SegmentLimits.batchesPerWrite).prefix { batch in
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
        guard sealed.count < SegmentLimits.segmentsMax else { throw .full(path: files.folder) }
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

    /// Returns an edition above that of every segment and of every file in the folder.
    func nextEdition() throws(StorageError) -> UInt32 {
        let names = try mortal { (disk) throws(DiskError) in try disk.list(files.folder) }
        let editions = names.compactMap { SegmentFiles.edition(of: $0) }
        return ((editions + (sealed + condemned).map(\.edition)).max() ?? 0) + 1
    }

    /// Creates a segment file with its header, replacing any file of that name; the caller closes
    /// it.
    func makeFile(of state: SegmentState) throws(StorageError) -> FileID {
        let path = files.path(of: state)
        try remove([path, files.referencesPath(of: state)])
        let file = try mortal { (disk) throws(DiskError) in
            try disk.makeDirectory(files.folder)
            return try disk.open(path, .create)
        }
        let header = SegmentHeader(
            group: group,
            baseOffset: state.baseOffset,
            allowsReferences: origins != nil
        )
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
            if origins != nil, segment.allowsReferences == nil, let file = segment.file {
                let head = try reader.read(file, at: 0, count: SegmentHeader.byteCount)
                if case .header(let header) = SegmentHeader.read(head) {
                    segment.allowsReferences = header.allowsReferences
                }
            }
            let usable = segment.allowsReferences == true ? origins : nil
            try put(batches, into: &segment, origins: usable)
        } catch {
            // Discard a new segment that is still empty. The next attempt replaces its file.
            if active == nil, let file = segment.file { disk.close(file) }
            throw error
        }
    }

    func put(
        _ batches: ArraySlice<StoredBatch>,
        into segment: inout ActiveSegment,
        origins: BatchOrigins? = nil
    ) throws(StorageError) {
        guard let file = segment.file else { return }
        precondition(!batches.isEmpty, "a write must have at least one batch")
        let stamps = Self.stamps(of: batches)
        var slices: [ByteSlice] = []
        slices.reserveCapacity(2 * batches.count)
        var sliceOrigins: [Int: JournalEntryID] = [:]
        for (batch, stamp) in zip(batches, stamps) {
            slices.append(stamp)
            if let entry = origins?[batch.baseOffset] { sliceOrigins[slices.count] = entry }
            slices.append(batch.unstamped)
        }
        let position = segment.state.byteCount
        segment.unsyncedBytes += try mortal { (disk) throws(DiskError) in
            if let splicer, !sliceOrigins.isEmpty {
                return try splicer.write(file, at: position, slices, origins: sliceOrigins)
            }
            try disk.write(file, at: position, slices)
            return slices.reduce(0) { $0 + $1.count }
        }
        for (batch, stamp) in zip(batches, stamps) { segment.add(batch, stamp) }
        segment.state.checksum = segment.index.checksum
        segment.isSynced = false
    }

    /// Returns each batch's 16-byte stamp, as slices of one buffer.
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

    /// Writes a segment's index file atomically and durably.
    func write(_ index: SegmentIndex, of state: SegmentState) throws(StorageError) {
        precondition(index.matches(state), "an index must match its segment")
        let target = files.indexPath(of: state)
        let source = target + SegmentFiles.temporarySuffix
        try mortal { (disk) throws(DiskError) in
            // A segment that awaits repair may have been lost together with its folder.
            try disk.makeDirectory(files.folder)
            do throws(DiskError) {
                try disk.delete(source)
            } catch .notFound {
                // No earlier attempt left a file.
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

    /// Runs a disk operation; any error except a full disk makes later writes fail too.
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

    /// The open file, or nil while the partition is idle.
    var file: FileID?

    var isSynced: Bool

    /// The bytes copied to the file since its last sync.
    var unsyncedBytes = 0

    /// What the file's header says; nil until it is read.
    var allowsReferences: Bool?

    /// Whether the file's directory entry is durable.
    var isNameSynced: Bool

    init(new state: SegmentState, file: FileID) {
        self.state = state
        self.file = file
        isSynced = false
        isNameSynced = false
    }

    /// Resumes a durable segment without opening its file.
    init(resting state: SegmentState, _ index: SegmentIndex) {
        self.state = state
        self.index = index
        isSynced = true
        isNameSynced = true
    }

    /// Records a written batch; the caller must update `state.checksum` afterwards.
    mutating func add(_ batch: StoredBatch, _ stamp: ByteSlice) {
        precondition(batch.baseOffset >= state.endOffset, "batches must not overlap")
        index.add(batch, stamp, at: state.byteCount, isChecked: true)
        state.byteCount += batch.byteCount
        state.endOffset = batch.lastOffset.next
        state.maxTimestamp = max(state.maxTimestamp, batch.maxTimestamp)
    }
}
