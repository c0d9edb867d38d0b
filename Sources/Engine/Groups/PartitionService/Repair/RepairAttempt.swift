internal import MartletController
internal import MartletModel
internal import MartletPeerWire
internal import MartletRaftCore
internal import MartletStorage
internal import MartletStreams

/// One attempt to repair a segment: it collects copies, and has the next snapshot rewrite the segment.
///
/// One request is in flight at a time, and copies arrive no faster than their sender's replication
/// throttle allows.
final class RepairAttempt {
    enum Stage: Equatable {
        case waiting(for: UInt64, until: Tick)
        case pausing(until: Tick)

        /// The machine holds the repair until a snapshot takes it, which must begin by then.
        case saving(until: Tick)

        /// `isSaved` if a snapshot with the repair is durable; the rewrite may still have failed.
        case finished(isSaved: Bool)
    }

    let damaged: DamagedSegment

    /// The segment to rewrite: the damaged one, or an earlier one that a `PrefixReplacement` needs.
    let segment: SegmentState
    let machine: PartitionMachine
    let replica: Replica
    private(set) var stage: Stage
    private(set) var search: CopySearch

    /// The lost ranges that markers replace in this attempt.
    private(set) var abandoned: [Range<Offset>] = []

    /// Whether a peer that is up did not answer.
    private(set) var wasIgnored = false

    private unowned let repairs: RecordRepair

    /// Set if this attempt replaces intact records too.
    private let replacement: PrefixReplacement?

    /// The start of the segment that lies before the local start offset, and needs no copy.
    private let expired: Range<Offset>

    /// The first offset at which a copy is less compacted than the local segments.
    private var uncompactedStart: Offset?

    /// Bytes that the pauses so far have not paid for.
    private var unpacedBytes = 0

    private var context: ReplicationContext { repairs.engine.context }
    private var cluster: ClusterState { repairs.plane.cluster }

    init(
        _ damaged: DamagedSegment,
        _ segment: SegmentState,
        _ entry: PartitionTable.Entry,
        repairs: RecordRepair
    ) {
        (machine, replica) = entry
        self.damaged = damaged
        self.segment = segment
        self.repairs = repairs
        let start = min(
            max(entry.machine.partition.localStartOffset, segment.baseOffset),
            segment.endOffset
        )
        expired = segment.baseOffset..<start
        let replacement = entry.machine.replacement.flatMap {
            $0.offsets.overlaps(segment.baseOffset..<segment.endOffset) ? $0 : nil
        }
        self.replacement = replacement
        let wanted = replacement.map { [$0.offsets] } ?? damaged.ranges
        let raft = entry.replica.raft
        let holders = raft.configuration.replicas.map { NodeID($0.number) }
        let leaving = entry.replica.placement.leaving.filter { !holders.contains($0) }
        let peers = (holders + leaving).filter {
            $0 != repairs.engine.context.node && !repairs.plane.cluster.image.isRemoved($0)
        }
        search = CopySearch(
            for: wanted.map { $0.clamped(to: start..<segment.endOffset) }.filter { !$0.isEmpty },
            in: [.memory] + peers.map { .peer($0) } + [.objectStore]
        )
        stage = .pausing(until: .zero)
    }

    func tick() {
        switch stage {
        case .waiting(_, let deadline) where context.tick >= deadline:
            if case .peer? = search.request?.source { wasIgnored = true }
            search.receive(.unknown)
            proceed()
        case .pausing(let end) where context.tick >= end: proceed()
        case .saving(let deadline) where context.tick >= deadline && !machine.isRepairSubmitted:
            didSave(false)
        case .waiting, .pausing, .saving, .finished: return
        }
    }

    /// Takes the answer of a peer or of the object store, unless it comes too late.
    func receive(_ answer: CopyAnswer, to id: UInt64, from source: CopySearch.Source) {
        guard case .waiting(id, _) = stage, search.request?.source == source else { return }
        guard take(answer) else { return }
        guard case (.copy(let copy), .peer(let node)) = (answer, source) else { return proceed() }
        unpacedBytes += copy.byteCount
        let bytesPerTick = repairs.copyBytesPerTick(from: node)
        let ticks = unpacedBytes / bytesPerTick
        unpacedBytes -= ticks * bytesPerTick
        if ticks > 0 { stage = .pausing(until: context.tick + ticks) } else { proceed() }
    }

    /// The snapshot that had the repair has ended, or none began in time.
    func didSave(_ isSaved: Bool) {
        (machine.repair, machine.isRepairSubmitted) = (nil, false)
        stage = .finished(isSaved: isSaved)
    }

    /// The offset up to which the prefix replacement has got once this attempt's segment is replaced.
    var replacedEnd: Offset? {
        replacement.map { _ in search.copies.last?.offsets.upperBound ?? expired.upperBound }
    }

