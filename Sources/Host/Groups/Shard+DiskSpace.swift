internal import Bytes
public import Model
internal import PeerWire
internal import RaftCore
internal import Segments
internal import Streams

extension Limits {
    /// Ticks between attempts to free space while a disk is under pressure.
    static let ticksBetweenReclaims: UInt64 = 10

    /// With more free space than this many reserves, pending writes are estimated instead of counted.
    static let reservesOfAmpleDisk = 16

    /// The journal growth, as a fraction of the reserve, that justifies an early snapshot.
    static let reclaimsPerReserve = 16
}

// Applies `DiskReserve` to the shard's groups; docs/operations/disk-full.md describes the policy.
// Only admission depends on free space, so replicas still apply every command identically.
extension Shard {
    public var diskPressure: DiskPressure { diskReserve.pressure }

    /// Whether the driver should measure free space at every tick.
    public var needsDiskMeasurement: Bool { diskReserve.recentBytes > 0 || diskPressure != .normal }

    /// Starts a measurement, which the driver must order after the journal jobs it has been given.
    public func beginDiskMeasurement() {
        let unwritten = isDiskAmple ? recordMemoryUsed : groups.reduce(0) { $0 + $1.nextSaveBytes }
        diskReserve.beginMeasurement(unwrittenBytes: unwritten + 2 * journal.gatheredBytes)
    }

    public func finishDiskMeasurement(availableBytes: Int) {
        diskReserve.finishMeasurement(availableBytes: availableBytes)
        reportDiskPressure()
        guard diskPressure == .normal, !isDiskAmple else { return }
        // Flushing early keeps the journal's second copy of the records from rejecting producers.
        let unflushed = groups.reduce(0) { $0 + ($1.holdsRecords ? $1.nextSaveBytes : 0) }
        if unflushed > max(diskReserve.headroom / 4, reclaimBytesMin) { reclaimDiskSpace() }
    }

    /// The node whose lack of disk space keeps a partition from accepting records, if any.
    public func nodeLackingDiskSpace(for id: GroupID) -> NodeID? {
        guard diskPressure == .normal else { return node }
        guard !peerDisks.isEmpty, let place = place(of: id) else { return nil }
        let voters = groups[place].raft.configuration.voters.map { NodeID($0.number) }
        let live = voters.filter { $0 == node || !liveness.isSilent($0) }
        if let low = live.first(where: { peerDisks[$0] == .low }) { return low }
        let exhausted = live.filter { peerDisks[$0] == .exhausted }
        return live.count - exhausted.count > voters.count / 2 ? nil : exhausted.first
    }

    /// Accounts for a proposal; returns false for a record batch that has no space.
    func reserveDiskSpace(for payload: ByteSlice, in group: Group) -> Bool {
        guard group.holdsRecords, Self.isRecordBatch(payload) else { return true }
        guard nodeLackingDiskSpace(for: group.id) == nil else { return false }
        chargeDisk(payload.count)
        return true
    }

    /// Accounts for a leader's message; returns false if it must be dropped, to be sent again later.
    ///
    /// Uncommitted records are accepted for as long as possible: they would otherwise block the
    /// commands behind them that delete records.
    func reserveDiskSpace(for message: Message, in group: Group) -> Bool {
        guard group.holdsRecords, case .append(let append) = message.body else { return true }
        var byteCount = 0
        for entry in append.entries
        where entry.kind == .command && Self.isRecordBatch(entry.payload) {
            guard diskPressure != .exhausted,
                diskReserve.allowsCatchUp || entry.index > append.commitIndex
            else { return false }
            byteCount += entry.payload.count
        }
        chargeDisk(byteCount)
        return true
    }

    /// Whether the copy of a partition that starts with this chunk fits in place of the local one.
    func hasDiskSpace(for chunk: SnapshotChunk, in group: Group) -> Bool {
        guard case .partition(let machine) = group.machine else { return true }
        let heldBytes = machine.segments.byteCount
        let growth = Int(clamping: chunk.totalBytes) - heldBytes
        // A new replica must stay out of the reserve, or it would stop the producers of other topics.
        let allowance = heldBytes > 0 ? diskReserve.byteCount / 2 : 0
        return growth <= Limits.snapshotChunkBytes || growth - allowance <= diskReserve.headroom
    }

