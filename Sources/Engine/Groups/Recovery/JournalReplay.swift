internal import MartletEnvironment
public import MartletModel
internal import MartletRaftCore
public import MartletStorage
public import MartletStreams

extension SnapshotThread {
    /// Reads the journal's entries that the snapshots do not cover, in bounded memory.
    ///
    /// Partitions can have several times the record memory in such entries (docs/design/groups.md). Whenever more than
    /// `recordBytes` of their committed entries are in memory, those with the most are applied and saved
    /// as new snapshots, which replace the old ones in `found`. If a save fails, for example on a full
    /// disk, the remaining entries stay in memory instead. `didApply` is shown each such state before its
    /// records leave memory.
    ///
    /// The journal must not be written to meanwhile, and this must be the thread's first work.
    public func replay(
        _ journal: JournalIndex,
        over found: inout LoadedSnapshots,
        recordBytes: Int,
        hasPeers: Bool,
        didApply: @escaping (GroupID, LogIndex, MartletStreams.Partition) -> Void = { _, _, _ in }
    ) throws(RecoveryError) -> [RecoveredGroup] {
        let markers = journal.groups.filter { !$0.isDropped }.map {
            ($0.group, $0.marker?.index ?? .zero)
        }
        try settle(found, markers: markers, hasPeers: hasPeers)
        var limit = recordBytes
        while true {
            var replay = JournalReplay(journal, found.loaded, saver: self, limit: limit, didApply)
            do throws(StorageError) { try replay.run() } catch { throw .storage(error) }
            found.loaded = found.loaded.map { replay.latestSnapshots[$0.group] ?? $0 }
            guard let unsaved = replay.unsaved else { return replay.groups }
            try Recovery.reload(unsaved, from: snapshots, into: &found, hasPeers: hasPeers)
            try discardUnlisted(found.loaded.filter { unsaved.contains($0.group) })
            limit = .max
        }
    }
}

/// One pass over a journal's entries.
private struct JournalReplay<Storage: Disk> {
    /// The entries of a partition that may be applied before its Raft group is opened.
    private struct Backlog {
        /// The last entry that may be applied: committed, and not after one that only a shard can apply.
        var end: LogIndex
        var byteCount = 0
    }

    /// Each takes two file descriptors while it is saved.
    private static var partitionsSavedTogether: Int { 16 }

    private let journal: JournalIndex
    private let saver: SnapshotThread<Storage>
    private let limit: Int
    private let didApply: (GroupID, LogIndex, MartletStreams.Partition) -> Void
    private var logs: [GroupID: [JournalEntry]] = [:]
    private var backlogs: [GroupID: Backlog] = [:]
    private var backlogBytes = 0

    private(set) var latestSnapshots: [GroupID: LoadedSnapshot] = [:]

    /// The partitions whose save failed, which ended the pass; nil if none did.
    private(set) var unsaved: [GroupID]?

    init(
        _ journal: JournalIndex,
        _ loaded: [LoadedSnapshot],
        saver: SnapshotThread<Storage>,
        limit: Int,
        _ didApply: @escaping (GroupID, LogIndex, MartletStreams.Partition) -> Void
    ) {
        self.journal = journal
        self.limit = limit
        self.saver = saver
        self.didApply = didApply
        for snapshot in loaded { latestSnapshots[snapshot.group] = snapshot }
        for logged in journal.groups where isReplayable(logged) {
            backlogs[logged.group] = Backlog(end: logged.state?.commitIndex ?? .zero)
        }
    }

    /// The journal's groups, with the entries that were read and not saved.
    var groups: [RecoveredGroup] {
        journal.groups.map { logged in
            var logged = logged
            logged.entries = logs[logged.group] ?? []
            return logged
        }
    }

    /// Reading starts at the snapshot's own entry, whose term shows whether the log continues it.
    mutating func run() throws(StorageError) {
        let journal = journal
        let covered = latestSnapshots.mapValues(\.metadata.index)
        try journal.readEntries(on: saver.snapshots.disk) { group in
            guard let index = covered[group] else { return .zero }
            return journal.indexes(of: group)?.upperBound ?? .zero > index ? index : nil
        } _: { entry in
            add(entry)
            if backlogBytes > limit { saveLargestBacklogs() }
            return unsaved == nil
        }
    }

    /// Groups that have lost anything are left as they are, for `Recovery.replica` to judge.
    private func isReplayable(_ logged: RecoveredGroup) -> Bool {
        guard let snapshot = latestSnapshots[logged.group], case .partition = snapshot.source,
            let first = journal.indexes(of: logged.group)?.lowerBound
        else { return false }
        return !logged.isDamaged && logged.marker?.index ?? .zero <= snapshot.metadata.index
            && first <= snapshot.metadata.index.next
    }

