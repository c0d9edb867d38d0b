public import MartletEnvironment
public import MartletModel
public import MartletStorage
internal import MartletStreams

/// A read of possibly damaged segments, which runs in order with the jobs that replace them.
public struct RepairRead: Sendable {
    enum Purpose: Sendable {
        case inspection(SegmentState)
        case copy(Range<Offset>, Partition, id: UInt64, for: NodeID)
    }

    public let group: GroupID
    let segments: SegmentManifest
    let purpose: Purpose

    /// `directory` is that of the groups' snapshots.
    public func run(on disk: some Disk, in directory: String) -> RepairReadOutcome {
        let reader = SegmentReader(on: disk, in: directory, of: group, manifest: segments)
        switch purpose {
        case .inspection(let segment):
            return RepairReadOutcome(
                group: group,
                found: .damage(segment, try? reader.inspect(segment))
            )
        case .copy(let offsets, let partition, let id, let node):
            let answer = try? reader.copy(of: offsets, bytesMax: PartitionLimits.copyBytesMax)
            let found = RepairReadOutcome.Found.answer(
                answer?.withOutcomes(in: partition) ?? .unknown,
                offsets,
                id: id,
                for: node
            )
            return RepairReadOutcome(group: group, found: found)
        }
    }
}

/// The result of a `RepairRead`.
public struct RepairReadOutcome: Sendable {
    enum Found: Sendable {
        /// Nil if the files could not be examined.
        case damage(SegmentState, SegmentDamage?)
        case answer(CopyAnswer, Range<Offset>, id: UInt64, for: NodeID)
    }

    let group: GroupID
    let found: Found
}

/// The object store as a source of records that are damaged on the local disk.
public protocol RecordArchive: AnyObject {
    /// Looks for the start of `offsets` among a partition's uploaded records.
    ///
    /// `completion` is called once, on the shard's thread, and possibly before this returns.
    func copy(
        of offsets: Range<Offset>,
        in group: GroupID,
        completion: @escaping (CopyAnswer) -> Void
    )
}
