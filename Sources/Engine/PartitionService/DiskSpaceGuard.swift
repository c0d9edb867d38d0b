internal import MartletBytes
internal import MartletControlPlane
public import MartletModel
internal import MartletRaftCore
internal import MartletReplication
internal import MartletSegments
internal import MartletStreams

/// Applies the node's `DiskReserve` to a shard's groups; docs/operations/disk-full.md describes the policy.
///
/// Only admission depends on free space, so replicas still apply every command identically.
public final class DiskSpaceGuard {
    private let engine: ReplicationEngine
    private let table: PartitionTable
    private let resources: NodeResources
    private let memory: RecordMemory
    private let monitor: PeerMonitor
    private let shard: ShardID
    private var unwritten: UnwrittenBytes

    /// The number of measurements that this shard has acted on.
    private var measurementCount: UInt64 = 0

    init(
        _ engine: ReplicationEngine,
        table: PartitionTable,
        resources: NodeResources,
        memory: RecordMemory,
        plane: ControlPlane
    ) {
        self.engine = engine
        self.table = table
        self.resources = resources
        self.memory = memory
        monitor = plane.monitor
        shard = plane.cluster.shard
        unwritten = UnwrittenBytes(engine.replicas, table: table)
        engine.snapshotInstaller.hasSpace = { byteCount, replica in
            Self.hasSpace(for: byteCount, isNew: replica.isArriving, in: resources.diskReserve)
        }
    }

    /// Whether the driver should measure free space at every tick.
    public var needsMeasurement: Bool {
        resources.diskReserve.recentBytes > 0 || resources.diskPressure != .normal
    }

    /// Starts a measurement, which the driver must order after the journal jobs it has been given.
    public func beginMeasurement() {
        let byteCount = publishUnwrittenBytes()
        resources.updateReserve { $0.beginMeasurement(unwrittenBytes: byteCount) }
    }

    public func finishMeasurement(availableBytes: Int) {
        resources.updateReserve { $0.finishMeasurement(availableBytes: availableBytes) }
        actOnMeasurement()
    }

    /// The node whose lack of disk space keeps a partition from accepting records, if any.
    public func nodeLackingSpace(for group: GroupID) -> NodeID? {
        let own = engine.context.node
        guard resources.diskPressure == .normal else { return own }
        guard monitor.hasPeerUnderDiskPressure, let replica = engine.replicas[group] else {
            return nil
        }
        let voters = replica.raft.configuration.voters.map { NodeID($0.number) }
        let live = voters.filter { $0 == own || !monitor.isSilent($0) }
        if let low = live.first(where: { monitor.diskPressure(of: $0) == .low }) { return low }
        let exhausted = live.filter { monitor.diskPressure(of: $0) == .exhausted }
        return live.count - exhausted.count > voters.count / 2 ? nil : exhausted.first
    }

    /// Accounts for a proposal; returns false for a record batch that has no space.
    func reserve(for payload: ByteSlice, in replica: Replica) -> Bool {
        guard Self.isRecordBatch(payload) else { return true }
        guard nodeLackingSpace(for: replica.id) == nil else { return false }
        charge(payload.count)
        return true
    }

    /// Accounts for a leader's append; returns false if it must be dropped, to be sent again later.
    ///
    /// Uncommitted records are accepted for as long as possible: they would otherwise block the commands
    /// behind them that delete records.
    func reserve(for append: AppendEntries) -> Bool {
        var byteCount = 0
        for entry in append.entries
        where entry.kind == .command && Self.isRecordBatch(entry.payload) {
            guard resources.diskPressure != .exhausted,
                entry.index > append.commitIndex || resources.diskReserve.allowsCatchUp
            else { return false }
            byteCount += entry.payload.count
        }
        if byteCount > 0 { charge(byteCount) }
        return true
    }

    func hasSpace(forCopyOf byteCount: Int, replacing storedBytes: Int) -> Bool {
        Self.hasSpace(
            for: byteCount - storedBytes,
            isNew: storedBytes == 0,
            in: resources.diskReserve
        )
    }

    private static func hasSpace(for growth: Int, isNew: Bool, in reserve: DiskReserve) -> Bool {
        // A new replica must stay out of the reserve, or it would stop the producers of other topics.
        let allowance = isNew ? 0 : reserve.byteCount / 2
        return growth <= ReplicationLimits.snapshotChunkBytes
            || growth - allowance <= reserve.headroom
    }

