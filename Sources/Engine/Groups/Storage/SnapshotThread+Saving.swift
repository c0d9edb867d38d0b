internal import MartletEnvironment
internal import MartletModel
internal import MartletRaftCore
internal import MartletStorage
internal import MartletStreams

/// A snapshot that is to be saved.
struct SnapshotToSave {
    let group: GroupID
    let metadata: SnapshotMetadata
    var source: SnapshotSource

    /// Whether only a partition's records are to be written for now.
    var isPutOff = false
}

// Saving. What was asked for together shares its syncs: thousands of partitions each have little to
// write, and to wait for the disk as often as there are partitions would take longer than the records do
// to come.
extension SnapshotThread {
    /// Carries out jobs that may be done at once, as `SnapshotJob.parted` says; what came of each.
    ///
    /// Only a failure that stops the node speaks for all.
    public func run(_ jobs: [SnapshotJob]) -> [StorageCompletion] {
        if let fatalFailure { return [stop(after: fatalFailure)] }
        let saves = jobs.compactMap(\.save)
        if saves.count == jobs.count { return save(saves) }
        let drops = jobs.compactMap { job -> GroupID? in
            if case .drop(let group) = job { group } else { nil }
        }
        return drops.count == jobs.count ? drop(drops) : jobs.map { run($0) }
    }

    /// Partitions' records go to segments first.
    ///
    /// A disk that fails there is the end, as for the journal; one that is full is tried again. Segments
    /// that are replaced stay until the shard says that nobody reads them any more.
    func save(_ saves: [SnapshotToSave]) -> [StorageCompletion] {
        if saves.count == 1, case .keyspace(let replica) = saves[0].source {
            return save(replica, as: saves[0])
        }
        do throws(StorageError) {
            let all = try flush(saves)
            var written = write(all.filter { !$0.isPutOff }).makeIterator()
            return all.compactMap { $0.isPutOff ? putOff($0) : written.next() }
        } catch .full(let path) {
            return refuse(saves, .full(path: path))
        } catch .damaged(let path, let offset, let reason) {
            // A compaction has read it. The scrubber may be days away from there, or off.
            let damage = StorageError.damaged(path: path, offset: offset, reason: reason)
            let findings = saves.compactMap { partitions.finding(damage, in: $0.group) }
            return refuse(saves, damage) + findings.map { .corruptionFound($0) }
        } catch {
            return [.failed("\(error)")]
        }
    }

    private func putOff(_ save: SnapshotToSave) -> StorageCompletion {
        flushed[save.group] = save.source.segments
        return .recordsFlushed(save.group, save.metadata, save.source.segments)
    }

    func refuse(
        _ saves: [SnapshotToSave],
        _ error: StorageError
    ) -> [StorageCompletion] {
        saves.map { .snapshotNotSaved($0.group, $0.metadata, "\(error)") }
    }

    /// With the manifests that the snapshots are to name.
    private func flush(_ saves: [SnapshotToSave]) throws(StorageError) -> [SnapshotToSave] {
        let replicas = saves.compactMap { save -> (group: GroupID, replica: PartitionReplica)? in
            guard case .partition(let replica) = save.source else { return nil }
            return (save.group, replica)
        }
        guard !replicas.isEmpty else { return saves }
        for (group, replica) in replicas {
            receivers.removeValue(forKey: group)?.abandon()
            try snapshots.completeRollback(of: group)
            if mayHaveLostSnapshot(group) {
                try partitions.settle(group, on: replica.segments)
            }
            // The start had no snapshot to go by, or has set it aside: files of before may be left.
            if replica.segments.isEmpty, partitions.manifest(of: group) == nil {
                untidy.insert(group)
            }
        }
        try partitions.write(replicas)
        try partitions.sync(replicas.map(\.group))
        for save in saves {
            guard case .partition(let replica) = save.source else { continue }
            if let repair = replica.repair { try partitions.repair(repair, of: save.group) }
            if replica.isBeingCompacted {
                try partitions.compact(replica.partition, of: save.group)
            }
            if !save.isPutOff { try partitions.erase(replica, of: save.group) }
        }
        return saves.map { save in
            guard case .partition(var replica) = save.source else { return save }
            replica.segments = partitions.manifest(of: save.group) ?? replica.segments
            var save = save
            save.source = .partition(replica)
            return save
        }
    }

