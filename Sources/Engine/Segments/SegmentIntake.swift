public import MartletBytes
public import MartletEnvironment
public import MartletModel
internal import MartletStreams

/// Receives the segments of a partition that this replica lacks from a peer.
///
/// Replicas usually roll at the same offsets, so identical segments are skipped and the active one
/// is extended. Others are written as new editions, which keeps the current snapshot valid until
/// the next one is durable.
public final class SegmentIntake<Storage: Disk> {
    private let segments: Segments<Storage>
    private let wanted: SegmentManifest
    private let held: SegmentManifest

    /// The prefix of `wanted` that is complete on this disk, with local edition numbers.
    private var taken: [SegmentState] = []

    /// The segment being received, or nil when all are complete.
    private var state: SegmentState?
    private var position = 0
    private var file: FileID?
    private var nextEdition: UInt32

    /// Starts a transfer of the peer's manifest `wanted`, trusting the local files listed in
    /// `held`.
    public init(
        on disk: Storage,
        in directory: String,
        of group: GroupID,
        wanted: SegmentManifest,
        held: SegmentManifest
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
        nextEdition = try segments.nextEdition()
        try passHeld()
    }

    /// The segment number in `wanted` and the byte offset to request next; nil when complete.
    public var missing: (segment: Int, position: Int)? {
        state.map { _ in (taken.count, position) }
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
        try segments.mortal { (disk) throws(DiskError) in
            if !taken.isEmpty { try disk.syncDirectory(segments.files.folder) }
        }
        var manifest = SegmentManifest()
        manifest.segments = taken
        manifest.activeIndex = wanted.activeIndex
        manifest.compaction = wanted.compaction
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
        _ = try segments.check(state)
        let index = try segments.reader.scan(state)
        let isActive = wanted.isLastActive && taken.count + 1 == wanted.segments.count
        if !isActive { try segments.write(index, of: state) }
        taken.append(state)
        try passHeld()
    }

    /// Advances to the next segment that is not complete on this disk.
    private func passHeld() throws(StorageError) {
        state = nil
        position = 0
        while taken.count < wanted.segments.count {
            var next = wanted.segments[taken.count]
            let isSealed = !wanted.isLastActive || taken.count + 1 < wanted.segments.count
            if let own = held.segments.first(where: { $0.baseOffset == next.baseOffset }) {
                next.edition = own.edition
                let isOwnSealed = !held.isLastActive || own != held.segments.last
                if own == next {
                    if isSealed, !isOwnSealed, let index = held.activeIndex {
                        try segments.write(index, of: next)
                    }
                    taken.append(next)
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
            next.edition = nextEdition
            nextEdition += 1
            state = next
            return
        }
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
