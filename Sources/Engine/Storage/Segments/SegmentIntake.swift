public import MartletEnvironment
public import MartletModel
public import MartletStreams

/// Receives the segments of a partition that this replica lacks from a peer.
///
/// Replicas usually roll at the same offsets, so identical segments are skipped and the active one
/// is extended. Others are written as new editions, which keeps the current snapshot valid until
/// the next one is durable. Where the peer lacks records, this replica keeps its own.
public final class SegmentIntake<Storage: Disk> {
    private let segments: Segments<Storage>
    private let wanted: SegmentManifest
    private let held: SegmentManifest
    private let origin: Origin
    private let partitions: (wanted: Partition, held: Partition?)?

    /// How far the local segments can be trusted.
    public enum Origin: Sendable {
        /// They are those of this replica's snapshot and later flushes.
        case snapshot

        /// The same, but an earlier transfer failed, possibly because the active segment is corrupt.
        case suspect

        /// They come from `SegmentReader.discover`.
        case discovery
    }

    /// The segments that are complete on this disk, with local edition numbers.
    private var taken: [SegmentState] = []

    /// The number of segments of `wanted` that `taken` stands for.
    private var passedCount = 0

    /// The segment being received, or nil when all are complete.
    private var state: SegmentState?
    private var position = 0
    private var file: FileID?
    private var nextEdition: UInt32

    /// The peer's progress, unless records that this replica keeps are less compacted.
    private var compaction: Compaction

    /// Starts a transfer of the peer's manifest `wanted`, trusting the local files listed in
    /// `held`.
    ///
    /// `partitions` are the states that go with the manifests. They matter only if `wanted` has missing
    /// segments, for the records that are not flushed and for the outcomes of transactions.
    public init(
        on disk: Storage,
        in directory: String,
        of group: GroupID,
        wanted: SegmentManifest,
        held: SegmentManifest,
        origin: Origin = .snapshot,
        partitions: (wanted: Partition, held: Partition?)? = nil
    ) throws(StorageError) {
        let segments = Segments(
            on: disk,
            in: directory,
            of: group,
            resuming: SegmentManifest()
        )
        self.segments = segments
        self.wanted = wanted
        self.held = held
        self.origin = origin
        self.partitions = partitions
        compaction = wanted.compaction
        nextEdition = try segments.nextEdition()
        try passHeld()
    }

    /// The segment number in `wanted` and the byte offset to request next; nil when complete.
    public var missing: (segment: Int, position: Int)? {
        state.map { _ in (passedCount, position) }
    }

    /// Writes `bytes` at `missing`, and syncs and verifies the segment once it is complete.
    ///
    /// Excess or corrupt data throws `StorageError.damaged`.
    public func append(_ bytes: ByteSlice) throws(StorageError) {
        guard let state, bytes.count <= state.byteCount - position else {
            throw .damaged(
                path: segments.files.folder,
                offset: position,
                reason: "received more bytes than expected"
            )
        }
        let file = try openFile(of: state)
        let position = position
        try segments.mortal { (disk) throws(DiskError) in
            try disk.write(file, at: position, [bytes])
        }
        self.position += bytes.count
        if self.position == state.byteCount { try finish(state, file) }
    }

    /// Syncs the directory and returns the manifest for the next snapshot; `missing` must be nil.
    public func finished() throws(StorageError) -> SegmentManifest {
        precondition(state == nil, "segments are missing")
        precondition(taken.areInOrder, "received segments must not overlap")
        try segments.mortal { (disk) throws(DiskError) in
            if !taken.isEmpty { try disk.syncDirectory(segments.files.folder) }
        }
        var manifest = SegmentManifest()
        manifest.segments = taken
        manifest.activeIndex = wanted.activeIndex
        manifest.compaction = compaction
        return manifest
    }

    /// Closes the open file; received data has no effect until a snapshot lists it.
    public func abandon() {
        if let file { segments.disk.close(file) }
        file = nil
    }

    private func finish(_ state: SegmentState, _ file: FileID) throws(StorageError) {
        try segments.mortal { (disk) throws(DiskError) in try disk.sync(file) }
        abandon()
        // The scan does not cover the header, which has its own checksum.
        _ = try segments.reader.check(state)
        let index = try segments.reader.scan(state)
        if !isWantedActive { try segments.write(index, of: state) }
        pass([state])
        try passHeld()
    }

