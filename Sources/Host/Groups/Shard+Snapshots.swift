internal import Bytes
internal import Controller
internal import Journal
internal import Model
internal import PeerWire
internal import RaftCore
internal import Segments
internal import Streams

// Snapshots: taken of a copy, off the shard; streamed to followers that are too far behind, a chunk
// at a time; and marked in the journal, which may then forget what they cover.
extension Shard {
    /// Takes a snapshot once enough was applied since the last, or if it holds up the journal.
    func considerSnapshot(_ group: Group) {
        sweepSegments(of: group)
        let snapshots = group.snapshots
        guard !snapshots.isSaving, snapshots.incoming == nil, !snapshots.isFileInUse else { return }
        let isNeeded = snapshots.isWanted || isSnapshotDue(group) || lacksFiles(group)
        guard isNeeded || snapshots.isFlushWanted else { return }
        #if MARTLET_MUTANTS
        let index = misnamedIndex(of: group)
        #else
        let index = group.raft.appliedIndex
        #endif
        // A snapshot that went further than this disk's log would leave a gap behind it.
        guard isCovered(index, in: group), let term = group.raft.term(at: index) else { return }
        let mark = SnapshotMark(
            index: index,
            term: term,
            configuration: configuration(at: index, of: group)
        )
        let isPutOff = !isNeeded && mayPutOffSnapshot(of: group)
        group.snapshots.saving = mark
        group.snapshots.isWanted = false
        group.snapshots.isFlushWanted = false
        group.snapshots.bytesSince = 0
        if case .partition(let machine) = group.machine {
            machine.prepareSnapshot(
                asLeader: group.raft.isLeader,
                keepingRest: !lacksMemory(forRestOf: machine)
            )
            if isPutOff { return flush(machine, of: group, upTo: mark) }
        }
        group.snapshots.entriesSince = 0
        group.snapshots.savedAt = putOffSnapshots.appliedBytes
        effects.snapshotJobs.append(.save(group.id, mark, group.machine.source))
    }

    /// Lets files go that no snapshot names any more, unless one of them may still be sent.
    private func sweepSegments(of group: Group) {
        guard group.snapshots.isSweepDue, !group.snapshots.isStreaming,
            case .partition(let machine) = group.machine
        else { return }
        group.snapshots.isSweepDue = false
        effects.snapshotJobs.append(.sweep(group.id, machine.segments))
    }

    #if MARTLET_MUTANTS
    private func misnamedIndex(of group: Group) -> LogIndex {
        let index = group.raft.appliedIndex
        if settings.mutant == .snapshotNamesEarlierIndex, index > group.raft.snapshot.index.next {
            return LogIndex(index.number - 1)
        }
        return index
    }
    #endif

    private func configuration(at index: LogIndex, of group: Group) -> GroupConfiguration {
        #if MARTLET_MUTANTS
        if settings.mutant == .snapshotHasLatestConfiguration { return group.raft.configuration }
        #endif
        return group.raft.configuration(at: index)
    }

    /// A snapshot writes the whole state: a large one waits until a good part of the last one's size
    /// was logged, so that writing it does not become the node's main work.
    private func isSnapshotDue(_ group: Group) -> Bool {
        let snapshots = group.snapshots
        guard
            snapshots.entriesSince >= settings.snapshotEntries
                || snapshots.bytesSince >= settings.snapshotBytes
        else { return false }
        let logged = snapshots.bytesSince + snapshots.entriesSince * Limits.entryOverheadBytes
        return logged >= snapshots.lastBytes / Limits.snapshotStateShare
    }

    /// Whether it is a new partition, whose first snapshot makes its folders.
    ///
    /// That costs the file system as much as several flushes. Left to the first of those it would be due when
    /// memory is short, for all partitions of a topic at once, and producers would wait for it.
    private func lacksFiles(_ group: Group) -> Bool {
        guard group.raft.snapshot.index == .zero, case .partition = group.machine else {
            return false
        }
        return group.raft.appliedIndex > .zero && !group.isMarkedDamaged
            && tick >= group.snapshots.retryAt
    }