    func hasDiskSpace(toLead id: GroupID) -> Bool {
        diskPressure != .exhausted || place(of: id).map { groups[$0].holdsRecords } != true
    }

    func passTickForDiskSpace() {
        peerDisks.expire(at: tick)
        reportDiskPressure()
        guard tick.number % Limits.ticksBetweenReclaims == 0 else { return }
        if diskPressure != .normal { reclaimDiskSpace() }
        if diskPressure == .exhausted { handOverPartitions() }
        if !peerDisks.isEmpty { compactLogsForFullFollowers() }
    }

    private var isDiskAmple: Bool {
        diskReserve.headroom / Limits.reservesOfAmpleDisk
            > max(diskReserve.byteCount, recordMemoryUsed)
    }

    private var reclaimBytesMin: Int { diskReserve.byteCount / Limits.reclaimsPerReserve }

    private static func isRecordBatch(_ payload: ByteSlice) -> Bool {
        (try? CommandHeader(decoding: payload))?.kind == .append
    }

    private func chargeDisk(_ byteCount: Int) {
        diskReserve.charge(recordBytes: byteCount)
        reportDiskPressure()
    }

    private func reportDiskPressure() {
        guard let note = peerDisks.report(diskPressure, at: tick) else { return }
        for peer in peers { send(.note(note), to: peer) }
    }

    /// Takes the snapshots that release journal files and deleted segments, as far as they fit.
    private func reclaimDiskSpace() {
        let floor = ShardSettings.segmentFloorBytes(reserveBytes: diskReserve.byteCount)
        var budget = max(0, (diskReserve.availableBytes ?? 0) - floor)
        for group in groups where !group.isVacant && group.hasUnsavedEntries {
            let cost = group.nextSaveBytes
            let journalGrowth =
                putOffSnapshots.appliedBytes - (group.snapshots.savedAt ?? 0)
                + group.snapshots.entriesSince * Limits.entryOverheadBytes
            guard cost <= budget, group.holdsRecords || journalGrowth > max(cost, reclaimBytesMin)
            else { continue }
            budget -= cost
            requestEarlySnapshot(of: group)
        }
    }

    private func requestEarlySnapshot(of group: Group) {
        guard group.hasUnsavedEntries, !group.snapshots.isSaving, !group.isMarkedDamaged,
            tick >= group.snapshots.retryAt, let place = place(of: group.id)
        else { return }
        group.snapshots.isWanted = true
        touch(place)
    }

    private func handOverPartitions() {
        for group in groups
        where group.holdsRecords && group.isLeader && group.raft.successor == nil {
            let voters = group.raft.configuration.voters.filter {
                peerDisks[NodeID($0.number)] != .exhausted
            }
            guard let successor = group.raft.likelySuccessor(among: voters) else { continue }
            transferLeadership(of: group.id, to: NodeID(successor.number), for: .none)
        }
    }

    /// Makes followers that lag for lack of space catch up by snapshot.
    ///
    /// In the log, a deletion comes after the records that they cannot store. A snapshot omits those.
    private func compactLogsForFullFollowers() {
        for group in groups where group.isLeader {
            guard case .partition(let machine) = group.machine,
                machine.partition.logStartOffset > .zero
            else { continue }
            let isStuck = group.raft.configuration.replicas.contains { replica in
                peerDisks[NodeID(replica.number)] != .normal
                    && group.raft.heldIndex(of: replica) ?? .zero < group.raft.commitIndex
            }
            guard isStuck else { continue }
            // While producers write, their flushes take snapshots often enough.
            if nodeLackingDiskSpace(for: group.id) != nil { requestEarlySnapshot(of: group) }
            group.raft.compactLog(keeping: 0)
        }
    }
}

extension Group {
    fileprivate var holdsRecords: Bool { if case .partition = machine { true } else { false } }

    /// An estimate of what the next snapshot writes before it frees anything.
    fileprivate var nextSaveBytes: Int {
        guard case .partition(let machine) = machine else { return snapshots.lastBytes }
        let start = max(machine.segments.endOffset ?? .zero, machine.partition.logStartOffset)
        return machine.partition.byteCount(from: start)
    }
}
