public import MartletModel
internal import MartletPeerWire
public import MartletRaftCore

/// Streams snapshots to followers that need entries which the log no longer has.
///
/// Bulk snapshots are queued and sent a few at a time. A replica that is being sent is not flushed on
/// either side, so it holds memory and old journal files, whereas a queued one holds nothing.
public final class SnapshotSender {
    /// Transfers that wait for each other.
    ///
    /// Learners are apart, so that a long move never delays a voter.
    private struct Lane: Hashable {
        let target: ReplicaID
        let isVoter: Bool
    }

    private let context: ReplicationContext
    private let peers: PeerMessenger
    private let scheduler: SnapshotScheduler
    private var throttle: SnapshotThrottle

    /// Bulk transfers, oldest first.
    ///
    /// An entry whose transfer has ended is removed at the next tick.
    private var queue: [(replica: Replica, ticket: UInt64)] = []
    private var lastTicket: UInt64 = 0

    /// The other transfers that wait for the throttle, longest first.
    ///
    /// Without this order, a follower that needs one snapshot after another would starve all other groups.
    private var throttled: [(replica: Replica, target: ReplicaID)] = []

    /// Whether `queue` precedes `throttled` the next time that the throttle opens; they take turns.
    private var isQueueFirst = false

    /// The last tick at which a transfer asked for bandwidth.
    private var lastActive: Tick?

    init(_ context: ReplicationContext, peers: PeerMessenger, scheduler: SnapshotScheduler) {
        self.context = context
        self.peers = peers
        self.scheduler = scheduler
        throttle = SnapshotThrottle(tickNanoseconds: context.settings.tickNanoseconds)
    }

    /// Whether a transfer has used or awaited bandwidth within about the last election timeout.
    public var isActive: Bool {
        lastActive.map { context.tick <= $0 + context.settings.raft.electionTicks } ?? false
    }

    /// A chunk that was requested for `target` has been read.
    public func didRead(
        _ range: SnapshotChunkRange,
        bytes: ByteSlice,
        for target: ReplicaID,
        in replica: Replica
    ) {
        context.replicas.touch(replica)
        guard let index = transfer(of: range.metadata.index, to: target, in: replica),
            case .reading = replica.snapshots.outgoing[index].stage
        else { return }
        replica.snapshots.outgoing[index].stage = .sent
        if let machine = replica.bulkMachine, range.offset == 0 {
            let storedBytes = min(UInt64(machine.storedByteCount), range.totalBytes)
            replica.snapshots.outgoing[index].fileEnd = range.totalBytes - storedBytes
        } else if range.offset == 0, let head = BundleHead(of: bytes),
            let machine = replica.machine as? any FileBackedStateMachine
        {
            // Completions arrive in order, so the machine's files are those of the snapshot that was read.
            replica.snapshots.outgoing[index].pin = machine.pinFiles()
            replica.snapshots.outgoing[index].fileEnd = head.fileEnd
        }
        // Placed groups and value files are many, and most of their chunks are short.
        if replica.placement.replicas != nil || replica.snapshots.outgoing[index].pin != nil {
            throttle.refund(ReplicationLimits.snapshotChunkBytes - bytes.count)
        }
        // The snapshot's file is not read again, so a silent follower must not delay a flush.
        if replica.snapshots.outgoing[index].pin != nil,
            range.offset + UInt64(bytes.count) >= replica.snapshots.outgoing[index].fileEnd
        {
            replica.snapshots.outgoing[index].fileEnd = 0
        }
        let chunk = SnapshotChunk(
            metadata: range.metadata,
            term: replica.snapshots.outgoing[index].term,
            leader: context.replicaID,
            offset: range.offset,
            totalBytes: range.totalBytes,
            bytes: bytes
        )
        peers.send(.snapshotChunk(replica.id, chunk), to: NodeID(target.number))
    }

    /// A chunk could not be read.
    public func didFailToRead(
        _ metadata: SnapshotMetadata,
        for target: ReplicaID,
        in replica: Replica
    ) {
        context.replicas.touch(replica)
        if let index = transfer(of: metadata.index, to: target, in: replica) {
            pause(index, in: replica)
        }
        // The file may never be readable again: a save that failed after its rename has replaced it.
        if replica.hasUnsavedEntries { scheduler.request(replica) }
    }