    private func proceed() {
        while let (source, offsets) = search.request, !isEnough {
            let id = repairs.makeRequestID()
            stage = .waiting(for: id, until: context.requestDeadline)
            switch source {
            case .memory:
                let answer = machine.copyFromMemory(offsets)
                guard take(answer) else { return }
            case .peer(let node) where repairs.plane.monitor.isSilent(node):
                search.receive(.unknown)
            case .peer(let node):
                let request = CopyMessage(group: replica.id, id: id, .request(offsets))
                return repairs.engine.peers.send(.note(request.encoded), to: node)
            case .objectStore:
                guard offsets.lowerBound < machine.partition.remote.endOffset ?? .zero else {
                    search.receive(.absent(until: offsets.upperBound))
                    continue
                }
                guard let archive = repairs.archive else {
                    search.receive(.unknown)
                    continue
                }
                return archive.copy(of: offsets, in: replica.id) { [weak self] in
                    guard let self, !replica.isClosed else { return }
                    receive($0, to: id, from: .objectStore)
                }
            }
        }
        save()
    }

    /// Memory is bounded by leaving the rest to the next attempt, and a prefix must have no gaps.
    private var isEnough: Bool {
        search.byteCount >= PartitionLimits.repairBytesMax
            && (!lacksFile || replacement != nil)
            || replacement != nil && search.hasGaps
    }

    /// Returns false if the attempt has ended, because earlier records must be replaced first.
    private func take(_ answer: CopyAnswer) -> Bool {
        guard case .copy(var copy) = answer else {
            search.receive(answer)
            return true
        }
        let own = replacement?.compaction ?? machine.segments.compaction
        let verdict = copy.verdict(joining: own, target: machine.partition.compaction)
        copy.removeAborts(forgottenBy: machine.partition)
        switch verdict {
        case .usable: search.receive(.copy(copy))
        case .needsAnotherCompaction(let start) where replacement == nil:
            uncompactedStart = min(start, uncompactedStart ?? start)
            search.receive(.copy(copy))
        case .needsAnotherCompaction, .notYet: search.receive(.unknown)
        case .needsEarlierRecords(let compaction):
            let end = max(copy.offsets.upperBound, machine.replacement?.offsets.upperBound ?? .zero)
            machine.replacement = PrefixReplacement(
                offsets: min(machine.partition.localStartOffset, end)..<end,
                compaction: compaction
            )
            stage = .finished(isSaved: false)
            return false
        }
        return true
    }

    private func save() {
        var copies = search.copies + markersForAcceptedLoss()
        let isNeeded =
            !copies.isEmpty || !search.hasGaps
            || damaged.blocksTransfer && !segment.isMissing
        guard isNeeded, !awaitsFile else { return stage = .finished(isSaved: false) }
        if !expired.isEmpty {
            copies.append(RecordCopy(offsets: expired, batches: [], compaction: nil))
        }
        copies.sort { $0.offsets.lowerBound < $1.offsets.lowerBound }
        // Further files may have been moved since the inspection.
        let mayBePartial = !lacksFile || search.hasGaps
        var repair = SegmentRepair(segment, copies: copies, allowsMissing: mayBePartial)
        if let replacement, let end = replacedEnd {
            repair.compaction = replacement.progress(upTo: end, from: machine.segments.compaction)
        } else if let uncompactedStart {
            repair.compaction = machine.segments.compaction
            repair.compaction?.end = uncompactedStart
        }
        machine.repair = repair
        stage = .saving(until: context.requestDeadline)
        repairs.engine.snapshots.request(replica)
    }

    /// Whether a partial repair would drop the references to a file that may still come back.
    private var lacksFile: Bool {
        replacement == nil && damaged.inspection?.damage.lacksFile == true
    }

    /// Whether the segment stays as it is, because that file may have the only copy of some records.
    private var awaitsFile: Bool {
        guard lacksFile, search.hasGaps, abandoned.isEmpty else { return false }
        // A peer may be unable to tell what it has, or to vote, until it gets its snapshot.
        guard damaged.blocksTransfer, search.isInconclusive else { return true }
        return replica.raft.configuration.voters.count == 1
            && cluster.image.acceptedLoss(in: replica.id) == nil
    }

    private func markersForAcceptedLoss() -> [RecordCopy] {
        guard replacement == nil, let accepted = cluster.image.acceptedLoss(in: replica.id) else {
            return []
        }
        abandoned = search.lost.filter { damaged.lossFence.allowsGivingUp($0, under: accepted) }
        // A later timestamp would end the searches for the times of later records.
        return abandoned.map {
            let markers = machine.partition.markers(
                replacing: $0,
                timestamp: segment.firstTimestamp
            )
            return RecordCopy(offsets: $0, batches: markers, compaction: nil)
        }
    }
}

extension PartitionMachine {
    /// Returns the start of `offsets` if memory still has it.
    func copyFromMemory(_ offsets: Range<Offset>) -> CopyAnswer {
        partition.copy(
            of: offsets,
            bytesMax: PartitionLimits.copyBytesMax,
            compaction: segments.compaction
        )
        .withOutcomes(in: partition)
    }
}