    /// The journal cannot let go of its oldest files because of these groups, which write little.
    ///
    /// Not if the snapshot would be larger than what it frees: two large groups would make each other
    /// take snapshots without end. Nor of partitions while the journal is no longer than what they alone
    /// make it: thousands of them, each flushed in its turn, would always be holding one another up.
    func wantSnapshots(of ids: [GroupID], pinning bytes: Int) {
        let isLong = bytes > journalBytesOfPartitions
        for id in ids {
            withGroup(id) { group in
                if case .partition = group.machine, !isLong { return }
                guard !group.snapshots.isSaving else { return }
                let hasNews = group.hasUnsavedEntries
                if hasNews, group.snapshots.lastBytes <= bytes { group.snapshots.isWanted = true }
                if isLong, !hasNews || group.snapshots.incoming != nil { carryForward(group) }
            }
        }
    }

    /// Writes the entries behind a group's snapshot once more, so that the files that have them may go.
    ///
    /// No snapshot covers what is not known to be committed, and none is taken while one arrives. Either
    /// may last for hours, in which other groups write on. It is all of them in one batch, or nothing:
    /// an entry replaces those behind it.
    private func carryForward(_ group: Group) {
        guard !group.isMarkedDamaged else { return }
        let entries = group.raft.durableTail(upTo: Limits.carriedBytesMax - journal.gatheredBytes)
        #if MARTLET_MUTANTS
        if settings.mutant == .carriedEntriesLackTheLast {
            return journal.gather(entries.dropLast(), of: group.id)
        }
        #endif
        journal.gather(entries, of: group.id)
        counters.entriesCarried += UInt64(entries.count)
    }

    private func isCovered(_ index: LogIndex, in group: Group) -> Bool {
        #if MARTLET_MUTANTS
        if settings.mutant == .snapshotBeyondDurableLog { return true }
        #endif
        return index <= group.raft.durableIndex
    }

    func completedSnapshot(_ completion: StorageCompletion) {
        switch completion {
        case .snapshotSaved(let id, let mark, let byteCount, let segments):
            saved(mark, byteCount, segments, of: id)
        case .recordsFlushed(let id, let mark, let segments):
            withGroup(id) { flushed(mark, segments, in: $0) }
        case .snapshotNotSaved(let id, let mark, let reason):
            withGroup(id) { group in
                guard group.snapshots.saving == mark else { return }
                group.snapshots.saving = nil
                group.snapshots.isOnlyFlushing = false
                group.snapshots.savedAt = nil
                group.snapshots.retryAt = tick + settings.storageRetryTicks
                countUnsaved(group)
                putOffCompaction(of: group)
            }
            effects.facts.append(.snapshotFailed(id, reason))
        case .snapshotRead(let id, let mark, let offset, let totalBytes, let bytes, let target):
            withGroup(id) {
                sendChunk(mark, offset, of: totalBytes, bytes, to: target, in: $0)
            }
        case .snapshotUnreadable(let id, let mark, let target, let reason):
            withGroup(id) { group in
                pause(mark, to: target, in: group)
                // What cannot be read now may never be: a save that failed after its file had its
                // name has left the file before it unreadable.
                if group.hasUnsavedEntries { group.snapshots.isWanted = true }
            }
            effects.facts.append(.snapshotFailed(id, reason))
        case .snapshotChunkReceived(let id, let mark, let received):
            withGroup(id) { acknowledge(mark, received, in: $0) }
        case .snapshotReceived(let id, let mark, let source):
            withGroup(id) { install(mark, source, in: $0) }
        case .snapshotsDropped(let id): hasDeparted(id)
        case .snapshotsDistrusted: return
        case .snapshotChunkRefused(let id, let mark, let reason):
            withGroup(id) { refuseIncoming(mark, in: $0) }
            effects.facts.append(.snapshotFailed(id, reason))
        case .appended, .full, .failed, .pinned, .coldFiles, .scrubbed, .rotFound, .groupsDropped,
            .groupsNotDropped, .segmentsSwept:
            preconditionFailure("a completion of the journal's")
        }
    }