    /// Sends a snapshot to a peer that has lost its own at `metadata`; this replica need not lead.
    ///
    /// The peer asks again, so this may only prepare a snapshot that is recent enough.
    public func replace(_ metadata: SnapshotMetadata, on node: NodeID, from replica: Replica) {
        let target = ReplicaID(node.number)
        guard !replica.raft.isDamaged else { return }
        replica.raft.learnCommit(metadata.index, term: metadata.term)
        context.replicas.touch(replica)
        guard replica.snapshots.savedIndex >= metadata.index else {
            if replica.raft.commitIndex >= metadata.index, !replica.snapshots.isSaving {
                scheduler.request(replica)
            }
            return
        }
        // A queued transfer keeps its place.
        let isQueued = replica.snapshots.outgoing.contains {
            if case .queued = $0.stage { $0.target == target } else { false }
        }
        if !isQueued { begin(replica.raft.snapshot, to: target, in: replica) }
    }

    /// Sends a snapshot to a peer that has committed `indexes` but cannot apply the first of them.
    ///
    /// This replica need not lead. The peer asks again, so this may only prepare the snapshot.
    public func bypass(_ indexes: ClosedRange<LogIndex>, on node: NodeID, from replica: Replica) {
        guard !replica.raft.isDamaged, !replica.snapshots.isSaving,
            replica.raft.appliedIndex >= indexes.lowerBound
        else { return }
        let metadata = replica.raft.snapshot
        guard metadata.index >= indexes.lowerBound else { return scheduler.request(replica) }
        // The peer takes the sender of a snapshot beyond its commit index for the leader.
        guard metadata.index <= indexes.upperBound || replica.isLeader else { return }
        context.replicas.touch(replica)
        begin(metadata, to: ReplicaID(node.number), in: replica)
    }

    func begin(_ metadata: SnapshotMetadata, to target: ReplicaID, in replica: Replica) {
        replica.snapshots.outgoing.removeAll { $0.target == target }
        replica.snapshots.outgoing.append(
            OutgoingSnapshot(
                target: target,
                metadata: metadata,
                term: replica.raft.term,
                lastProgress: context.tick
            )
        )
        let index = replica.snapshots.outgoing.count - 1
        guard replica.bulkMachine != nil else {
            // Jobs run in order, so a snapshot in progress is the newest by the time of the read.
            replica.snapshots.outgoing[index].metadata =
                replica.snapshots.saving?.metadata ?? metadata
            return readChunk(at: 0, index, in: replica)
        }
        lastTicket += 1
        replica.snapshots.outgoing[index].stage = .queued
        replica.snapshots.outgoing[index].ticket = lastTicket
        queue.append((replica, lastTicket))
    }

    func receive(_ progress: SnapshotProgress, from node: NodeID, in replica: Replica) {
        let target = ReplicaID(node.number)
        guard let index = transfer(of: progress.index, to: target, in: replica) else { return }
        replica.snapshots.outgoing[index].lastProgress = context.tick
        switch progress.verdict {
        case .more:
            guard case .sent = replica.snapshots.outgoing[index].stage else { return }
            replica.snapshots.outgoing[index].received = progress.received
            readChunk(at: progress.received, index, in: replica)
        case .done:
            replica.snapshots.outgoing.remove(at: index)
            replica.raft.snapshotSent(to: target, delivered: true)
            // A bulk machine's next transfer is incremental, and its flushes must not wait.
            guard replica.bulkMachine == nil else { return }
            replica.snapshots.catchingUp.append(
                CatchingUpFollower(target: target, lag: .max, lastProgress: context.tick)
            )
            trackCatchUp(in: replica)
        case .refused: pause(index, in: replica)
        }
    }

    /// Renews the throttle's allowance, and gives it first to bulk snapshots whose file is half sent.
    ///
    /// Such a replica cannot be flushed, so its producers would soon be rejected.
    func beginTick(bytesPerSecond: Int) {
        throttle.passTick(bytesPerSecond: bytesPerSecond)
        for (replica, ticket) in queue where throttle.isOpen && !replica.isClosed {
            let index = replica.snapshots.outgoing.firstIndex {
                $0.ticket == ticket && $0.received < $0.fileEnd
            }
            if let index { resumeIfThrottled(index, in: replica) }
        }
        if throttle.isOpen, !throttled.isEmpty {
            if isQueueFirst { finishTick() }
            isQueueFirst.toggle()
        }
        while throttle.isOpen, !throttled.isEmpty {
            let (replica, target) = throttled.removeFirst()
            let index = replica.snapshots.outgoing.firstIndex { $0.target == target }
            if let index, !replica.isClosed { resumeIfThrottled(index, in: replica) }
        }
    }

