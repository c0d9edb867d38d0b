public import MartletModel
public import MartletPeerWire
public import MartletRaftCore

/// Replicates all Raft groups of one shard, whatever their state machines are.
///
/// Inputs (proposals, peer items, storage completions, ticks) only touch replicas. A turn then steps each
/// touched replica and produces one journal batch and one frame per peer:
///
///     inputs → step → one append and one sync, one frame per peer
///            → on durable: acknowledge, commit, apply, answer
///
/// The engine does no I/O, has no clock and is not `Sendable`.
public final class ReplicationEngine {
    public let context: ReplicationContext
    public let peers: PeerMessenger
    public let journal: JournalWriter
    public let flow: FlowControl
    public let repair: ReplicaRepair
    public let proposals: ProposalPipeline

    /// Called with each append of a leader that a replica has accepted.
    public var didAcceptAppend: (AppendEntries, Replica) -> Void = { _, _ in }

    public let reads: ReadIndexPipeline
    public let readiness: ReadinessTracker
    public let snapshots: SnapshotScheduler
    public let logThrottle: LogThrottle
    public let snapshotSender: SnapshotSender
    public let snapshotInstaller: SnapshotInstaller
    public let pacer: ElectionPacer
    public let transfers: LeadershipTransfers
    public let eligibility: LeadershipEligibility
    public let sleep: SleepLedger

    /// The number of consecutive ticks that came at least a whole tick late.
    public private(set) var lateTicks = 0

    private let batcher: ProposalBatcher
    private let seed: UInt64
    private var nextTickAt: Instant?

    /// Above every sequence number of a closed replica.
    ///
    /// If its group moves back here, the leader would take repeated numbers for duplicates.
    private var unusedSequence: UInt64 = 0

    /// `seed` randomizes election timeouts.
    public init(
        node: NodeID,
        boots: UInt64,
        settings: ReplicationSettings,
        seed: UInt64,
        output: any ReplicationOutput
    ) {
        self.seed = seed
        context = ReplicationContext(node: node, boots: boots, settings: settings, output: output)
        batcher = ProposalBatcher(context)
        peers = PeerMessenger(context)
        sleep = SleepLedger(context)
        journal = JournalWriter(context)
        flow = FlowControl(context)
        repair = ReplicaRepair(context, journal: journal)
        logThrottle = LogThrottle(context)
        proposals = ProposalPipeline(
            context,
            journal: journal,
            peers: peers,
            repair: repair,
            logThrottle: logThrottle
        )
        pacer = ElectionPacer(context, peers: peers)
        readiness = ReadinessTracker(context, repair: repair, pacer: pacer)
        reads = ReadIndexPipeline(context, peers: peers, repair: repair, readiness: readiness)
        snapshots = SnapshotScheduler(context, journal: journal)
        snapshotSender = SnapshotSender(context, peers: peers, scheduler: snapshots)
        snapshotInstaller = SnapshotInstaller(
            context,
            journal: journal,
            peers: peers,
            scheduler: snapshots,
            repair: repair,
            sleep: sleep
        )
        transfers = LeadershipTransfers(context)
        eligibility = LeadershipEligibility(context, journal: journal, transfers: transfers)
    }

    public var replicas: ReplicaTable { context.replicas }

    /// Whether `step` or `flush` would do anything.
    public var hasWork: Bool { replicas.hasTouched || journal.hasWork || peers.hasPendingItems }

    /// When `step` must be called again, even if no input or tick comes first.
    public var deadline: Instant? { batcher.deadline }

