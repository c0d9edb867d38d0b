internal import MartletEnvironment
internal import MartletModel
public import MartletStorage

/// A file that a snapshot names, and that a transfer sends behind it.
public enum BundledFile: Sendable {
    case segment(SegmentState)
    case valueFile(number: UInt64)
}

/// A snapshot as it goes to a follower: its file, and behind it the files that it names.
///
///     `BundleHead` · the snapshot's file · each segment or value file, as long as the snapshot says
///
/// The follower says which byte it wants next, and leaves out what it has. Other snapshots go as they are.
struct SnapshotBundle {
    let snapshot: SnapshotDescriptor
    let segments: SegmentManifest

    /// Set for a keyspace that uses value files, even while it has none.
    let values: ValueExport?

    private var isBare: Bool { segments.isEmpty && values == nil }
    private var fileEnd: Int { BundleHead.byteCount + snapshot.byteCount }

    var totalBytes: Int {
        if let values { return fileEnd + values.byteCount }
        return isBare
            ? snapshot.byteCount
            : Self.position(ofSegment: segments.segments.count, in: segments, snapshot.byteCount)
    }

    /// Where a segment's file begins.
    static func position(
        ofSegment number: Int,
        in manifest: SegmentManifest,
        _ snapshotBytes: Int
    ) -> Int {
        manifest.segments[..<number].reduce(BundleHead.byteCount + snapshotBytes) {
            $0 + $1.byteCount
        }
    }

    /// The named file that has the bundle's byte at `offset`.
    func file(at offset: Int) -> BundledFile? {
        values?.file(at: offset - fileEnd).map(BundledFile.valueFile)
            ?? location(of: offset).map { .segment(segments.segments[$0.segment]) }
    }

    /// Some bytes from `offset` on, all of them of one file.
    func bytes<Storage: Disk>(
        from offset: Int,
        count: Int,
        on thread: SnapshotThread<Storage>
    ) throws(StorageError) -> ByteSlice {
        let store = thread.snapshots
        guard !isBare else { return try store.read(snapshot, at: offset, count: count) }
        guard offset >= BundleHead.byteCount else {
            var writer = ByteWriter()
            BundleHead(snapshotBytes: snapshot.byteCount).encode(into: &writer)
            writer.slice(try store.read(snapshot, at: 0, count: count))
            let bytes = writer.slice
            return bytes[offset..<bytes.count]
        }
        guard offset >= fileEnd else {
            return try store.read(snapshot, at: offset - BundleHead.byteCount, count: count)
        }
        if let values {
            let position = offset - fileEnd
            return try values.bytes(
                from: position,
                count: count,
                of: snapshot.group,
                in: thread.values
            )
        }
        guard let (number, position) = location(of: offset) else { return .empty }
        let reader = SegmentReader(
            on: store.disk,
            in: store.directory,
            of: snapshot.group,
            manifest: segments,
            cache: thread.indexes
        )
        return try reader.file(of: number, at: position, count: count)
    }

    /// The segment that has the bundle's byte at `offset`, and the position in its file; nil if none.
    private func location(of offset: Int) -> (segment: Int, position: Int)? {
        var position = offset - fileEnd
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
        /// The snapshot's file; becomes `segments` or `values`.
        case snapshot

        case segments(SegmentIntake<Storage>, PartitionReplica)
        case values(ValueIntake<Storage>)
    }

    /// Includes that of the interrupted attempts before this one.
    var progress: IntakeProgress { valueIntake?.progress ?? inherited }
    private var inherited: IntakeProgress

    var valueIntake: ValueIntake<Storage>? {
        if case .values(let intake) = state { intake } else { nil }
    }

    init(snapshotBytes: Int, after progress: IntakeProgress) {
        inherited = progress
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

    private var snapshotEnd: UInt64 { UInt64(BundleHead.byteCount + snapshotBytes) }

    /// The snapshot names these segments of its sender's.
    func expect(_ segments: SegmentIntake<Storage>, of replica: PartitionReplica) {
        state = .segments(segments, replica)
    }

    func expect(_ values: ValueIntake<Storage>) {
        (state, inherited) = (.values(values), IntakeProgress())
    }

    func append(_ bytes: ByteSlice) throws(StorageError) {
        switch state {
        case .snapshot: return
        case .segments(let intake, _): try intake.append(bytes)
        case .values(let intake): try intake.append(bytes)
        }
    }

    /// Which byte of the bundle is wanted next; nil if all is here.
    var next: UInt64? {
        if let valueIntake { return valueIntake.next.map { snapshotEnd + UInt64($0) } }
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
        valueIntake?.abandon()
    }
}
