public import MartletModel
internal import MartletPeerWire
public import MartletRaftCore

/// The follower's side of a snapshot transfer.
///
/// Chunks are written in order. The replica's state is replaced only after the whole snapshot is durable
/// and has been verified.
public final class SnapshotInstaller {
    /// Whether the disk can take so many more bytes of a `FileBackedStateMachine`'s files.
    public var hasSpace: (_ byteCount: Int, Replica) -> Bool = { _, _ in true }

    private let context: ReplicationContext
    private let journal: JournalWriter
    private let peers: PeerMessenger
    private let scheduler: SnapshotScheduler
    private let repair: ReplicaRepair
    private let sleep: SleepLedger

    init(
        _ context: ReplicationContext,
        journal: JournalWriter,
        peers: PeerMessenger,
        scheduler: SnapshotScheduler,
        repair: ReplicaRepair,
        sleep: SleepLedger
    ) {
        self.context = context
        self.journal = journal
        self.peers = peers
        self.scheduler = scheduler
        self.repair = repair
        self.sleep = sleep
    }

    /// Accepts a snapshot of committed entries from `node`, as long as the replica applies nothing.
    public func expectBypass(from node: NodeID, in replica: Replica) {
        replica.snapshots.bypass = (node, replica.raft.appliedIndex)
    }

    /// A chunk was written.
    ///
    /// `received` may skip ahead over files that this disk already has; the others take `byteCount` bytes.
    public func didWrite(
        _ metadata: SnapshotMetadata,
        received: UInt64,
        needing byteCount: Int,
        in replica: Replica
    ) {
        guard var incoming = takeIncoming(metadata, in: replica) else { return }
        guard byteCount == 0 || hasSpace(byteCount, replica) else {
            let reason = "not enough disk space for \(byteCount) bytes of value files"
            context.report(.snapshotFailed(replica.id, reason))
            return reply(.refused, to: incoming, in: replica)
        }
        incoming.isWriting = false
        incoming.received = received
        replica.snapshots.incoming = incoming
        reply(.more, to: incoming, in: replica)
    }

    /// A chunk could not be written, or the snapshot is invalid.
    public func didFail(_ metadata: SnapshotMetadata, in replica: Replica) {
        if let incoming = takeIncoming(metadata, in: replica) {
            reply(.refused, to: incoming, in: replica)
        }
    }

    /// The whole snapshot is durable.
    public func install(
        _ snapshot: any MachineSnapshot,
        at metadata: SnapshotMetadata,
        in replica: Replica
    ) {
        guard let incoming = takeIncoming(metadata, in: replica) else { return }
        // A restart would load this snapshot, so older ones must not decide which files are deleted.
        let isFileBacked = replica.machine is any FileBackedStateMachine
        let reached = isFileBacked ? replica.raft.appliedIndex : replica.raft.commitIndex
        guard metadata.index > reached else {
            // The next snapshot deletes the files that came with this one.
            if incoming.fileEnd != nil { scheduler.request(replica) }
            return reply(.done, to: incoming, in: replica)
        }
        guard restore(replica, from: snapshot) else {
            return reply(.refused, to: incoming, in: replica)
        }
        replica.proposals.noteSnapshot()
        replica.snapshots.entriesSince = 0
        replica.snapshots.bytesSince = 0
        replica.snapshots.unsavedLogBytes = 0
        replica.snapshots.hasFailed = false
        replica.snapshots.savedIndex = metadata.index
        replica.snapshots.savedAt = nil
        // A bulk machine's next snapshot does not rewrite the files that came with this one.
        replica.snapshots.lastBytes =
            replica.bulkMachine == nil ? Int(clamping: incoming.fileEnd ?? incoming.received) : 0
        guard !replica.isRestoring else {
            repair.finishRestoration(of: replica, at: metadata)
            return reply(.done, to: incoming, in: replica)
        }
        // As in Raft, a log that agrees with the snapshot at its index keeps its later entries.
        let isInLog = replica.raft.term(at: metadata.index) == metadata.term
        journal.dropEntries(of: replica.id, upTo: isInLog ? metadata.index : LogIndex(.max))
        if metadata.index > replica.raft.commitIndex {
            replica.raft.snapshotReceived(metadata, from: incoming.leader, term: incoming.term)
        } else {
            replica.raft.skipCommitted(to: metadata)
        }
        precondition(replica.raft.appliedIndex == metadata.index, "Raft must adopt the snapshot")
        journal.add(metadata, replacesLog: !isInLog, of: replica)
        reply(.done, to: incoming, in: replica)
        context.report(.snapshotInstalled(replica.id, metadata.index))
    }