    /// Opens a replica whose machine holds the state at `stored.restored.snapshot`.
    @discardableResult
    public func open(
        _ id: GroupID,
        machine: any ReplicatedStateMachine,
        from stored: StoredReplica,
        placement: GroupPlacement = GroupPlacement()
    ) -> Replica {
        var restored = stored.restored
        if stored.isDamaged, restored.repair == nil { restored.repair = repair.recoveryRepairID }
        var raftSettings = context.settings.raft
        raftSettings.tellsCommitsAtOnce = machine.traits.isReadOnFollowers
        let raft = Raft(
            replica: context.replicaID,
            restored: restored,
            settings: raftSettings,
            seed: seed &+ id.number &* 0x9e37_79b9_7f4a_7c15
        )
        let slot = replicas.nextSlot
        let replica = Replica(
            id: id,
            slot: slot,
            machine: machine,
            raft: raft,
            boots: context.boots
        )
        if unusedSequence > replica.proposals.nextSequence {
            replica.proposals = ProposalTracker(firstSequence: unusedSequence)
        }
        replica.placement = placement
        replica.repair.isArriving = stored.isArriving
        replica.snapshots.lastBytes = stored.snapshotBytes
        replica.snapshots.savedIndex = restored.snapshot.index
        if let time = machine.time { replica.time.observe(time, at: .zero) }
        replica.time.begin(at: context.now)
        sleep.didOpen(replica)
        readiness.didOpen(replica, storedCommit: restored.hardState.commitIndex)
        replicas.insert(replica)
        defer { machine.didOpen(replica) }
        if let log = stored.intactLog {
            // The journal stays as it is, so that a restart finds the same log.
            replica.repair.restoration = SnapshotRestoration(log: log)
            context.report(.snapshotLost(id, log.snapshot.index))
            return replica
        }
        // A crash between a snapshot's rename and its marker would leave a gap before new entries, and the
        // journal may hold entries of a log that the snapshot replaced.
        if raft.snapshot.index > .zero {
            let replacesLog = raft.lastIndex == raft.snapshot.index
            journal.add(raft.snapshot, replacesLog: replacesLog, of: replica)
        }
        if raft.isDamaged { repair.begin(replica) }
        pacer.didOpen(replica)
        return replica
    }

    /// Removes a replica from memory and fails its pending requests.
    ///
    /// Its files are not touched.
    ///
    /// It must not be called during a step.
    public func close(_ replica: Replica, failingWith refusal: Refusal) {
        proposals.failAll(in: replica, with: refusal)
        reads.failAll(in: replica, with: refusal)
        transfers.finish(replica, .refused(refusal))
        replica.machine.willClose(replica, failingWith: refusal)
        unusedSequence = max(unusedSequence, replica.proposals.nextSequence)
        logThrottle.forget(replica)
        journal.forget(replica)
        sleep.discard(replica)
        replicas.remove(replica)
        context.cluster.didClose(replica)
    }

    /// Wakes the quiescent groups that this shard leads and that match, each in its turn.
    public func wakeLeaders(where matches: (Replica) -> Bool = { _ in true }) {
        for replica in replicas
        where replica.isLeader && replica.raft.isQuiescent && matches(replica) {
            pacer.wakeLeader(replica)
        }
    }

    /// Starts elections in the groups that `node` leads, because its port refuses connections.
    public func failOver(from node: NodeID) {
        if peers.isEnabled { pacer.failOver(from: node) }
    }

    /// Handles an item that a peer has sent for a group.
    ///
    /// Items for unknown groups are dropped.
    public func receive(_ item: PeerItem, for group: GroupID, from node: NodeID) {
        guard peers.isEnabled, let replica = replicas[group], !replica.isLeaving else { return }
        switch item {
        case .raft(_, let message): receive(message, from: node, in: replica)
        case .proposal(_, let proposal): proposals.receive(proposal, from: node, in: replica)
        case .proposalRefused(_, let sequence, let reason):
            proposals.receiveRefusal(of: sequence, reason, in: replica)
        case .proposalReturned(_, let sequence, let payload):
            proposals.receiveReturn(of: sequence, payload, in: replica)
        case .read(_, let sequence, let isWitness):
            reads.receiveRequest(sequence, from: node, isWitness: isWitness, in: replica)
        case .readReply(_, let sequence, let index):
            reads.finishRound(sequence, at: index, in: replica)
        case .witnessedReadReply(_, let sequence, let index, let term):
            reads.finishRound(sequence, at: replica.raft.witnesses(term) ? index : nil, in: replica)
        case .snapshotChunk(_, let chunk):
            // Raft would ignore such a snapshot after the state machine had been replaced.
            guard chunk.metadata.isPlausible(in: chunk.term) else { return }
            if chunk.term >= replica.raft.term, chunk.metadata.index > replica.raft.commitIndex {
                readiness.didFallBehind(replica)
                journal.noteLeftBehind(replica)
            }
            snapshotInstaller.receive(chunk, from: node, in: replica)
        case .snapshotProgress(_, let progress):
            snapshotSender.receive(progress, from: node, in: replica)
        case .nodeHeartbeat, .watermark, .leads, .note:
            preconditionFailure("node-level items belong to the control plane")
        }
        replicas.touch(replica)
    }

