internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

/// Aims power losses at the snapshots that migrate or clean, and counts what jobs do to value files.
final class ValueJobs: SimulationComponent {
    let context: SimulationContext
    private unowned let host: ShardHost

    init(_ host: ShardHost) {
        context = host.context
        self.host = host
    }

    func willRun(_ job: SnapshotJob) {
        if case .drop(let group) = job { host.observed.droppedGroups.insert(group) }
        guard isFaulty, options.has(.powerLossWithinWrite), let probe = Self.crashProbe(of: job),
            faultRandom.happens(permille: probe == .diedWhileMigrating ? 200 : 30),
            host.nodeHost.budget.mayLose(host.node)
        else { return }
        host.volume.disk.changesUntilPowerFails = faultRandom.below(16)
    }

    func didRun(_ job: SnapshotJob, _ completion: StorageCompletion) {
        if host.volume.disk.isOff, let probe = Self.crashProbe(of: job) { return mark(probe) }
        switch (job, completion) {
        case (.save(_, _, .keyspace(let old)), .snapshotSaved(_, _, _, _, let saved)):
            if old.isMigrating, !saved.isEmpty { mark(.keyspaceMigrated) }
            let files = saved.files
            for file in files where file.number >= old.files.nextNumber {
                let isCopy = file.positions.lowerBound < old.files.flushedEnd(of: file.history)
                mark(isCopy ? .valueFileCleaned : .valueFileFlushed)
            }
            for repair in old.repairs where !files.contains(where: { $0.number == repair.number }) {
                mark(.valueFileRepaired)
            }
        case (_, .snapshotReceived(let group, _, .keyspace(let received))):
            let next = host.shard.keyspace(group)?.files.nextNumber ?? 0
            for file in received.files.files {
                mark(file.number < next ? .valueFileReused : .valueFileReceived)
            }
        case (_, .valueFilesDeleted(_, let numbers)): mark(.valueFileDeleted, numbers.count)
        default: return
        }
    }

    /// Nil unless the job migrates or cleans.
    private static func crashProbe(of job: SnapshotJob) -> CoverageProbe? {
        guard case .save(_, _, .keyspace(let replica)) = job else { return nil }
        return replica.isMigrating
            ? .diedWhileMigrating : replica.isCleaning ? .diedWhileCleaning : nil
    }
}

extension KeyspaceReplica {
    fileprivate var isMigrating: Bool { keyspace.valueLayout != nil && files.nextNumber == 0 }

    /// An estimate, which goes by the number of versions instead of their size.
    fileprivate var isCleaning: Bool {
        files.hasMoreToClean || !repairs.isEmpty
            || files.entries.contains { entry in
                let count = keyspace.putCount(in: entry.file.positions)
                return count > 0 && 4 * count <= entry.retained.count
            }
    }
}
