public import MartletModel
internal import MartletRaftCore
internal import MartletStorage
internal import MartletStreams

/// Applies the node's `DiskReserve` to a shard's groups; docs/operations/recovery.md#disk-full describes the policy.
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

    /// Small writes are added up to `unchargedBytesMax`, so that they do not each take the node's lock.
    private var unchargedBytes = 0
    private let unchargedBytesMax: Int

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
        let shardBytes = resources.diskReserve.byteCount / resources.shardCount
        unchargedBytesMax =
            shardBytes == 0 ? Int.max : min(shardBytes / 64, PartitionLimits.unchargedBytesMax)
        engine.snapshotInstaller.hasSpace = { byteCount, replica in
            let reserve = resources.diskReserve
            let allowance = replica.isArriving ? 0 : reserve.valueBytes
            return Self.hasSpace(for: byteCount, using: allowance, of: reserve)
        }
        engine.proposals.reserveDiskSpace = { [unowned self] payload, replica in
            self.table[replica] != nil || self.reserveState(for: payload, in: replica)
        }
        engine.didAcceptAppend = { [unowned self] append, replica in
            guard self.table[replica] == nil else { return }
            for entry in append.entries { self.chargeState(entry.payload.count) }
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
        let reserve = resources.diskReserve
        // A new replica must stay out of the reserve, or it would stop the producers of other topics.
        let allowance = storedBytes == 0 ? 0 : reserve.catchUpBytes
        return Self.hasSpace(for: byteCount - storedBytes, using: allowance, of: reserve)
    }

    private static func hasSpace(
        for growth: Int,
        using allowance: Int,
        of reserve: DiskReserve
    ) -> Bool {
        growth <= ReplicationLimits.snapshotChunkBytes || growth - allowance <= reserve.headroom
    }

    /// Accounts for a proposal to any group but a partition; returns false if it adds data that has no space.
    private func reserveState(for payload: ByteSlice, in replica: Replica) -> Bool {
        let own =
            payload.count > unchargedBytesMax
            ? resources.diskReserve.stateSpace(after: payload.count)
            : monitor.stateSpace(of: engine.context.node)
        // The metadata must stay writable, since topics and keyspaces are deleted through it.
        if own != .available || monitor.hasPeerUnderDiskPressure, replica.id != .control,
            lacksSpace(for: payload, in: replica, own: own), replica.machine.mayThrottle(payload)
        {
            return false
        }
        chargeState(payload.count)
        return true
    }

    private func lacksSpace(for payload: ByteSlice, in replica: Replica, own: StateSpace) -> Bool {
        let keyspace = replica.machine as? any SizedStateMachine
        let isService = (keyspace?.viewByteCount ?? 0) > 0
        if isService, payload.count <= PartitionLimits.serviceWriteBytesMax { return false }
        let usesFiles = keyspace?.indexByteCount != nil
        let (node, voters) = (engine.context.node, replica.raft.configuration.voters)
        var (shortCount, otherCount) = (0, 0)
        for voter in voters {
            let id = NodeID(voter.number)
            guard id == node || !monitor.isSilent(id) else { continue }
            let space = id == node ? own : monitor.stateSpace(of: id)
            guard space == .exhausted || space == .scarce && usesFiles else {
                otherCount += 1
                continue
            }
            // A follower that a keyspace has filled could not receive the deletion that frees it.
            let pressure = id == node ? resources.diskPressure : monitor.diskPressure(of: id)
            if usesFiles, pressure != .exhausted { return true }
            shortCount += 1
        }
        return shortCount > 0 && otherCount <= voters.count / 2
    }

    private func chargeState(_ payloadBytes: Int) {
        unchargedBytes += payloadBytes + ReplicationLimits.entryOverheadBytes
        if unchargedBytes > unchargedBytesMax { charge(exchange(&unchargedBytes, with: 0)) }
    }

    func tick() {
        if engine.replicas.hasAwake || resources.diskReserve.measurementCount != measurementCount {
            publishUnwrittenBytes()
        }
        if shard != .home { actOnMeasurement() }
        announce(resources.diskReserve)
        let (pressure, tick) = (resources.diskPressure, engine.context.tick.number)
        guard tick % PartitionLimits.ticksBetweenReclaims == 0 else { return }
        if pressure != .normal {
            reclaimSpace(shrinks: tick % PartitionLimits.ticksBetweenShrinks == 0)
        }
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
        resources.updateReserve { $0.charge(byteCount) }
        announce(resources.diskReserve)
    }

    private func announce(_ reserve: DiskReserve) {
        let shortage = reserve.pressure == .normal ? 0 : reserve.shortage
        monitor.announce(reserve.pressure, shortage: shortage, space: reserve.stateSpace())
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
        announce(reserve)
        guard reserve.pressure == .normal, !isAmple else { return }
        // Flushing early keeps the journal's second copy of the data from rejecting writes.
        unwritten.update()
        if unwritten.journaled > max(reserve.headroom / 4 / resources.shardCount, reclaimBytesMin) {
            reclaimSpace()
        }
    }

    /// Takes the snapshots that release journal files and deleted segments, as far as they fit.
    ///
    /// If it `shrinks`, it also replaces the snapshots that may hold deleted state, however short their logs are.
    private func reclaimSpace(shrinks: Bool = false) {
        let reserve = resources.diskReserve
        let floor = PartitionSettings.segmentFloorBytes(reserveBytes: reserve.byteCount)
        var freeBytes = reserve.availableBytes ?? 0
        let growthMin = reclaimBytesMin
        for replica in engine.replicas where replica.hasUnsavedEntries {
            let (cost, lastBytes) = (
                unwritten.nextSaveBytes(of: replica), replica.snapshots.lastBytes
            )
            let journalGrowth =
                engine.snapshots.appliedBytes - (replica.snapshots.savedAt ?? 0)
                + replica.snapshots.entriesSince * ReplicationLimits.entryOverheadBytes
            if table[replica] != nil {
                guard cost <= max(0, freeBytes - floor) else { continue }
            } else {
                // The estimate of the growth is an upper bound, which must not prevent the attempt.
                let rewrittenBytes = min(cost, lastBytes)
                let mayShrink = shrinks && lastBytes > PartitionLimits.shrunkSnapshotBytesMin
                guard rewrittenBytes <= freeBytes,
                    mayShrink || journalGrowth > max(rewrittenBytes, growthMin)
                else { continue }
            }
            freeBytes -= table[replica] != nil ? cost : min(cost, lastBytes)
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
