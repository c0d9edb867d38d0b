internal import MartletController
public import MartletModel
internal import MartletPeerWire
internal import MartletRaftCore
public import MartletStorage
internal import MartletStreams

/// Repairs the damaged segments of a shard's partitions, and serves its peers' repairs (docs/design/streams.md).
///
/// Whatever fails to read a segment only raises a suspicion, and an inspection finds the damaged offsets.
/// The replica keeps voting throughout, and its other records stay readable. One inspection and one
/// `RepairAttempt` run at a time, which bounds the memory and the disk space that they need.
public final class RecordRepair {
    /// Nil on a node without an object store.
    public weak var archive: (any RecordArchive)?

    let engine: ReplicationEngine
    let plane: ControlPlane
    private let table: PartitionTable
    private let compactions: CompactionScheduler
    private let output: any PartitionOutput
    private let defaultBytesPerSecond: Int

    /// The segment that has waited longest is first.
    private var damaged: [DamagedSegment] = []
    private var isInspecting = false
    private var attempt: RepairAttempt?
    private var requestCount: UInt64 = 0

    init(
        _ engine: ReplicationEngine,
        plane: ControlPlane,
        table: PartitionTable,
        compactions: CompactionScheduler,
        output: any PartitionOutput,
        bytesPerSecond: Int
    ) {
        self.engine = engine
        self.plane = plane
        self.table = table
        self.compactions = compactions
        self.output = output
        defaultBytesPerSecond = bytesPerSecond
        plane.inbox.receiveRecordCopy = { [unowned self] (note, node) throws(DecodeError) in
            receive(try CopyMessage(decoding: note), from: node)
        }
    }

    /// The known damage, and whether every other source lacks those records.
    public var findings: [(records: DamagedRecords, isLost: Bool)] {
        damaged.flatMap { entry in
            let isLost = !entry.lost.isEmpty
            return (isLost ? entry.lost : entry.ranges).compactMap { range in
                records(range, of: entry.group).map { ($0, isLost) }
            }
        }
    }

    /// Has a segment inspected, and repaired if need be; one that is not the replica's is ignored.
    public func suspect(_ segment: SegmentState, of group: GroupID, blocksTransfer: Bool = false) {
        guard let entry = track(segment, of: group) else { return }
        if blocksTransfer { entry.blocksTransfer = true }
        inspectNext()
    }

    /// Whether the segment's damage has been reported already.
    func isKnown(_ segment: SegmentState, of group: GroupID) -> Bool {
        entry(for: segment, of: group) != nil
    }

    /// Tracks the segments that stand for missing records; call it when a manifest is loaded or received.
    func trackMissing(in machine: PartitionMachine, of group: GroupID) {
        for segment in machine.segments.segments where segment.isMissing {
            track(segment, of: group)
        }
    }

    func tick() {
        guard !damaged.isEmpty || attempt != nil else { return }
        forgetReplaced()
        inspectNext()
        if attempt?.replica.isClosed == true { attempt = nil }
        if attempt == nil { attempt = nextAttempt() }
        attempt?.tick()
        guard let attempt, case .finished(let isSaved) = attempt.stage else { return }
        self.attempt = nil
        conclude(attempt, isSaved: isSaved)
    }

    /// A snapshot or flush of the partition has ended.
    func didEndSave(of machine: PartitionMachine, isSaved: Bool) {
        if let attempt, attempt.machine === machine, machine.isRepairSubmitted {
            attempt.didSave(isSaved)
        }
    }

    public func completed(_ outcome: RepairReadOutcome) {
        switch outcome.found {
        case .damage(let segment, let damage):
            isInspecting = false
            if let entry = entry(for: segment, of: outcome.group) { didInspect(entry, damage) }
        case .answer(let answer, let offsets, let id, let node):
            let checked = checking(answer, to: offsets, of: outcome.group)
            engine.peers.send(
                .note(CopyMessage(group: outcome.group, id: id, .answer(checked)).encoded),
                to: node
            )
        }
    }

    func makeRequestID() -> UInt64 {
        requestCount += 1
        return engine.context.boots << 40 | requestCount
    }

    /// The node's replication throttle, at least 1.
    func copyBytesPerTick(from node: NodeID) -> Int {
        let rate = plane.cluster.image.throttle(of: node).map { Int(clamping: $0) }
        let ticks = max(1, Int(clamping: 1_000_000_000 / engine.context.settings.tickNanoseconds))
        return max(1, (rate ?? defaultBytesPerSecond) / ticks)
    }

    private var retryTicks: Int {
        engine.context.settings.raft.electionTicks * PartitionLimits.electionsBetweenRepairs
    }