    func tick() {
        if engine.replicas.hasAwake || resources.diskReserve.measurementCount != measurementCount {
            publishUnwrittenBytes()
        }
        if shard != .home { actOnMeasurement() }
        let pressure = resources.diskPressure
        monitor.announce(pressure, shortage: resources.diskShortage)
        guard engine.context.tick.number % PartitionLimits.ticksBetweenReclaims == 0 else { return }
        if pressure != .normal { reclaimSpace() }
        if pressure == .exhausted { transferPartitions() }
        if monitor.hasPeerUnderDiskPressure { compactLogsForFullFollowers() }
    }

    private var isAmple: Bool {
        let reserve = resources.diskReserve
        return reserve.headroom / PartitionLimits.reservesOfAmpleDisk
            > max(reserve.byteCount, resources.recordBytes)
    }

    private var reclaimBytesMin: Int {
        resources.diskReserve.byteCount / PartitionLimits.reclaimsPerReserve / resources.shardCount
    }

    private static func isRecordBatch(_ payload: ByteSlice) -> Bool {
        guard !payload.isEmpty else { return false }
        let kind = CommandHeader.kind(payload[0])
        return kind == .append || kind.isRecordImport
    }

    private func charge(_ byteCount: Int) {
        resources.updateReserve { $0.charge(recordBytes: byteCount) }
        monitor.announce(resources.diskPressure, shortage: resources.diskShortage)
    }

    /// Returns the sum over all shards.
    @discardableResult
    private func publishUnwrittenBytes() -> Int {
        let isAmple = isAmple
        if isAmple { unwritten.reset() } else { unwritten.update() }
        let unsaved = isAmple ? memory.shardBytes : unwritten.total
        let byteCount = unsaved + 2 * engine.journal.queuedBytes
        return resources.publish(byteCount, as: \.unwrittenBytes, of: shard)
    }

    private func actOnMeasurement() {
        let reserve = resources.diskReserve
        guard reserve.measurementCount != measurementCount else { return }
        measurementCount = reserve.measurementCount
        monitor.announce(reserve.pressure, shortage: reserve.shortage)
        guard reserve.pressure == .normal, !isAmple else { return }
        // Flushing early keeps the journal's second copy of the records from rejecting producers.
        unwritten.update()
        if unwritten.ofRecords > max(reserve.headroom / 4 / resources.shardCount, reclaimBytesMin) {
            reclaimSpace()
        }
    }

    /// Takes the snapshots that release journal files and deleted segments, as far as they fit.
    private func reclaimSpace() {
        let reserve = resources.diskReserve
        let floor = PartitionSettings.segmentFloorBytes(reserveBytes: reserve.byteCount)
        var budget = max(0, (reserve.availableBytes ?? 0) - floor)
        let growthMin = reclaimBytesMin
        for replica in engine.replicas where replica.hasUnsavedEntries {
            let cost = unwritten.nextSaveBytes(of: replica)
            let journalGrowth =
                engine.snapshots.appliedBytes - (replica.snapshots.savedAt ?? 0)
                + replica.snapshots.entriesSince * ReplicationLimits.entryOverheadBytes
            guard cost <= budget, table[replica] != nil || journalGrowth > max(cost, growthMin)
            else {
                continue
            }
            budget -= cost
            requestEarlySnapshot(of: replica)
        }
    }

    private func requestEarlySnapshot(of replica: Replica) {
        guard replica.hasUnsavedEntries, !replica.snapshots.isSaving, !replica.isMarkedDamaged,
            engine.context.tick >= replica.snapshots.retryAt
        else { return }
        engine.snapshots.request(replica)
    }

    private func transferPartitions() {
        for (_, replica) in table.all where replica.isLeader && replica.raft.successor == nil {
            let voters = replica.raft.configuration.voters.filter {
                monitor.diskPressure(of: NodeID($0.number)) != .exhausted
            }
            guard let successor = replica.raft.likelySuccessor(among: voters) else { continue }
            engine.transfers.transfer(replica, to: NodeID(successor.number), reason: .diskFull)
        }
    }

    /// Makes followers that lag for lack of space catch up by snapshot.
    ///
    /// In the log, a deletion comes after the records that they cannot store. A snapshot omits those.
    private func compactLogsForFullFollowers() {
        for (machine, replica) in table.all
        where replica.isLeader && machine.partition.localStartOffset > .zero {
            let isStuck = replica.raft.configuration.replicas.contains { follower in
                monitor.diskPressure(of: NodeID(follower.number)) != .normal
                    && replica.raft.heldIndex(of: follower) ?? .zero < replica.raft.commitIndex
            }
            guard isStuck else { continue }
            // While producers write, their flushes take snapshots often enough.
            if nodeLackingSpace(for: replica.id) != nil { requestEarlySnapshot(of: replica) }
            replica.raft.retainLog(except: replica.raft.configuration.voters)
            replica.raft.compactLog(keeping: 0)
        }
    }
}