    func receive(_ chunk: SnapshotChunk, from node: NodeID, in replica: Replica) {
        if let restoration = replica.restoration {
            guard node == restoration.request?.source, chunk.leader == ReplicaID(node.number),
                chunk.metadata.index >= restoration.metadata.index
            else { return reply(.refused, chunk.metadata, received: 0, to: node, in: replica) }
            replica.restoration?.request = (node, context.tick)
        } else if chunk.leader != ReplicaID(node.number) || chunk.term < replica.raft.term
            || chunk.metadata.index <= reachedIndex(of: replica, for: node)
        {
            return reply(.done, chunk.metadata, received: chunk.totalBytes, to: node, in: replica)
        }
        guard replica.snapshots.incoming?.isWriting != true else { return }
        if chunk.offset == 0, !begin(chunk, in: replica) {
            return reply(.refused, chunk.metadata, received: 0, to: node, in: replica)
        }
        guard var incoming = replica.snapshots.incoming, incoming.metadata == chunk.metadata,
            incoming.leader == chunk.leader, incoming.received == chunk.offset
        else { return }
        incoming.received += UInt64(chunk.bytes.count)
        incoming.lastProgress = context.tick
        incoming.isWriting = true
        let stateBytes = min(incoming.fileEnd ?? .max, chunk.totalBytes)
        if replica.bulkMachine == nil, incoming.charge == nil, incoming.received >= stateBytes {
            // Replication must not wait for clients, so the pool cannot refuse.
            incoming.charge = PoolCharge(Int(stateBytes), to: context.settings.pools.requests)
        }
        replica.snapshots.incoming = incoming
        let range = SnapshotChunkRange(
            metadata: chunk.metadata,
            offset: chunk.offset,
            totalBytes: chunk.totalBytes
        )
        context.output.submit(.receive(replica.id, range, bytes: chunk.bytes))
    }

    /// Abandons a stalled transfer from a former leader, which would block this replica's own snapshots.
    ///
    /// The current leader's transfer stays, because it may be waiting for its throttle.
    func tick(_ replica: Replica) {
        guard let incoming = replica.snapshots.incoming, !incoming.isWriting,
            incoming.lastProgress + context.settings.snapshotStallTicks < context.tick
        else { return }
        let isCurrent =
            replica.raft.leader == incoming.leader && replica.raft.term == incoming.term
            && replica.raft.commitIndex < incoming.metadata.index
        if !isCurrent { replica.snapshots.incoming = nil }
    }

    /// Returns false if the transfer cannot start now.
    private func begin(_ chunk: SnapshotChunk, in replica: Replica) -> Bool {
        if let machine = replica.bulkMachine {
            guard machine.hasSpace(forCopyOf: Int(clamping: chunk.totalBytes)) else {
                let reason = "not enough disk space for a replica of \(chunk.totalBytes) bytes"
                context.report(.snapshotFailed(replica.id, reason))
                // An earlier, unfinished transfer must not block the snapshots that free space.
                replica.snapshots.incoming = nil
                return false
            }
            saveBeforeReceiving(replica)
        }
        let head = replica.machine is any FileBackedStateMachine ? BundleHead(of: chunk.bytes) : nil
        if head != nil { saveBeforeReceiving(replica) }
        // No snapshot is taken during a transfer, and the journal would keep everything for the owed one.
        guard !replica.owesSnapshot else {
            scheduler.request(replica)
            return false
        }
        replica.snapshots.incoming = IncomingSnapshot(
            metadata: chunk.metadata,
            leader: chunk.leader,
            term: chunk.term,
            received: 0,
            lastProgress: context.tick,
            isWriting: false,
            fileEnd: head?.fileEnd
        )
        return true
    }

    /// The index up to which the replica has no use for a snapshot from `node`.
    private func reachedIndex(of replica: Replica, for node: NodeID) -> LogIndex {
        guard let bypass = replica.snapshots.bypass, bypass == (node, replica.raft.appliedIndex)
        else { return replica.raft.commitIndex }
        return bypass.applied
    }

    /// A bulk transfer may take hours, during which unsaved data would hold memory and journal files.
    private func saveBeforeReceiving(_ replica: Replica) {
        guard !replica.raft.isDamaged, replica.hasUnsavedEntries, !replica.snapshots.isSaving else {
            return
        }
        replica.snapshots.incoming = nil
        scheduler.request(replica)
        scheduler.saveIfNeeded(replica)
    }

    private func takeIncoming(
        _ metadata: SnapshotMetadata,
        in replica: Replica
    ) -> IncomingSnapshot? {
        context.replicas.touch(replica)
        return replica.snapshots.incoming?.metadata == metadata
            ? replica.snapshots.incoming.take() : nil
    }

    private func restore(_ replica: Replica, from snapshot: any MachineSnapshot) -> Bool {
        guard replica.machine.restore(from: snapshot, in: replica) else { return false }
        if let time = replica.machine.time { replica.time.observe(time, at: context.now) }
        sleep.discard(replica)
        return true
    }

    private func reply(
        _ verdict: SnapshotProgress.Verdict,
        to incoming: IncomingSnapshot,
        in replica: Replica
    ) {
        let leader = NodeID(incoming.leader.number)
        reply(verdict, incoming.metadata, received: incoming.received, to: leader, in: replica)
    }

    private func reply(
        _ verdict: SnapshotProgress.Verdict,
        _ metadata: SnapshotMetadata,
        received: UInt64,
        to node: NodeID,
        in replica: Replica
    ) {
        let progress = SnapshotProgress(index: metadata.index, received: received, verdict: verdict)
        peers.send(.snapshotProgress(replica.id, progress), to: node)
    }
}