    private mutating func add(_ entry: JournalEntry) {
        logs[entry.group, default: []].append(entry)
        guard let end = backlogs[entry.group]?.end, entry.index <= end,
            let metadata = latestSnapshots[entry.group]?.metadata
        else { return }
        if entry.index == metadata.index {
            if entry.term != metadata.term { backlogs[entry.group] = nil }
        } else if ReplayStep(entry) == nil {
            backlogs[entry.group]?.end = entry.index.previous
        } else {
            let byteCount = entry.payload.count + ReplicationLimits.entryOverheadBytes
            backlogs[entry.group]?.byteCount += byteCount
            backlogBytes += byteCount
        }
    }

    /// Frees half of the limit, so that each snapshot covers many entries.
    private mutating func saveLargestBacklogs() {
        var chosen: [GroupID] = []
        let largest = backlogs.sorted {
            ($1.value.byteCount, $0.key) < ($0.value.byteCount, $1.key)
        }
        for (group, backlog) in largest where backlogBytes > limit / 2 {
            chosen.append(group)
            backlogBytes -= backlog.byteCount
            backlogs[group]?.byteCount = 0
        }
        for start in stride(from: 0, to: chosen.count, by: Self.partitionsSavedTogether) {
            let part = Array(chosen[start...].prefix(Self.partitionsSavedTogether))
            let isSaved = save(part)
            let closed = part.filter { (try? saver.partitions.close($0)) != nil }
            guard isSaved, closed == part else { return unsaved = part }
        }
    }

    private mutating func save(_ part: [GroupID]) -> Bool {
        let applied = part.compactMap { applyBacklog(of: $0) }
        let completions = saver.run(
            applied.map { .save($0.group, $0.metadata, .partition($0.replica)) }
        )
        guard completions.count == applied.count else { return false }
        for ((group, metadata, replica), completion) in zip(applied, completions) {
            guard case .snapshotSaved(group, metadata, let byteCount, let segments, _) = completion,
                case .segmentsSwept = saver.run(.sweep(group, segments))
            else { return false }
            var partition = replica.partition
            partition.forgetCompacted(before: segments.compaction.end)
            if let end = segments.endOffset { partition.release(before: end, keeping: 0) }
            var saved = PartitionReplica(partition, segments: segments)
            saved.flawed = replica.flawed
            latestSnapshots[group] = LoadedSnapshot(
                group: group,
                metadata: metadata,
                source: .partition(saved),
                byteCount: byteCount
            )
            logs[group]?.removeAll { $0.index <= metadata.index }
        }
        return true
    }

    private func applyBacklog(
        of group: GroupID
    ) -> (group: GroupID, metadata: SnapshotMetadata, replica: PartitionReplica)? {
        guard let snapshot = latestSnapshots[group], case .partition(var replica) = snapshot.source,
            let end = backlogs[group]?.end
        else { return nil }
        replica.partition.forgetCompacted(before: replica.segments.compaction.end)
        var metadata = snapshot.metadata
        for entry in logs[group] ?? [] where entry.index > metadata.index && entry.index <= end {
            switch ReplayStep(entry) {
            case .command(let header):
                replica.replay(header, CommandHeader.body(of: entry.payload), in: entry.term)
            case .configuration(let configuration): metadata.configuration = configuration
            case .nothing: break
            case nil: preconditionFailure("a backlog ends before an entry that is not understood")
            }
            (metadata.index, metadata.term) = (entry.index, entry.term)
        }
        didApply(group, metadata.index, replica.partition)
        replica.partition.prepareRelease()
        replica.keepsRest = false
        replica.isWorthCaching = replica.segments.compaction.end > .zero
        return (group, metadata, replica)
    }
}

/// What a partition's entry does.
private enum ReplayStep {
    case nothing
    case command(CommandHeader)
    case configuration(GroupConfiguration)

    /// Nil for an entry that is malformed or from a newer version; the shard decides about those.
    init?(_ entry: JournalEntry) {
        switch Entry.Kind(rawValue: entry.kind) {
        case .empty: self = .nothing
        case .command:
            guard let header = try? CommandHeader(decoding: entry.payload),
                header.kind == .append || header.kind == .changePartition
                    || header.kind.isRecordImport || header.kind == .dateRecords
                    || header.kind == .changeRemoteLog || header.kind.isShareChange
            else { return nil }
            self = .command(header)
        case .configuration:
            guard let decoded = try? GroupConfiguration(decoding: entry.payload) else { return nil }
            self = .configuration(decoded)
        case nil: return nil
        }
    }
}