    /// Whether the next segment of `wanted` is its active one.
    private var isWantedActive: Bool {
        wanted.isLastActive && passedCount + 1 == wanted.segments.count
    }

    private func pass(_ states: [SegmentState]) {
        taken += states
        passedCount += 1
    }

    /// Advances to the next segment that is not complete on this disk.
    private func passHeld() throws(StorageError) {
        state = nil
        position = 0
        while passedCount < wanted.segments.count {
            var next = wanted.segments[passedCount]
            guard !next.isMissing else {
                pass(try fill(next))
                continue
            }
            if let own = held.segment(holding: next.baseOffset), own.baseOffset == next.baseOffset,
                case let isOwnSealed = !held.isLastActive || own != held.segments.last,
                isOwnSealed || origin == .snapshot
            {
                next.edition = own.edition
                if own == next {
                    if !isWantedActive, !isOwnSealed, let index = held.activeIndex {
                        try segments.write(index, of: next)
                    }
                    pass([next])
                    continue
                }
                // A segment that the peer has compacted is not an extension of the local one.
                if !isOwnSealed, own.byteCount < next.byteCount,
                    own.baseOffset >= wanted.compaction.end
                {
                    state = next
                    position = own.byteCount
                    return
                }
            }
            next.edition = takeEdition()
            state = next
            return
        }
    }

    private func takeEdition() -> UInt32 {
        defer { nextEdition += 1 }
        return nextEdition
    }

    /// Keeps this replica's records of a range that the peer lacks; they may be the only copy.
    private func fill(_ missing: SegmentState) throws(StorageError) -> [SegmentState] {
        var copies: [RecordCopy] = []
        var next = max(missing.baseOffset, held.segments.first?.baseOffset ?? .zero)
        while next < missing.endOffset {
            switch try heldCopy(of: next..<missing.endOffset) {
            case .copy(let found):
                // The verdict can differ on either side of these offsets.
                copies += found.split(at: wanted.compaction.tombstonesEnd)
                    .flatMap { $0.split(at: found.outcomes?.stableEnd ?? .zero) }
                    .compactMap(admit)
                next = found.offsets.upperBound
            case .absent(let end): next = end
            case .unknown:
                throw .failed(
                    .failed(path: segments.files.folder, reason: "cannot read offset \(next)")
                )
            }
        }
        var rebuild = SegmentRebuild(
            missing,
            in: segments,
            after: taken.last?.endOffset ?? .zero,
            edition: takeEdition(),
            SegmentRepair(missing, copies: copies, allowsMissing: true)
        )
        return try rebuild.run()
    }

    private func heldCopy(of offsets: Range<Offset>) throws(StorageError) -> CopyAnswer {
        let reader = SegmentReader(on: segments.disk, segments.files, held)
        let bytesMax = SegmentLimits.bytesScannedAtOnce
        let flushed = try reader.copy(of: offsets, bytesMax: bytesMax)
        guard let partition = partitions?.held else { return flushed }
        let answer =
            offsets.lowerBound < held.endOffset ?? .zero
            ? flushed : partition.copy(of: offsets, bytesMax: bytesMax, compaction: held.compaction)
        return answer.withOutcomes(in: partition)
    }

    /// Returns what to keep of a local copy; nil if it could bring back deleted or aborted records.
    private func admit(_ found: RecordCopy) -> RecordCopy? {
        var copy = found
        if origin == .discovery { copy.compaction = nil }
        let unlimited = Compaction(end: Offset(.max), tombstonesEnd: Offset(.max))
        let target = partitions?.wanted.compaction ?? unlimited
        switch copy.verdict(joining: wanted.compaction, target: target) {
        case .usable: break
        case .needsAnotherCompaction(let start): compaction.end = min(compaction.end, start)
        case .notYet, .needsEarlierRecords: return nil
        }
        if let partitions { copy.removeAborts(forgottenBy: partitions.wanted) }
        return copy
    }

    private func openFile(of state: SegmentState) throws(StorageError) -> FileID {
        if let file { return file }
        let path = segments.files.path(of: state)
        let file =
            position == 0
            ? try segments.makeFile(of: state)
            : try segments.mortal { (disk) throws(DiskError) in try disk.open(path, .readWrite) }
        self.file = file
        return file
    }
}