    /// Resumes the replica's unqueued transfers, and abandons those that have stalled.
    func tick(_ replica: Replica) {
        if !replica.snapshots.catchingUp.isEmpty { trackCatchUp(in: replica) }
        guard replica.snapshots.hasOutgoing else { return }
        for index in replica.snapshots.outgoing.indices
        where replica.snapshots.outgoing[index].ticket == nil {
            resumeIfThrottled(index, in: replica)
        }
        for transfer in replica.snapshots.outgoing
        where transfer.lastProgress + context.settings.snapshotStallTicks < context.tick {
            replica.snapshots.outgoing.removeAll { $0.target == transfer.target }
            replica.raft.snapshotSent(to: transfer.target, delivered: false)
        }
    }

    /// Forgets the followers that have caught up or no longer gain, and all once this replica does not lead.
    private func trackCatchUp(in replica: Replica) {
        let applied = replica.raft.appliedIndex.number
        replica.snapshots.catchingUp = replica.snapshots.catchingUp.compactMap { follower in
            guard let held = replica.raft.heldIndex(of: follower.target) else { return nil }
            let lag = applied - min(held.number, applied)
            guard lag > context.settings.raft.catchUpEntries else { return nil }
            if lag < follower.lag {
                return CatchingUpFollower(
                    target: follower.target,
                    lag: lag,
                    lastProgress: context.tick
                )
            }
            let isStalled =
                follower.lastProgress + context.settings.snapshotStallTicks < context.tick
            return isStalled ? nil : follower
        }
        context.replicas.touch(replica)
    }

    /// Gives the remaining allowance to the queue, oldest first.
    func finishTick() {
        guard !queue.isEmpty else { return }
        var running: [Lane: Int] = [:]
        queue = queue.filter { replica, ticket in
            guard !replica.isClosed,
                let index = replica.snapshots.outgoing.firstIndex(where: { $0.ticket == ticket })
            else { return false }
            let target = replica.snapshots.outgoing[index].target
            let lane = Lane(target: target, isVoter: replica.raft.configuration.isVoter(target))
            switch replica.snapshots.outgoing[index].stage {
            case .paused: return false
            case .reading, .throttled, .sent: resumeIfThrottled(index, in: replica)
            case .queued:
                let hasRoom = running[lane, default: 0] < ReplicationLimits.bulkTransfersPerNodeMax
                guard start(index, in: replica, if: hasRoom) else { return true }
            }
            running[lane, default: 0] += 1
            return true
        }
    }

    private func start(_ index: Int, in replica: Replica, if hasRoom: Bool) -> Bool {
        replica.snapshots.outgoing[index].lastProgress = context.tick
        guard !replica.owesSnapshot else {
            // No snapshot file has what the follower lacks yet.
            if context.tick >= replica.snapshots.retryAt { scheduler.request(replica) }
            return false
        }
        guard throttle.isOpen, hasRoom else { return false }
        // Jobs run in order, so a snapshot in progress is the newest by the time of the read.
        let metadata = replica.snapshots.saving?.metadata ?? replica.raft.snapshot
        replica.snapshots.outgoing[index].metadata = metadata
        readChunk(at: 0, index, in: replica)
        return true
    }

    private func transfer(of index: LogIndex, to target: ReplicaID, in replica: Replica) -> Int? {
        replica.snapshots.outgoing.firstIndex { $0.target == target && $0.metadata.index == index }
    }

    private func readChunk(at offset: UInt64, _ index: Int, in replica: Replica) {
        lastActive = context.tick
        guard throttle.isOpen else {
            let transfer = replica.snapshots.outgoing[index]
            if case .throttled = transfer.stage { return }
            replica.snapshots.outgoing[index].stage = .throttled(offset: offset)
            if transfer.ticket == nil { throttled.append((replica, transfer.target)) }
            return
        }
        throttle.spend(ReplicationLimits.snapshotChunkBytes)
        replica.snapshots.outgoing[index].stage = .reading
        let transfer = replica.snapshots.outgoing[index]
        context.output.submit(
            .read(replica.id, transfer.metadata, offset: offset, target: transfer.target)
        )
    }

    /// Waiting for the throttle does not count as stalling.
    private func resumeIfThrottled(_ index: Int, in replica: Replica) {
        guard case .throttled(let offset) = replica.snapshots.outgoing[index].stage else { return }
        replica.snapshots.outgoing[index].lastProgress = context.tick
        readChunk(at: offset, index, in: replica)
    }

    /// Delays the retry, which Raft would start with its next heartbeat and which would fail again.
    private func pause(_ index: Int, in replica: Replica) {
        replica.snapshots.outgoing[index].stage = .paused
        replica.snapshots.outgoing[index].pin = nil
        replica.snapshots.outgoing[index].lastProgress = context.tick
    }
}
