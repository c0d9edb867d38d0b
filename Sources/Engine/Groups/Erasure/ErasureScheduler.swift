internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage

/// Runs the passes that remove deleted data from all of a shard's files (docs/design/journal.md).
///
/// A complete pass erases whatever was deleted before it began. Passes begin at half the promised time,
/// which leaves the other half for the work. The first follows soon after a start.
final class ErasureScheduler {
    private enum Stage {
        case idle(until: Tick)

        /// Replicas replace their snapshots, segments and value files.
        case groups

        /// The journal's files are replaced. Those snapshots prove that it has all deleted entries by now.
        case journal(isFirst: Bool, deadline: Tick)

        /// The journal files that segments refer to lose all other bytes.
        case records(isFirst: Bool)
    }

    private struct GroupErasure {
        let replica: Replica
        let appliedIndex: LogIndex
        let deadline: Tick
        var isWaiting = false
    }

    private let engine: ReplicationEngine
    private let partitions: PartitionService
    private let output: EffectBuffer
    private let periodTicks: Int
    private let firstDelayTicks: Int
    private var stage: Stage
    private var isJobRunning = false
    private var queued: [GroupID] = []
    private var active: [GroupErasure] = []

    /// The applied index before each replica's last erasure, by slot; an idle replica needs no other.
    private var erasedIndexes: [Int: LogIndex] = [:]

    /// What each replica must have applied to know of all deletions before the pass, by slot.
    private var commitIndexes: [Int: LogIndex] = [:]
    private var passStart = Tick.zero

    /// Nil unless the current or last pass is incomplete; then the groups known to be the cause.
    private var blockers: [GroupID]?

    /// When the promise is broken unless another pass completes.
    private var dueAt: Tick

    /// Nil if erasure is turned off.
    init?(
        _ engine: ReplicationEngine,
        partitions: PartitionService,
        output: EffectBuffer,
        settings: ShardSettings
    ) {
        guard let ticks = settings.eraseAfterTicks else { return nil }
        self.engine = engine
        self.partitions = partitions
        self.output = output
        periodTicks = max(1, ticks / 2)
        let delay = Int(ShardLimits.firstErasureNanoseconds / settings.tickNanoseconds)
        let halvings = min(settings.startsWithoutErasure, ShardLimits.firstErasureHalvingsMax)
        firstDelayTicks = min(periodTicks, delay) >> halvings
        stage = .idle(until: engine.context.tick + firstDelayTicks)
        dueAt = engine.context.tick + ticks
    }

    private var now: Tick { engine.context.tick }

    /// How long one replica or the journal may hold up a pass.
    private var deadline: Tick { now + max(periodTicks / 2, ShardLimits.erasureStepTicksMin) }

    func tick() {
        if now > dueAt {
            dueAt = now + periodTicks
            engine.context.counters.erasuresOverdue += 1
            let late = (blockers ?? []) + active.map(\.replica.id)
            engine.context.report(
                .erasureOverdue(Array(late.prefix(ShardLimits.groupsErasedTogether)))
            )
        }
        guard !isJobRunning else { return }
        switch stage {
        case .idle(let until): return now >= until ? beginPass() : ()
        case .groups:
            let beginning = admitGroups()
            let job = ErasureJob.groups(active: active.map(\.replica.id), beginning: beginning)
            output.submit(snapshotJob: .erase(job))
        case .journal(let isFirst, _): output.submit(JournalJob.erase(isFirst: isFirst))
        case .records(let isFirst): output.submit(snapshotJob: .erase(.records(isFirst: isFirst)))
        }
        isJobRunning = true
    }