    /// The journal's append in flight is durable.
    public func didAppend() {
        journal.didAppend { replica, receipt in
            replica.raft.persisted(receipt.receipt)
            replica.stageTimer?.didSync(upTo: replica.raft.durableIndex)
            send(receipt.messages, in: replica)
            replicas.touch(replica)
        }
    }

    /// Ends a turn: emits the frames and starts the next journal append.
    public func flush() {
        peers.flush()
        journal.flush()
    }

    private func receive(_ message: Message, from node: NodeID, in replica: Replica) {
        guard message.source == ReplicaID(node.number), !replica.isRestoring else { return }
        if case .timeoutNow = message.body,
            !eligibility.isEligible || !replica.machine.canLead
                || replica.recordCondition == .damaged || logThrottle.preventsLeading(replica)
        {
            return replica.raft.decline(message)
        }
        if case .append(let append) = message.body {
            guard replica.machine.accepts(append, in: replica),
                logThrottle.accepts(append, in: replica)
            else { return }
            didAcceptAppend(append, replica)
        }
        pacer.willReceiveMessage(in: replica)
        replica.raft.step(message)
        readiness.didReceive(message, in: replica)
        if case .requestVote = message.body { sleep.didReceiveVoteRequest(from: node, in: replica) }
    }

    private func send(_ messages: [Message], in replica: Replica) {
        for message in messages {
            if case .installSnapshot(let metadata) = message.body {
                snapshotSender.begin(metadata, to: message.target, in: replica)
            } else {
                peers.send(.raft(replica.id, message), to: NodeID(message.target.number))
            }
        }
    }
}

// Time.
extension ReplicationEngine {
    /// Updates the clock that timestamps commands, without running a tick.
    public func noteTime(_ now: Instant) {
        guard now > context.now else { return }
        if nextTickAt != nil { readiness.didPass(nanoseconds: now.number - context.now.number) }
        sleep.didPass(nanoseconds: now.number - context.now.number)
        context.now = now
    }

    /// Updates the clock.
    ///
    /// Returns true if a tick has begun, which the caller must end with `finishTick`.
    ///
    /// The first call always ticks, so that the only voter of a group leads at once. After a pause only one
    /// tick passes, because the shard cannot know how long the other nodes waited.
    public func beginTick(at now: Instant) -> Bool {
        noteTime(now)
        let length = context.settings.tickNanoseconds
        if let due = nextTickAt {
            guard now >= due else { return false }
            lateTicks = now >= due + length ? lateTicks + 1 : 0
        } else {
            for replica in replicas { replica.time.begin(at: now) }
        }
        nextTickAt = now + length
        context.tick = context.tick.next
        return true
    }

    /// Ticks the awake replicas; quiescent ones cost nothing.
    ///
    /// `isStarved` says that this shard gets much less CPU time than another node does.
    public func finishTick(snapshotBytesPerSecond: Int, isStarved: Bool) {
        snapshotSender.beginTick(bytesPerSecond: snapshotBytesPerSecond)
        // After a pause, all deadlines may have passed; their work must not delay Raft's timers.
        replicas.touchDue(at: context.now, countMax: 2 * context.settings.electionsInFlightMax)
        replicas.tickAwake { replica in
            tick(replica)
            return !(replica.raft.isQuiescent || replica.isAwaitingTurn) || !replica.isIdle
        }
        snapshotSender.finishTick()
        snapshots.tick()
        logThrottle.tick()
        journal.tick()
        flow.finishTick()
        transfers.tick(isResigning: !eligibility.isEligible)
        eligibility.tick(isStarved: isStarved)
    }

