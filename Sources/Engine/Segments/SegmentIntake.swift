public import MartletBytes
public import MartletEnvironment
public import MartletModel
internal import MartletStreams

/// Takes a partition's segments from a peer, byte for byte, and only those that this disk lacks.
///
/// All replicas end their segments at the same offsets, mostly: of those that are there already
/// nothing is sent, and the one that was written to last goes on where it ends. The others come as new
/// editions, beside what the last snapshot speaks of: until the next is durable nothing has changed.
public final class SegmentIntake<Storage: Disk> {
    private let segments: Segments<Storage>
    private let wanted: SegmentManifest
    private let held: SegmentManifest

    /// What is whole here, under the names that it has here.
    private var taken: [SegmentState] = []

    /// The segment that comes next or is coming, and its file once it has one.
    private var state: SegmentState?
    private var position = 0
    private var file: FileID?
    private var nextEdition: UInt32

    /// `wanted` is the peer's manifest, `held` this disk's own, whose files are believed to be sound.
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

    /// Which of the wanted segments is to go on, and from which of its bytes; nil if all are whole.
    public var missing: (segment: Int, position: Int)? {
        state.map { _ in (taken.count, position) }
    }

    /// The next bytes of the segment that is missing.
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

    /// What a snapshot may say of the segments, all of which are whole and durable.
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

    /// Nothing more comes; what was written counts for nothing.
    public func abandon() {
        if let file { segments.disk.close(file) }
        file = nil
    }

    private func finish(_ state: SegmentState, _ file: FileID) throws(StorageError) {
        try segments.mortal { (disk) throws(DiskError) in try disk.sync(file) }
        abandon()
        // The head is under a checksum of its own.
        _ = try segments.check(state)
        let index = try segments.reader.scan(state)
        let isActive = wanted.isLastActive && taken.count + 1 == wanted.segments.count
        if !isActive { try segments.write(index, of: state) }
        taken.append(state)
        try passHeld()
    }

    /// On to the next segment of which something is missing.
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
                // What is compacted there, and not here, does not go on where ours ends.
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