    private func entry(for segment: SegmentState, of group: GroupID) -> DamagedSegment? {
        damaged.first { $0.group == group && $0.state.isEdition(of: segment) }
    }

    /// The segment as the replica's manifest has it now; nil if it was replaced or deleted.
    private func current(_ segment: SegmentState, of group: GroupID) -> SegmentState? {
        table[group]?.machine.segments.segment(holding: segment.baseOffset)
            .flatMap { $0.isEdition(of: segment) ? $0 : nil }
    }

    @discardableResult
    private func track(_ segment: SegmentState, of group: GroupID) -> DamagedSegment? {
        if let known = entry(for: segment, of: group) { return known }
        guard current(segment, of: group) != nil else { return nil }
        let entry = DamagedSegment(segment, of: group)
        damaged.append(entry)
        return entry
    }

    private func forgetReplaced() {
        forget(damaged.filter { current($0.state, of: $0.group) == nil })
    }

    private func forget(_ entries: [DamagedSegment]) {
        for entry in entries {
            damaged.removeAll { $0 === entry }
            updateCondition(of: entry.group)
        }
    }

    private func updateCondition(of group: GroupID) {
        guard let (machine, replica) = table[group] else { return }
        let found = damaged.filter { $0.group == group && $0.inspection != nil }
        let previous = replica.recordCondition
        replica.recordCondition =
            found.isEmpty ? .intact : found.allSatisfy(\.isLost) ? .lost : .damaged
        guard replica.recordCondition != previous else { return }
        plane.impairments.noteChange()
        if found.isEmpty { machine.replacement = nil }
        // A compaction that the damage has made fail need not delay any other.
        compactions.resume()
    }

    private func records(_ offsets: Range<Offset>, of group: GroupID) -> DamagedRecords? {
        plane.cluster.image.partition(of: group).map {
            DamagedRecords(topic: $0.topic.name, partition: $0.partition, offsets: offsets)
        }
    }

    private func report(_ step: RecordRepairStep, _ ranges: [Range<Offset>], of group: GroupID) {
        for case let records? in ranges.map({ records($0, of: group) }) {
            engine.context.report(.recordRepair(group, records, step))
        }
    }
}

// Inspections and attempts.
extension RecordRepair {
    /// An arriving snapshot replaces the files, and a replica that lost its own takes no snapshot.
    private func isDue(_ entry: DamagedSegment) -> Bool {
        guard entry.retryAt <= engine.context.tick, entry !== attempt?.damaged,
            let replica = table[entry.group]?.replica
        else { return false }
        return !replica.snapshots.isReceiving && !replica.isRestoring && !replica.isLeaving
    }

    /// Read errors can pass, so findings age, and records are given up only after a fresh look.
    private func needsInspection(_ entry: DamagedSegment) -> Bool {
        guard let inspection = entry.inspection else { return true }
        let isAccepting = plane.cluster.image.acceptedLoss(in: entry.group) != nil
        let lifetime = retryTicks * (isAccepting ? 1 : PartitionLimits.repairsBetweenInspections)
        return inspection.at + lifetime <= engine.context.tick
    }

    private func inspectNext() {
        guard !isInspecting, let entry = damaged.first(where: { isDue($0) && needsInspection($0) }),
            let segment = current(entry.state, of: entry.group),
            let segments = table[entry.group]?.machine.segments
        else { return }
        isInspecting = true
        let read = RepairRead(group: entry.group, segments: segments, purpose: .inspection(segment))
        output.submit(.examine(read))
    }

    private func didInspect(_ entry: DamagedSegment, _ damage: SegmentDamage?) {
        guard let damage, isDue(entry), current(entry.state, of: entry.group) != nil else {
            return entry.retryAt = engine.context.tick + retryTicks
        }
        guard !damage.isIntact else { return forget([entry]) }
        if entry.inspection == nil, damage.ranges.isEmpty {
            let reason =
                "the segment at offset \(entry.state.baseOffset) has a corrupt header or reference"
            engine.context.report(.recordsUnreadable(entry.group, reason))
        }
        if damage.ranges != entry.ranges {
            report(.found, damage.ranges.filter { !entry.ranges.contains($0) }, of: entry.group)
            entry.lost = []
        }
        entry.inspection = (damage, engine.context.tick)
        updateCondition(of: entry.group)
    }

    private func nextAttempt() -> RepairAttempt? {
        guard engine.peers.isEnabled,
            let place = damaged.firstIndex(where: { isDue($0) && !needsInspection($0) }),
            let partition = table[damaged[place].group]
        else { return nil }
        let entry = damaged.remove(at: place)
        damaged.append(entry)
        // Segments in front of the damage may have to be replaced first.
        let earlier = partition.machine.nextToReplace().flatMap {
            $0.baseOffset <= entry.state.baseOffset ? $0 : nil
        }
        return (earlier ?? current(entry.state, of: entry.group)).map {
            RepairAttempt(entry, $0, partition, repairs: self)
        }
    }

