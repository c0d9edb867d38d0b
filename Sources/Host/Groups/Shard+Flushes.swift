internal import Model
internal import RaftCore
internal import Segments
internal import Streams

// Flushes without snapshots (ADR 22). Where a thousand partitions share the memory, each must let go of its
// records every hundred kilobytes, and a snapshot costs the disk as much as they do. So most short flushes
// write segments only. Readers, memory and Raft's log go on as after a snapshot. The journal does not: it
// keeps the entries, and a start knows nothing of such a flush.
//
// The partition then owes a snapshot. It pays with a later flush, when the load has ended, or when somebody
// needs the file: a follower that is to be sent it, or the journal.

/// What a shard knows of the snapshots that its partitions put off.
struct PutOffSnapshots {
    /// Of all groups' entries since the start: by this a snapshot ages, as the journal grows by as much.
    var appliedBytes = 0

    /// When the last was put off; nil once all have been asked for.
    var latest: Tick?
}

extension Shard {
    /// Whether the flush that memory needs of a partition may go without a snapshot.
    func mayPutOffSnapshot(of group: Group) -> Bool {
        let snapshots = group.snapshots
        guard case .partition(let machine) = group.machine, let savedAt = snapshots.savedAt else {
            return false
        }
        let age = putOffSnapshots.appliedBytes - savedAt
        return snapshots.bytesSince < Limits.shortFlushBytes
            && age < settings.recordMemoryBytes * settings.snapshotAgeInRecordMemories
            && snapshots.outgoing.isEmpty && !group.raft.isDamaged && machine.onlyGainsSegments
    }

    /// Has the records up to `mark` written to segments, and no more than that.
    func flush(_ machine: PartitionMachine, of group: Group, upTo mark: SnapshotMark) {
        group.snapshots.isOnlyFlushing = true
        putOffSnapshots.latest = tick
        effects.snapshotJobs.append(.flush(group.id, mark, machine.replica))
    }

    /// The records are in segments, of which no snapshot knows yet.
    func flushed(_ mark: SnapshotMark, _ segments: SegmentManifest, in group: Group) {
        // One that began anew meanwhile has not asked for it.
        guard group.snapshots.saving == mark, case .partition(let machine) = group.machine else {
            return
        }
        group.snapshots.saving = nil
        group.snapshots.isOnlyFlushing = false
        machine.accept(segments)
        group.raft.snapshotTaken(mark)
        releaseSaved(machine, of: group)
        #if MARTLET_MUTANTS
        if settings.mutant == .flushIsMarkedAsSnapshot { noteMark(mark, in: group) }
        #endif
    }

    /// Once the load has ended nothing else would ask, and a start would have to go through all of it.
    func passTickForPutOffSnapshots() {
        guard let latest = putOffSnapshots.latest, tick > latest + Limits.ticksUntilOwedSnapshots
        else { return }
        putOffSnapshots.latest = nil
        for place in groups.indices where groups[place].owesSnapshot {
            groups[place].snapshots.isWanted = true
            touch(place)
        }
    }

    /// How long partitions alone make the journal, each flushed in its turn.
    var journalBytesOfPartitions: Int {
        let putOff = putOffSnapshots.latest == nil ? 0 : settings.snapshotAgeInRecordMemories + 1
        return settings.recordMemoryBytes * (Limits.recordMemoryExcess + putOff)
    }
}

extension Group {
    /// Whether Raft's log has let go of more than a snapshot covers, or will, and none is under way.
    var owesSnapshot: Bool {
        snapshots.isSaving
            ? snapshots.isOnlyFlushing : raft.snapshot.index > snapshots.savedIndex
    }

    /// Whether a snapshot would cover more than the last one does.
    var hasUnsavedEntries: Bool { raft.appliedIndex > snapshots.savedIndex }
}

extension PartitionMachine {
    /// Whether a flush would leave it all its segments: the snapshot on disk needs those that it names.
    fileprivate var onlyGainsSegments: Bool {
        !isBeingCompacted
            && segments.segments.first.map { $0.endOffset > partition.logStartOffset } ?? true
    }
}