    func completed(_ report: ErasureReport) {
        switch (report, stage) {
        case (.groups(let progress), .groups) where isJobRunning:
            // The last job has no groups, which makes the snapshot thread forget them.
            if active.isEmpty, queued.isEmpty {
                stage = .journal(isFirst: true, deadline: deadline)
            }
            active = zip(active, progress).compactMap(advance)
        case (.journal(let pinning?), .journal(_, let deadline)) where now < deadline:
            let ready = pinning.filter { engine.replicas[$0].map(isReadyForSnapshot) ?? false }
            engine.snapshots.unpin(ready, journalBytes: .max, bulkJournalBytes: 0)
            stage = .journal(isFirst: false, deadline: deadline)
        case (.journal(let pinning), .journal):
            if let pinning { fail(because: pinning) }
            stage = .records(isFirst: true)
        case (.journalFull, .journal):
            fail(because: [])
            stage = .records(isFirst: true)
        case (.records(.waiting), .records): stage = .records(isFirst: false)
        case (.records(let progress), .records):
            if progress != .done { fail(because: []) }
            endPass()
        // A clean stop also replaces the journal's files.
        case (.groups, _), (.journal, _), (.journalFull, _), (.records, _): return
        }
        isJobRunning = false
    }

    /// Until the next pass is due, an incomplete one is repeated for the groups that it lacks.
    private func beginPass() {
        stage = .groups
        if let late = blockers.take(), now < passStart + periodTicks {
            queued = Set(late).sorted()
            return
        }
        erasedIndexes = engine.replicas.reduce(into: [:]) { $0[$1.slot] = erasedIndexes[$1.slot] }
        queued = engine.replicas.filter { $0.raft.commitIndex != erasedIndexes[$0.slot] }.map(\.id)
        commitIndexes = engine.replicas.reduce(into: [:]) { $0[$1.slot] = $1.raft.commitIndex }
        passStart = now
    }

    private func endPass() {
        guard blockers == nil else {
            // Replicas may only have been catching up, and the node may not stay up for long.
            let delay = min(
                periodTicks / 8,
                max(firstDelayTicks, Int(now.number - passStart.number))
            )
            return stage = .idle(until: min(now + delay, passStart + periodTicks))
        }
        engine.context.counters.erasurePasses += 1
        dueAt = passStart + 2 * periodTicks
        stage = .idle(until: passStart + periodTicks)
    }

    private func fail(because groups: [GroupID]) { blockers = (blockers ?? []) + groups }

    private func admitGroups() -> [GroupID] {
        let room = ShardLimits.groupsErasedTogether - active.count { !$0.isWaiting }
        var admitted: [GroupID] = []
        while admitted.count < room, let group = queued.popLast() {
            guard let replica = engine.replicas[group] else { continue }
            let index = replica.raft.appliedIndex
            guard isErasable(replica), index >= commitIndexes[replica.slot] ?? .zero else {
                fail(because: [group])
                continue
            }
            guard index > .zero else { continue }
            (replica.machine as? any ErasableStateMachine)?.beginErasure()
            active.append(GroupErasure(replica: replica, appliedIndex: index, deadline: deadline))
            admitted.append(group)
        }
        return admitted
    }

    /// Returns nil once the replica's erasure has ended.
    private func advance(_ erasure: GroupErasure, stored: ErasureProgress) -> GroupErasure? {
        let replica = erasure.replica
        guard !replica.isClosed else { return nil }
        let parts = [
            stored, (replica.machine as? any ErasableStateMachine)?.erasureProgress ?? .done,
        ]
        if parts.allSatisfy({ $0 == .done }), !partitions.awaitsCompaction(replica.id) {
            erasedIndexes[replica.slot] = erasure.appliedIndex
            return nil
        }
        guard !parts.contains(.failed), isErasable(replica), now < erasure.deadline else {
            fail(because: [replica.id])
            return nil
        }
        var erasure = erasure
        // After a failed snapshot, the one on disk still lists the replaced files.
        erasure.isWaiting = !parts.contains(.needsSnapshot) && replica.snapshots.savedAt != nil
        if !erasure.isWaiting, isReadyForSnapshot(replica) { engine.snapshots.request(replica) }
        if stored == .waiting, erasure.isWaiting { partitions.requestSweep(of: replica.id) }
        return erasure
    }

    /// A replica under repair keeps its files, which may have the only copy of something.
    private func isErasable(_ replica: Replica) -> Bool {
        !replica.raft.isDamaged && !replica.isRestoring && !replica.snapshots.isReceiving
            && (replica.recordCondition == .intact || partitions[replica.id] == nil)
    }

    private func isReadyForSnapshot(_ replica: Replica) -> Bool {
        !replica.snapshots.isSaving && now >= replica.snapshots.retryAt
    }
}