    private func conclude(_ attempt: RepairAttempt, isSaved: Bool) {
        let (entry, machine, search) = (attempt.damaged, attempt.machine, attempt.search)
        let isReplaced = isSaved && current(attempt.segment, of: entry.group) == nil
        guard isReplaced else { return postpone(attempt) }
        if let end = attempt.replacedEnd, let offsets = machine.replacement?.offsets {
            machine.replacement?.offsets = min(end, offsets.upperBound)..<offsets.upperBound
        }
        var repaired: [Range<Offset>] = []
        for copy in search.copies { repaired.appendMerging(copy.offsets) }
        report(.repaired, repaired, of: entry.group)
        report(.abandoned, attempt.abandoned, of: entry.group)
        trackMissing(in: machine, of: entry.group)
        forgetReplaced()
        compactions.enqueue(machine, of: attempt.replica)
        // A read of the old edition may have left a suspicion, which is not damage.
        let remaining = damaged.filter { $0.inspection != nil || $0.state.isMissing }
        if !remaining.contains(where: { $0.group == entry.group }) {
            engine.context.counters.groupsRepaired += 1
        }
    }

    private func postpone(_ attempt: RepairAttempt) {
        let (entry, replica, search) = (attempt.damaged, attempt.replica, attempt.search)
        // The next attempt fetches the same copies again.
        let delay = retryTicks * (1 + search.byteCount / PartitionLimits.repairBytesMax)
        entry.retryAt = engine.context.tick + delay
        let lost = attempt.replacedEnd == nil ? search.lost : []
        report(.lost, lost.filter { !entry.lost.contains($0) }, of: entry.group)
        entry.lost = lost
        // A node that is still replaying the metadata would take old renewals for new ones.
        entry.lossFence = LossFence(
            lost: plane.cluster.readiness == .current ? lost : [],
            permission: plane.cluster.image.acceptedLoss(in: entry.group)
        )
        updateCondition(of: entry.group)
        // Another replica can probably serve what this one cannot fetch or store.
        guard attempt.wasIgnored || !search.copies.isEmpty,
            let successor = replica.raft.likelySuccessor
        else { return }
        engine.transfers.transfer(replica, to: NodeID(successor.number), reason: .damaged)
    }
}

// Peers.
extension RecordRepair {
    private func receive(_ message: CopyMessage, from node: NodeID) {
        let (group, id) = (message.group, message.id)
        switch message.body {
        case .answer(let answer):
            guard let attempt, attempt.replica.id == group, !attempt.replica.isClosed else {
                return
            }
            attempt.receive(answer, to: id, from: .peer(node))
        case .request(let offsets):
            var answer = CopyAnswer.unknown
            if let machine = table[group]?.machine,
                offsets.lowerBound >= machine.partition.localStartOffset
            {
                answer = machine.copyFromMemory(offsets)
                if case .absent = answer,
                    offsets.lowerBound < machine.segments.endOffset ?? .zero
                {
                    let purpose = RepairRead.Purpose.copy(
                        offsets,
                        machine.partition,
                        id: id,
                        for: node
                    )
                    return output.submit(
                        .examine(
                            RepairRead(group: group, segments: machine.segments, purpose: purpose)
                        )
                    )
                }
            }
            completed(
                RepairReadOutcome(group: group, found: .answer(answer, offsets, id: id, for: node))
            )
        }
    }

    /// Turns "absent" into "unknown" where this replica may yet get the records from its own disk, or
    /// has deleted them, as the asking one will when it has caught up.
    private func checking(
        _ answer: CopyAnswer,
        to offsets: Range<Offset>,
        of group: GroupID
    ) -> CopyAnswer {
        guard case .absent(let end) = answer else { return answer }
        guard let (machine, replica) = table[group], !replica.snapshots.isReceiving,
            !replica.raft.isDamaged || replica.isArriving
        else { return .unknown }
        let partition = machine.partition
        guard offsets.lowerBound >= partition.localStartOffset else { return .unknown }
        guard offsets.lowerBound < partition.highWatermark else {
            return replica.raft.appliedIndex < replica.raft.lastIndex ? .unknown : answer
        }
        if let segment = machine.segments.segment(holding: offsets.lowerBound) {
            suspect(segment, of: group)
        }
        // Memory may have the rest of the range.
        let inMemory = partition.memoryStartOffset
        return .absent(until: inMemory > offsets.lowerBound ? min(end, inMemory) : end)
    }
}