    private func tick(_ replica: Replica) {
        if replica.waitsForLeader { replica.raft.wake() }
        pacer.tick(replica)
        tickRaft(replica)
        repair.tick(replica)
        proposals.tick(replica)
        flow.tick(replica)
        replica.stageTimer?.sweep(replica, at: context.tick)
        reads.tick(replica)
        readiness.tick(replica)
        replica.machine.tick(replica)
        snapshotInstaller.tick(replica)
        snapshotSender.tick(replica)
        if replica.snapshots.isSaving { logThrottle.recount(replica) }
        if logThrottle.preventsLeading(replica) { transfers.yield(replica, reason: .diskStalled) }
        context.cluster.tick(replica)
        sleep.update(replica)
        if needsStep(replica) { replicas.touch(replica) }
    }

    private func tickRaft(_ replica: Replica) {
        // A shard that may not send yet must not time out waiting for answers.
        guard peers.isEnabled, !replica.isRestoring, !replica.isAwaitingTurn else { return }
        let (cluster, own) = (context.cluster, context.replicaID)
        if replica.isLeader, cluster.hasDesiredMembers(replica),
            replica.raft.canQuiesce(excusing: { $0 != own && cluster.isSilent(NodeID($0.number)) }),
            replica.isIdle
        {
            replica.raft.quiesce()
        } else {
            replica.raft.tick()
        }
    }

    /// After a start, thousands of replicas wait for elections; most ticks leave them nothing to do.
    private func needsStep(_ replica: Replica) -> Bool {
        replica.raft.hasReady || !replica.isIdle
            || replica.reportedLeadership != Leadership(replica.raft)
            || replica.snapshots.isSnapshotRequested || replica.snapshots.isFlushRequested
            || replica.machine.needsStep
    }
}

// Steps.
extension ReplicationEngine {
    /// Steps every touched replica.
    public func step() {
        batcher.touchDue()
        replicas.drainTouched(step)
    }

    private func step(_ replica: Replica) {
        reportLeadership(replica)
        proposals.releaseQueued(replica)
        replica.machine.willStep(replica)
        batcher.update(replica)
        reads.openRound(replica)
        while replica.raft.hasReady {
            let ready = replica.raft.takeReady()
            process(ready, of: replica)
            guard !ready.committed.isEmpty, replica.raft.hasBacklog, !replica.raft.isApplyPaused
            else { continue }
            // The rest of a long backlog waits for the next turn, so that other groups do not wait for it.
            replicas.touch(replica)
            break
        }
        if replica.raft.commitIndex > replica.raft.durableIndex { journal.noteOvertaken(replica) }
        reportLeadership(replica)
        repair.finishIfComplete(replica)
        readiness.update(replica)
        journal.noteCommit(of: replica)
        transfers.update(replica)
        reportConfiguration(replica)
        reads.serve(replica)
        replica.machine.didStep(replica)
        replica.stageTimer?.sweep(replica, at: context.tick)
        snapshots.saveIfNeeded(replica)
        logThrottle.recount(replica)
        sleep.update(replica)
        if !replica.isAwake { replicas.scheduleWake(of: replica) }
    }

    /// Follows the order that `Ready` requires: send, persist, apply, then confirm reads.
    private func process(_ ready: Ready, of replica: Replica) {
        replica.stageTimer?.willProcess(ready)
        send(ready.messages, in: replica)
        if let persist = ready.persist { journal.add(persist, of: replica) }
        apply(ready.committed, in: replica)
        for round in ready.readable {
            for request in round.requests {
                reads.finishRound(request.number, at: round.index, in: replica)
            }
        }
        for request in ready.droppedReads {
            reads.finishRound(request.number, at: nil, in: replica)
        }
    }

    private func apply(_ entries: [Entry], in replica: Replica) {
        guard let last = entries.last else { return }
        precondition(last.index <= replica.raft.commitIndex, "only committed entries are applied")
        precondition(
            last.index == replica.raft.appliedIndex + entries.count || context.isStopped,
            "each entry is applied once, in order"
        )
        let cluster = context.cluster
        var (entryCount, byteCount) = (0, 0)
        for entry in entries {
            for mark in replica.marks { mark.willApply(entry.index, in: replica) }
            // Skipping a command of a newer version would make this replica diverge.
            guard entry.kind != .command || cluster.canApply(entry.payload) else {
                replica.raft.applied(upTo: entry.index.previous)
                return context.stop(.outdated(replica.id, entry.index))
            }
            if entry.term > replica.appliedTerm {
                proposals.reproposeLost(before: entry.term, in: replica)
            }
            if entry.kind == .command { apply(entry, in: replica) }
            if replica.raft.isApplyPaused { break }
            entryCount += 1
            byteCount += entry.payload.count
        }
        guard let applied = entries[..<entryCount].last else { return }
        snapshots.noteApplied(entryCount: entryCount, byteCount: byteCount, in: replica)
        replica.raft.applied(upTo: applied.index)
        if replica.isLeader { flow.noteCommitted(byteCount: byteCount) }
        if replica.isLeader, applied.term == replica.raft.term {
            replica.time.lead(in: applied.term, slept: replica.slept?.time, at: context.now)
        }
    }

