internal import MartletBytes
internal import MartletEnvironment
internal import MartletJournal
internal import MartletModel
internal import MartletSegments

/// A partition's snapshot as it goes to a follower: its file, and behind it what it only names.
///
///     MRTLPRCL · length of the snapshot's file: UInt64 · that file
///     · each segment's file, as long as the snapshot says
///
/// The follower says which byte it wants next, and leaves out what it has. Snapshots that name no
/// segments go as they are.
struct SnapshotBundle {
    let snapshot: SnapshotDescriptor
    let segments: SegmentManifest

    static let headByteCount = 16
    private static let magic: ByteSlice = "MRTLPRCL"

    private var isBare: Bool { segments.isEmpty }

    var totalBytes: Int {
        isBare
            ? snapshot.byteCount
            : Self.position(ofSegment: segments.segments.count, in: segments, snapshot.byteCount)
    }

    /// Where a segment's file begins.
    static func position(
        ofSegment number: Int,
        in manifest: SegmentManifest,
        _ snapshotBytes: Int
    ) -> Int {
        manifest.segments[..<number].reduce(headByteCount + snapshotBytes) { $0 + $1.byteCount }
    }

    /// The length of the snapshot's file, if a bundle begins with these bytes.
    static func snapshotByteCount(in bytes: ByteSlice) -> Int? {
        guard bytes.count >= headByteCount, bytes[0..<8] == magic else { return nil }
        var reader = ByteReader(bytes[8..<headByteCount])
        return (try? reader.integer(UInt64.self)).flatMap { $0 < 1 << 48 ? Int($0) : nil }
    }

    /// Some bytes from `offset` on, all of them of one file.
    func bytes<Storage: Disk>(
        from offset: Int,
        count: Int,
        of store: SnapshotStore<Storage>,
        _ indexes: SegmentIndexCache
    ) throws(StorageError) -> ByteSlice {
        guard !isBare else { return try store.read(snapshot, at: offset, count: count) }
        guard offset >= Self.headByteCount else {
            var writer = ByteWriter()
            writer.slice(Self.magic)
            writer.integer(UInt64(snapshot.byteCount))
            writer.slice(try store.read(snapshot, at: 0, count: count))
            let bytes = writer.slice
            return bytes[offset..<bytes.count]
        }
        guard offset >= Self.headByteCount + snapshot.byteCount else {
            return try store.read(snapshot, at: offset - Self.headByteCount, count: count)
        }
        guard let (number, position) = location(of: offset) else { return .empty }
        let reader = SegmentReader(
            on: store.disk,
            in: store.directory,
            of: snapshot.group,
            manifest: segments,
            cache: indexes
        )
        return try reader.file(of: number, at: position, count: count)
    }

    /// The segment that has the bundle's byte at `offset`, and the position in its file; nil if none.
    func location(of offset: Int) -> (segment: Int, position: Int)? {
        var position = offset - Self.headByteCount - snapshot.byteCount
        for (number, segment) in segments.segments.enumerated() where position >= 0 {
            if position < segment.byteCount { return (number, position) }
            position -= segment.byteCount
        }
        return nil
    }
}

/// A bundle that arrives.
final class BundleReceiver<Storage: Disk> {
    private let snapshotBytes: Int
    private var state: State

    private enum State {
        /// The snapshot's file; becomes `segments`.
        case snapshot

        case segments(SegmentIntake<Storage>, PartitionReplica)
    }

    init(snapshotBytes: Int) {
        self.snapshotBytes = snapshotBytes
        state = .snapshot
    }

    /// Whether what comes belongs to the snapshot's file.
    var takesSnapshot: Bool { if case .snapshot = state { true } else { false } }

    /// Whether a snapshot's file that has come as far as `received` is complete.
    func isSnapshotComplete(at received: UInt64) -> Bool { received == snapshotEnd }

    /// Whether a chunk of so many bytes agrees with what the head says of the snapshot's file.
    ///
    /// No checksum covers the head. With a wrong length that file would never be complete, and all
    /// segments would be taken for a part of it.
    func fits(_ byteCount: Int, at offset: UInt64, of totalBytes: UInt64) -> Bool {
        !takesSnapshot || offset + UInt64(byteCount) <= snapshotEnd && snapshotEnd <= totalBytes
    }

    private var snapshotEnd: UInt64 { UInt64(SnapshotBundle.headByteCount + snapshotBytes) }

    /// The snapshot names these segments of its sender's.
    func expect(_ segments: SegmentIntake<Storage>, of replica: PartitionReplica) {
        state = .segments(segments, replica)
    }

    func append(_ bytes: ByteSlice) throws(StorageError) {
        guard case .segments(let intake, _) = state else { return }
        try intake.append(bytes)
    }

    /// Which byte of the bundle is wanted next; nil if all is here.
    var next: UInt64? {
        guard case .segments(let intake, let replica) = state, let missing = intake.missing else {
            return nil
        }
        let start = SnapshotBundle.position(
            ofSegment: missing.segment,
            in: replica.segments,
            snapshotBytes
        )
        return UInt64(start + missing.position)
    }

    /// The partition, with the segments as this disk has them.
    func finished() throws(StorageError) -> PartitionReplica? {
        guard case .segments(let intake, var replica) = state else { return nil }
        replica.segments = try intake.finished()
        return replica
    }

    func abandon() {
        if case .segments(let intake, _) = state { intake.abandon() }
    }
}