    private func withGroup(_ id: GroupID, _ body: (Group) -> Void) {
        guard let place = place(of: id) else { return }
        body(groups[place])
        touch(place)
    }

    private func saved(
        _ mark: SnapshotMark,
        _ byteCount: Int,
        _ segments: SegmentManifest,
        of id: GroupID
    ) {
        withGroup(id) { group in
            if case .partition(let machine) = group.machine {
                // One that began anew meanwhile has not taken it.
                guard group.snapshots.saving == mark else { return }
                if !segments.names(allOf: machine.segments) { group.snapshots.isSweepDue = true }
                machine.accept(segments)
            }
            group.snapshots.saving = nil
            group.snapshots.lastBytes = byteCount
            group.snapshots.savedIndex = max(group.snapshots.savedIndex, mark.index)
            group.raft.snapshotTaken(mark)
            if case .partition(let machine) = group.machine { releaseSaved(machine, of: group) }
            noteMark(mark, in: group)
        }
        goOnCompacting()
        effects.facts.append(.snapshotTaken(id, mark.index))
    }

    /// The journal hears of the snapshot with the batch that it gathers.
    func noteMark(_ mark: SnapshotMark, replacesLog: Bool = false, in group: Group) {
        journal.gather(
            JournalMark(
                group: group.id,
                index: mark.index,
                term: mark.term,
                replacesLog: replacesLog
            )
        )
        if group.snapshots.unmarked == nil, group.snapshots.marking == nil { marked.append(group) }
        group.snapshots.unmarked = mark
    }

    /// What was gathered is being written, and the marks with it.
    func marksGoToDisk() {
        for group in marked {
            group.snapshots.marking = group.snapshots.unmarked
            group.snapshots.unmarked = nil
        }
    }

    /// A batch is durable: files that its marks cover may go.
    func releaseMarked() {
        marked.removeAll { group in
            if let mark = group.snapshots.marking {
                effects.journalJobs.append(.release(group.id, upTo: mark.index))
            }
            group.snapshots.marking = nil
            return group.snapshots.unmarked == nil
        }
    }

    /// How fast this node sends copies of groups to others, all together.
    public var copyBytesPerSecond: Int {
        metadata?.throttle(of: node).map { Int(clamping: $0) } ?? settings.snapshotBytesPerSecond
    }

    /// A follower needs what the log no longer holds.
    func beginSnapshot(_ mark: SnapshotMark, to target: ReplicaID, in group: Group) {
        group.snapshots.outgoing.removeAll { $0.target == target }
        group.snapshots.outgoing.append(
            OutgoingSnapshot(
                target: target,
                mark: mark,
                term: group.raft.term,
                lastProgress: tick
            )
        )
        let place = group.snapshots.outgoing.count - 1
        guard case .partition = group.machine else { return readChunk(at: 0, of: place, in: group) }
        group.snapshots.outgoing[place].stage = .queued
        group.snapshots.outgoing[place].ticket = snapshotQueue.add(group.id)
    }

    /// Orders the next chunk, or has it wait until the throttle lets it go.
    func readChunk(at offset: UInt64, of place: Int, in group: Group) {
        guard throttle.isOpen else {
            group.snapshots.outgoing[place].stage = .throttled(offset: offset)
            return
        }
        throttle.spend(Limits.snapshotChunkBytes)
        group.snapshots.outgoing[place].stage = .reading
        let transfer = group.snapshots.outgoing[place]
        effects.snapshotJobs.append(
            .read(group.id, transfer.mark, offset: offset, target: transfer.target)
        )
    }

    /// Who waits for the throttle has not stalled.
    func readIfThrottled(_ place: Int, in group: Group) {
        guard case .throttled(let offset) = group.snapshots.outgoing[place].stage else { return }
        group.snapshots.outgoing[place].lastProgress = tick
        readChunk(at: offset, of: place, in: group)
    }