    private func apply(_ entry: Entry, in replica: Replica) {
        guard let header = try? CommandHeader(decoding: entry.payload) else { return }
        replica.time.observe(header.time, at: context.now)
        let command = CommittedCommand(
            header: header,
            body: CommandHeader.body(of: entry.payload),
            index: entry.index,
            term: entry.term,
            waiter: proposals.takeWaiter(of: header, in: replica)
        )
        if let index = replica.slept?.index, entry.index > index { sleep.discard(replica) }
        guard let timer = replica.stageTimer else {
            return replica.machine.apply(command, in: replica)
        }
        timer.timeApply(of: header) { replica.machine.apply(command, in: replica) }
    }

    /// Reports a change of leadership, and discards the state of the previous one.
    private func reportLeadership(_ replica: Replica) {
        let (previous, current) = (replica.reportedLeadership, Leadership(replica.raft))
        guard current != previous else { return }
        replica.reportedLeadership = current
        replica.forwarding.queuedUntil = .zero
        replica.reportedConfiguration.index = nil
        if previous.leader != nil, !previous.isLeader {
            // The former leader may never answer.
            replica.reads.retryRounds(askedBefore: context.tick.next)
        }
        if previous.leads(unlike: current) {
            replica.time.stopLeading()
            replica.snapshots.outgoing = []
            replica.machine.didLoseLeadership(replica)
            transfers.reportStepDown(of: replica, from: previous.term)
        }
        if current.leads(unlike: previous) {
            replica.batching = BatchPolicy()
            replica.forwarding.beginLeading(in: current.term)
            context.report(.becameLeader(replica.id, current.term))
        } else if let leader = replica.leaderNode, current.leader != previous.leader {
            context.report(.followsLeader(replica.id, leader, current.term))
        }
        context.cluster.leadershipChanged(in: replica, from: previous)
    }

    private func reportConfiguration(_ replica: Replica) {
        // This runs in every step, so it compares an index before it compares configurations.
        let index = replica.raft.configurationIndex
        guard index != replica.reportedConfiguration.index else { return }
        if replica.raft.commitIndex >= index { replica.reportedConfiguration.index = index }
        let committed = replica.raft.committedConfiguration
        guard committed != replica.reportedConfiguration.committed else { return }
        let isInitial = replica.reportedConfiguration.committed == nil
        replica.reportedConfiguration.committed = committed
        context.cluster.configurationCommitted(committed, in: replica, isInitial: isInitial)
        guard !isInitial, !committed.isJoint else { return }
        context.report(
            .membersChanged(
                replica.id,
                voters: committed.voters.map { NodeID($0.number) },
                learners: committed.learners.map { NodeID($0.number) }
            )
        )
    }
}

/// The Raft state that a replica opens with.
public struct StoredReplica: Sendable {
    public var restored: RestoredReplica

    /// The size of the snapshot file, or zero.
    public var snapshotBytes: Int

    /// Whether the disk has lost part of the replica.
    public var isDamaged: Bool

    /// Whether the replica needs a repair only because its group is moving to this node.
    public var isArriving: Bool

    /// Set if the damage is only a lost snapshot.
    public var intactLog: IntactLog?

    public init(
        _ restored: RestoredReplica,
        snapshotBytes: Int = 0,
        isDamaged: Bool = false,
        isArriving: Bool = false
    ) {
        self.restored = restored
        self.snapshotBytes = snapshotBytes
        self.isDamaged = isDamaged
        self.isArriving = isArriving
    }
}