    /// If one cannot be written, none of them counts.
    func write(_ saves: [SnapshotToSave]) -> [StorageCompletion] {
        guard !saves.isEmpty else { return [] }
        var writers: [SnapshotWriter<Storage>] = []
        do throws(StorageError) {
            for save in saves {
                let writer = snapshots.begin(
                    group: save.group,
                    index: save.metadata.index,
                    term: save.metadata.term,
                    metadata: save.metadata.configuration.encoded,
                    isRedundant: save.metadata.configuration.voters.count == 1
                )
                writers.append(writer)
                try SnapshotCodec.save(save.source, to: writer)
            }
            let saved = try SnapshotWriter.finish(writers)
            return zip(saves, saved).map { save, snapshot in
                afterPublishing { () throws(StorageError) in try conclude(save, as: snapshot) }
            }
        } catch {
            for writer in writers { writer.abandon() }
            for save in saves where snapshots.mayLoadDiscardedSnapshot(of: save.group) {
                values.mayHaveSaved(save.source.files, of: save.group)
            }
            // As in `afterPublishing`, later jobs would change the segments that it lists.
            if snapshots.isInDoubt { return saves.map { _ in stop(after: error) } }
            return refuse(saves, error)
        }
    }

    /// Runs the clean-up behind a durable snapshot; an error stops the node, whose start completes it.
    ///
    /// If the shard were told to try again, it would rewrite the segments that this snapshot lists.
    func afterPublishing(
        _ cleanUp: () throws(StorageError) -> StorageCompletion
    ) -> StorageCompletion {
        do throws(StorageError) {
            return try cleanUp()
        } catch {
            return stop(after: error)
        }
    }

    /// Also fails the jobs that are already queued, because their manifests may be out of date.
    func stop(after error: StorageError) -> StorageCompletion {
        fatalFailure = error
        return .failed("\(error)")
    }

    /// It is durable: older ones go, and what is left of a replica that was begun anew.
    private func conclude(
        _ save: SnapshotToSave,
        as snapshot: SnapshotDescriptor
    ) throws(StorageError) -> StorageCompletion {
        flushed[save.group] = nil
        try snapshots.removeOlder(than: snapshot)
        if case .partition(let replica) = save.source, untidy.remove(save.group) != nil {
            try partitions.settle(save.group, on: replica.segments)
        }
        if case .keyspace(let replica) = save.source {
            try didSave(replica, of: save.group, at: save.metadata)
        }
        didAccountForFiles(of: save.group)
        return .snapshotSaved(
            save.group,
            save.metadata,
            byteCount: snapshot.byteCount,
            segments: save.source.segments,
            files: save.source.files
        )
    }
}

extension SnapshotJob {
    /// The jobs in their order, in parts each of which is to be run at once.
    public static func parted(_ jobs: [SnapshotJob]) -> [[SnapshotJob]] {
        var parts: [[SnapshotJob]] = []
        var recordBytes = 0
        for job in jobs {
            if let last = parts.last, last[0].sharesSyncs(with: job),
                last.count < ShardLimits.snapshotsSavedTogetherMax,
                recordBytes < ShardLimits.recordBytesSavedTogether
            {
                parts[parts.count - 1].append(job)
            } else {
                parts.append([job])
                recordBytes = 0
            }
            recordBytes += job.replica?.partition.byteCount ?? 0
        }
        return parts
    }

    private func sharesSyncs(with other: SnapshotJob) -> Bool {
        if case (.drop, .drop) = (self, other) { return true }
        // A compaction takes longer, and fails alone.
        return replica?.isBeingCompacted == false && other.replica?.isBeingCompacted == false
    }

    /// Nil if it is neither a snapshot nor a flush.
    fileprivate var save: SnapshotToSave? {
        switch self {
        case .save(let group, let metadata, let source):
            SnapshotToSave(group: group, metadata: metadata, source: source)
        case .flush(let group, let metadata, let replica):
            SnapshotToSave(
                group: group,
                metadata: metadata,
                source: .partition(replica),
                isPutOff: true
            )
        case .sweep, .scrub, .erase, .read, .receive, .drop, .examine, .reclaim, .deleteValueFiles,
            .saveSleep:
            nil
        }
    }

    /// The partition whose records it writes.
    private var replica: PartitionReplica? {
        if case .partition(let replica)? = save?.source { replica } else { nil }
    }
}

extension SnapshotSource {
    /// A keyspace's.
    fileprivate var files: ValueManifest {
        if case .keyspace(let replica) = self { replica.files } else { ValueManifest() }
    }

    /// A partition's.
    fileprivate var segments: SegmentManifest {
        switch self {
        case .partition(let replica): replica.segments
        case .control, .keyspace, .coordinator, .encoded: SegmentManifest()
        }
    }
}