    private func sendChunk(
        _ mark: SnapshotMark,
        _ offset: UInt64,
        of totalBytes: UInt64,
        _ bytes: ByteSlice,
        to target: ReplicaID,
        in group: Group
    ) {
        guard
            let place = group.snapshots.outgoing.firstIndex(where: {
                $0.target == target && $0.mark.index == mark.index
            }), case .reading = group.snapshots.outgoing[place].stage
        else { return }
        group.snapshots.outgoing[place].stage = .sent
        // Partitions and coordinators are many, and most of their chunks are short.
        if group.placement.replicas != nil {
            throttle.giveBack(Limits.snapshotChunkBytes - bytes.count)
        }
        if case .partition(let machine) = group.machine, offset == 0 {
            let segmentBytes = UInt64(machine.segments.byteCount)
            group.snapshots.outgoing[place].fileEnd = totalBytes - min(segmentBytes, totalBytes)
        }
        let transfer = group.snapshots.outgoing[place]
        let chunk = SnapshotChunk(
            mark: mark,
            term: transfer.term,
            leader: ReplicaID(node.number),
            offset: offset,
            totalBytes: totalBytes,
            bytes: bytes
        )
        send(.snapshotChunk(group.id, chunk), to: NodeID(target.number))
    }

    /// The follower has written what it was sent.
    func accept(_ progress: SnapshotProgress, from node: NodeID, in group: Group) {
        let target = ReplicaID(node.number)
        guard
            let place = group.snapshots.outgoing.firstIndex(where: {
                $0.target == target && $0.mark.index == progress.index
            })
        else { return }
        group.snapshots.outgoing[place].lastProgress = tick
        let mark = group.snapshots.outgoing[place].mark
        switch progress.verdict {
        case .more:
            guard case .sent = group.snapshots.outgoing[place].stage else { return }
            group.snapshots.outgoing[place].received = progress.received
            readChunk(at: progress.received, of: place, in: group)
        case .done:
            group.snapshots.outgoing.remove(at: place)
            group.raft.snapshotSent(to: target, delivered: true)
        case .refused: pause(mark, to: target, in: group)
        }
    }

    /// Raft would begin anew with the next heartbeat, and fail for the same reason.
    private func pause(_ mark: SnapshotMark, to target: ReplicaID, in group: Group) {
        for place in group.snapshots.outgoing.indices
        where group.snapshots.outgoing[place].target == target
            && group.snapshots.outgoing[place].mark.index == mark.index
        {
            group.snapshots.outgoing[place].stage = .refused
            group.snapshots.outgoing[place].lastProgress = tick
        }
    }

    private func giveUp(_ mark: SnapshotMark, to target: ReplicaID, in group: Group) {
        guard
            let place = group.snapshots.outgoing.firstIndex(where: {
                $0.target == target && $0.mark.index == mark.index
            })
        else { return }
        group.snapshots.outgoing.remove(at: place)
        group.raft.snapshotSent(to: target, delivered: false)
    }

    func passTickForSnapshots(_ group: Group) {
        giveUpIncoming(group)
        guard !group.snapshots.outgoing.isEmpty else { return }
        for place in group.snapshots.outgoing.indices
        where group.snapshots.outgoing[place].ticket == nil {
            readIfThrottled(place, in: group)
        }
        let stall = UInt64(settings.snapshotStallTicks)
        for transfer in group.snapshots.outgoing
        where transfer.lastProgress.number + stall < tick.number {
            giveUp(transfer.mark, to: transfer.target, in: group)
        }
    }
}

extension GroupSnapshots {
    /// Whether a follower is being sent the last snapshot's file, so that a new one must not take its
    /// place.
    ///
    /// Not for the segments behind it: to send a large partition may take hours, in which memory would
    /// fill with what its producers bring.
    var isFileInUse: Bool {
        outgoing.contains { $0.isStreaming && $0.received < $0.fileEnd }
    }

    var isStreaming: Bool { outgoing.contains(where: \.isStreaming) }
}

extension OutgoingSnapshot {
    fileprivate var isStreaming: Bool {
        switch stage {
        case .reading, .throttled, .sent: true
        case .queued, .refused: false
        }
    }
}
