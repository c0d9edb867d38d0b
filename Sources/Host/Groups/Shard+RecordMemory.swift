internal import Model
internal import RaftCore
internal import Segments
internal import Streams

// Records in memory. All partitions of a node share one budget: above about half they let go of what
// is in segments, but for an equal share each, which is for consumers that are nearly there; and those
// that hold the most write theirs to segments. A partition's own log holds the same bytes, and goes with
// them.

extension Shard {
    /// Bytes of records in this node's memory, over all partitions.
    public var recordBytes: Int { recordMemoryUsed }

    /// Whether records come faster than the disk takes them: whoever brings more should wait.
    ///
    /// Not if there is no space for them, which he should rather hear. The last sixth is for what is
    /// under way, which is counted only once it is applied.
    public var isRecordMemoryShort: Bool {
        !journal.isFull && diskPressure == .normal
            && (recordMemoryUsed > settings.recordMemoryBytes / 6 * 5
                || journal.gatheredBytes > Limits.gatheredBytesMax / 2)
    }

    /// Whether segments are written more slowly than records come: if those who need not wait for the disks
    /// do so from here on, nobody has to be held up for seconds.
    var isRecordMemoryFilling: Bool { recordMemoryUsed > settings.recordMemoryBytes / 4 * 3 }

    /// Whether there are many who did not wait: nobody may bring more.
    public var isRecordMemoryFull: Bool {
        recordMemoryUsed > settings.recordMemoryBytes * Limits.recordMemoryExcess
    }

    /// Whether a leader's message is treated as lost, as its records find no memory here.
    ///
    /// Leaders go on with any majority, so nothing else holds back what they send to a node whose segments
    /// are slow. They send it again, or later their segments. Only while memory is being freed: else there
    /// would be nothing to wait for.
    func lacksMemory(for message: Message, in group: Group) -> Bool {
        guard recordMemoryUsed > settings.recordMemoryBytes, isFlushingRecords,
            case .partition = group.machine,
            case .append(let append) = message.body
        else { return false }
        return append.entries.contains { $0.kind == .command }
    }

    /// Whether a snapshot must leave nothing of a partition's records in memory, however few they are: the
    /// rests of very many partitions would be all of it, and producers wait for ever.
    func lacksMemory(forRestOf machine: PartitionMachine) -> Bool {
        machine.unflushedBytes > settings.recordMemoryBytes / Limits.recordRestsShare / groupCount
    }

    /// Brings the sum up to date after a partition has changed.
    func countRecords(of group: Group) {
        guard case .partition(let machine) = group.machine else { return }
        // What was deleted is in the log until the next snapshot.
        let held = max(machine.partition.byteCount, group.snapshots.bytesSince)
        recordMemoryUsed += held - machine.countedBytes
        machine.countedBytes = held
    }

    func forgetRecords(of group: Group) {
        guard case .partition(let machine) = group.machine else { return }
        recordMemoryUsed -= machine.countedBytes
        machine.countedBytes = 0
    }

    /// Above it, memory is freed; the rest is for what comes meanwhile.
    ///
    /// A few partitions free theirs all at once, when a long flush ends. Many do so bit by bit and need
    /// less to spare, while each of their short flushes is the longer for what they may hold.
    private var recordMemoryMark: Int {
        let all = settings.recordMemoryBytes
        return recordHolderCount < Limits.recordHoldersMany ? all / 2 : all / 8 * 5
    }

    func passTickForRecords() {
        isFlushingRecords = false
        guard recordMemoryUsed > recordMemoryMark else { return }
        var holders: [(place: Int, machine: PartitionMachine)] = []
        for place in groups.indices {
            guard case .partition(let machine) = groups[place].machine, machine.countedBytes > 0
            else { continue }
            holders.append((place, machine))
        }
        recordHolderCount = holders.count
        recordShare = settings.recordMemoryBytes / 4 / max(1, holders.count)
        for (place, machine) in holders where machine.countedBytes > recordShare {
            machine.release(keeping: recordShare)
            groups[place].raft.compactLog(keeping: recordShare)
            countRecords(of: groups[place])
        }
        guard recordMemoryUsed > recordMemoryMark else { return }
        // A little more than need be, so that many share their syncs.
        flushLargest(of: holders, until: recordMemoryMark - settings.recordMemoryBytes / 8)
    }

    /// Has those that hold the most written to segments, and not all of them.
    ///
    /// A flush costs the same few syncs however much it writes: of thousands of partitions that grow
    /// alike each has twice as much by its turn as if all went at once.
    private func flushLargest(
        of holders: [(place: Int, machine: PartitionMachine)],
        until limit: Int
    ) {
        var excess = recordMemoryUsed - limit
        var waiting: [(byteCount: Int, place: Int)] = []
        for (place, machine) in holders {
            let group = groups[place]
            if group.snapshots.isSaving {
                excess -= machine.countedBytes
                isFlushingRecords = true
            } else if tick >= group.snapshots.retryAt, group.snapshots.bytesSince > 0,
                group.raft.appliedIndex > group.raft.snapshot.index
            {
                waiting.append((group.snapshots.bytesSince, place))
            }
        }
        guard excess > 0 else { return }
        waiting.sort { ($0.byteCount, $1.place) > ($1.byteCount, $0.place) }
        for (byteCount, place) in waiting {
            groups[place].snapshots.isFlushWanted = true
            touch(place)
            excess -= byteCount
            guard excess > 0 else { return }
        }
    }

    /// What is in segments now need not be in memory any longer, if that is short.
    func releaseSaved(_ machine: PartitionMachine, of group: Group) {
        // Its entries weigh more than others', and whoever lacks them is sent no more than those.
        group.raft.compactLog(keeping: recordShare)
        if recordMemoryUsed > settings.recordMemoryBytes / 2 {
            machine.release(keeping: recordShare)
        }
        countRecords(of: group)
    }

    /// They are to be written later, and weigh what they did.
    func countUnsaved(_ group: Group) {
        guard case .partition(let machine) = group.machine else { return }
        group.snapshots.bytesSince = max(group.snapshots.bytesSince, machine.unflushedBytes)
    }
}

extension PartitionMachine {
    /// Of records that are in memory only.
    fileprivate var unflushedBytes: Int {
        partition.byteCount(from: segments.endOffset ?? .zero)
    }

    /// Lets go of records that are in segments, but for about the last `byteCount`.
    func release(keeping byteCount: Int) {
        guard let end = segments.endOffset else { return }
        partition.release(before: end, keeping: byteCount)
    }
}
