public import MartletModel
public import MartletStorage
internal import MartletStreams

/// A partition on a stopped node, whose records a forced recovery checks and repairs (docs/design/membership.md).
public struct StoppedReplica {
    /// A segment that must be written again.
    public struct Damage: Sendable {
        let segment: SegmentState
        let ranges: [Range<Offset>]
    }

    private let group: GroupID
    private let node: NodeID
    private let state: PartitionReplica
    private let read: (RepairRead) async -> RepairReadOutcome?

    /// The segments' compaction progress, which a less compacted copy sets back.
    private var progress: Compaction

    /// `state` may have only committed records, and `read` runs on the node's disk.
    public init(
        _ group: GroupID,
        on node: NodeID,
        state: PartitionReplica,
        read: @escaping (RepairRead) async -> RepairReadOutcome?
    ) {
        (self.group, self.node, self.state, self.read) = (group, node, state, read)
        progress = state.segments.compaction
    }

    /// Reads every segment; one that cannot be inspected counts as wholly damaged.
    public func findDamage() async -> [Damage] {
        var found: [Damage] = []
        for segment in state.segments.segments {
            var ranges = [segment.baseOffset..<segment.endOffset]
            if case .damage(_, let damage?)? = await examine(.inspection(segment)) {
                if damage.isIntact { continue }
                ranges = damage.ranges
            }
            found.append(Damage(segment: segment, ranges: ranges))
        }
        return found
    }

    /// Collects the damaged records from `others`; the repair marks the rest as missing.
    public mutating func repair(
        _ damage: Damage,
        from others: [StoppedReplica]
    ) async -> (repair: SegmentRepair, isComplete: Bool) {
        let segment = damage.segment
        let start = min(
            max(state.partition.localStartOffset, segment.baseOffset),
            segment.endOffset
        )
        var search = CopySearch(
            for: damage.ranges.map { $0.clamped(to: start..<segment.endOffset) }.filter {
                !$0.isEmpty
            },
            in: [.memory] + others.map { .peer($0.node) }
        )
        while let (source, offsets) = search.request {
            let answer = await others.first { source == .peer($0.node) }?.copy(of: offsets)
            search.receive(admit(answer ?? .absent(until: offsets.upperBound)))
        }
        let expired = RecordCopy(offsets: segment.baseOffset..<start, batches: [], compaction: nil)
        let copies = (expired.offsets.isEmpty ? [] : [expired]) + search.copies
        var repair = SegmentRepair(segment, copies: copies, allowsMissing: true)
        repair.compaction = progress
        return (repair, !search.hasGaps)
    }

    /// Rejects a copy that is compacted so differently that it could bring back deleted records.
    private mutating func admit(_ answer: CopyAnswer) -> CopyAnswer {
        guard case .copy(var copy) = answer else { return answer }
        switch copy.verdict(joining: progress, target: state.partition.compaction) {
        case .usable: break
        case .needsAnotherCompaction(let start): progress.end = start
        case .notYet, .needsEarlierRecords: return .unknown
        }
        copy.removeAborts(forgottenBy: state.partition)
        return .copy(copy)
    }

    private func copy(of offsets: Range<Offset>) async -> CopyAnswer {
        let (partition, start) = (state.partition, state.partition.localStartOffset)
        guard offsets.lowerBound >= start else { return .absent(until: start) }
        guard offsets.lowerBound < state.segments.endOffset ?? .zero else {
            let (bytesMax, compaction) = (PartitionLimits.copyBytesMax, state.segments.compaction)
            return partition.copy(of: offsets, bytesMax: bytesMax, compaction: compaction)
                .withOutcomes(in: partition)
        }
        let found = await examine(.copy(offsets, partition, id: 0, for: node))
        guard case .answer(let answer, _, _, _)? = found else { return .unknown }
        return answer
    }

    private func examine(_ purpose: RepairRead.Purpose) async -> RepairReadOutcome.Found? {
        await read(RepairRead(group: group, segments: state.segments, purpose: purpose))?.found
    }
}
