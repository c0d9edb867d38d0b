public import MartletEnvironment
public import MartletModel
internal import MartletPeerWire
internal import MartletRaftCore

/// Gets commands into their group's log at most once, whichever node leads.
///
/// The node that a client talks to keeps the client's waiter. A command's header names that origin and a
/// sequence number, and the origin answers when it applies the entry. Forwarding therefore needs no reply
/// other than a refusal. Every waiter gets exactly one outcome.
public final class ProposalPipeline {
    /// Accounts for the disk space of a proposal; returns false if it has none.
    public var reserveDiskSpace: (_ payload: ByteSlice, Replica) -> Bool = { _, _ in true }

    private let context: ReplicationContext
    private let journal: JournalWriter
    private let peers: PeerMessenger
    private let repair: ReplicaRepair
    private let logThrottle: LogThrottle

    init(
        _ context: ReplicationContext,
        journal: JournalWriter,
        peers: PeerMessenger,
        repair: ReplicaRepair,
        logThrottle: LogThrottle
    ) {
        self.context = context
        self.journal = journal
        self.peers = peers
        self.repair = repair
        self.logThrottle = logThrottle
    }

    /// Builds a command's payload, with header and body in one allocation.
    ///
    /// The header has the group's next sequence number, so the caller must propose or discard the payload
    /// before it prepares another for the same group.
    public func prepare(
        _ kind: CommandKind,
        body: UnsafeRawBufferPointer,
        in replica: Replica,
        by login: Login = .none
    ) -> ByteSlice {
        CommandHeader(
            kind: kind,
            origin: context.node,
            sequence: replica.proposals.nextSequence,
            time: replica.timestamp(at: context.now),
            login: login
        ).payload(body)
    }

    /// Proposes a payload from `prepare`.
    public func propose(
        _ payload: ByteSlice,
        in replica: Replica,
        for waiter: Waiter,
        once durability: Durability = .synced
    ) {
        guard payload.count <= ReplicationLimits.commandBytesMax else {
            return fail(waiter, .commandTooLarge)
        }
        if let refusal = reserveSpace(for: payload, in: replica) { return fail(waiter, refusal) }
        guard !repair.isHalted(replica) else { return fail(waiter, .groupDamaged) }
        guard replica.proposals.openCount < ReplicationLimits.proposalsInFlightMax else {
            return fail(waiter, .tooManyRequests)
        }
        let sequence = replica.proposals.open(
            waiter,
            deadline: context.requestDeadline,
            once: durability
        )
        submit(payload, sequence: sequence, in: replica)
        context.replicas.touch(replica)
    }

    /// Proposes a command whose outcome nobody awaits.
    ///
    /// Returns its sequence number, or nil if it was rejected at once.
    @discardableResult
    public func propose(_ kind: CommandKind, body: ByteSlice, in replica: Replica) -> UInt64? {
        let sequence = replica.proposals.nextSequence
        let payload = body.withUnsafeBytes { prepare(kind, body: $0, in: replica) }
        propose(payload, in: replica, for: .none)
        return isPending(sequence, in: replica) ? sequence : nil
    }

    /// Times out the proposal of `waiter` now, so that it is not sent to a later leader.
    ///
    /// A copy that has left this node may still be applied.
    public func abandon(for waiter: Waiter, in replica: Replica) {
        guard let sequence = replica.proposals.sequence(of: waiter) else { return }
        fail(sequence, in: replica, .timedOut)
    }

    /// Reports the stages of the command that was just proposed for `waiter`, each as it ends.
    ///
    /// It does nothing if the command was rejected at once. `report` must not call into the engine.
    public func timeStages(
        of waiter: Waiter,
        in replica: Replica,
        clock: any Clock,
        report: @escaping (CommandStage) -> Void
    ) {
        guard let (sequence, deadline, durability) = replica.proposals.newest(of: waiter) else {
            return
        }
        let timer = replica.stageTimer ?? StageTimer(node: context.node, clock: clock)
        timer.add(sequence, deadline: deadline, durability: durability, report: report)
        replica.stageTimer = timer
    }

    /// Whether the proposal has been neither applied, refused nor timed out.
    public func isPending(_ sequence: UInt64, in replica: Replica) -> Bool {
        replica.proposals.isOpen(sequence)
    }

    /// Whether a waiter asked for `Durability.replicated` and has no answer yet.
    public func hasUnsyncedWaiters(in replica: Replica) -> Bool {
        replica.proposals.hasUnsyncedWaiters
    }

    /// Takes the waiter of a command with `Durability.replicated`, which the caller must then answer.
    public func takeUnsyncedWaiter(of header: CommandHeader, in replica: Replica) -> Waiter? {
        header.origin == context.node ? replica.proposals.closeReplicated(header.sequence) : nil
    }

    /// Takes the waiter of a command that is being applied.
    func takeWaiter(of header: CommandHeader, in replica: Replica) -> Waiter? {
        guard header.origin == context.node, let waiter = replica.proposals.close(header.sequence),
            waiter != .none
        else { return nil }
        return waiter
    }

    /// Submits held-back commands in order, once a leader is known.
    func releaseQueued(_ replica: Replica) {
        guard !replica.forwarding.queued.isEmpty, takesProposals(replica),
            context.tick >= replica.forwarding.queuedUntil
        else { return }
        for command in replica.forwarding.queued.takeAll()
        where replica.proposals.isOpen(command.sequence) {
            let stamped = replica.isLeader ? restamped(command.payload, in: replica) : nil
            submit(stamped ?? command.payload, sequence: command.sequence, in: replica)
        }
    }

    /// Proposes again what earlier leaders lost, when the first entry of `term` is applied.
    ///
    /// A command is in the log of the term that it was sent in, or in none. Every entry of an earlier term
    /// that is ever applied precedes the first entry of `term`, so the remaining commands are lost.
    func reproposeLost(before term: Term, in replica: Replica) {
        replica.beginApplying(term, at: context.now)
        for lost in replica.proposals.lost(before: term) {
            receiveReturn(of: lost.sequence, lost.payload, in: replica)
            // The new leader is known, so there is no reason to wait for the next tick.
            replica.forwarding.queuedUntil = .zero
            context.replicas.touch(replica)
        }
    }

    func tick(_ replica: Replica) {
        replica.proposals.expire(at: context.tick) { waiter, wasSent in
            fail(waiter, wasSent ? .timedOut : repair.refusalWithoutLeader(replica))
        }
        guard !replica.forwarding.queued.isEmpty else { return }
        replica.forwarding.queued.removeAll { !replica.proposals.isOpen($0.sequence) }
    }

    func failAll(in replica: Replica, with refusal: Refusal) {
        replica.proposals.expire(at: Tick(.max)) { waiter, _ in context.refuse(waiter, refusal) }
    }

    /// Appends the command if this node leads, forwards it if another does, and otherwise holds it back.
    private func submit(_ payload: ByteSlice, sequence: UInt64, in replica: Replica) {
        let isBound = replica.traits.isBoundToTerm
        guard !isBound || replica.isLeader && takesProposals(replica) else {
            return fail(sequence, in: replica, .notLeader)
        }
        // A leader accepts a node's commands only in order, so none may overtake a held-back one.
        guard replica.forwarding.queued.isEmpty else {
            return enqueue(payload, sequence, in: replica)
        }
        guard !replica.isLeader || journal.localQueuedBytes < ReplicationLimits.gatheredBytesMax
        else {
            return fail(sequence, in: replica, .tooManyRequests)
        }
        switch context.cluster.support(for: payload) {
        case .unsupported: return fail(sequence, in: replica, .olderNodes)
        case .awaitingUpgrade where replica.id == .control:
            // In the queue, it would hold back the registration that it waits for.
            return fail(sequence, in: replica, .noLeader)
        case .undetermined where replica.isLeader, .awaitingUpgrade:
            return isBound
                ? fail(sequence, in: replica, .notLeader) : enqueue(payload, sequence, in: replica)
        case .undetermined, .supported: break
        }
        if let refusal = validate(payload, in: replica) {
            return fail(sequence, in: replica, refusal)
        }
        let wantsReceipt = hasUnsyncedWaiters(in: replica)
        switch replica.raft.propose(payload, kind: .command, wantsReceipt: wantsReceipt) {
        case .accepted: replica.proposals.noteSent(sequence, in: replica.raft.term, payload)
        case .tooManyUncommittedBytes: fail(sequence, in: replica, .tooManyRequests)
        case .notLeader(let leader?):
            let term = replica.raft.term
            let proposal = ForwardedProposal(term: term, sequence: sequence, payload: payload)
            peers.send(.proposal(replica.id, proposal), to: NodeID(leader.number))
            replica.proposals.noteSent(sequence, in: term, payload)
        case .notLeader(nil), .transferringLeadership: enqueue(payload, sequence, in: replica)
        }
    }

    private func reserveSpace(for payload: ByteSlice, in replica: Replica) -> Refusal? {
        guard !journal.isFull, reserveDiskSpace(payload, replica) else { return .storageFull }
        return replica.machine.reserveSpace(for: payload, in: replica)
    }

    private func validate(_ payload: ByteSlice, in replica: Replica) -> Refusal? {
        logThrottle.admits(payload, to: replica)
            ? replica.machine.validate(payload, in: replica) : .tooManyRequests
    }

    private func takesProposals(_ replica: Replica) -> Bool {
        replica.hasKnownLeader && replica.raft.successor == nil
    }

    private func enqueue(_ payload: ByteSlice, _ sequence: UInt64, in replica: Replica) {
        let command = QueuedCommands.Command(sequence: sequence, payload: payload)
        if !replica.forwarding.queued.append(command) {
            fail(sequence, in: replica, .tooManyRequests)
        }
    }

    private func fail(_ sequence: UInt64, in replica: Replica, _ refusal: Refusal) {
        if let waiter = replica.proposals.close(sequence) { fail(waiter, refusal) }
    }

    private func fail(_ waiter: Waiter, _ refusal: Refusal) {
        if waiter != .none { context.counters.proposalsFailed += 1 }
        context.refuse(waiter, refusal)
    }

    /// A copy of the command with the current timestamp, and with `sequence` if one is given.
    private func restamped(
        _ payload: ByteSlice,
        sequence: UInt64? = nil,
        in replica: Replica
    ) -> ByteSlice? {
        guard var header = try? CommandHeader(decoding: payload) else { return nil }
        header.time = replica.timestamp(at: context.now)
        header.sequence = sequence ?? header.sequence
        return header.payload(CommandHeader.body(of: payload))
    }
}

// Items from peers.
extension ProposalPipeline {
    /// Proposes a command that another node has forwarded.
    ///
    /// It is accepted only in the term that it was sent for, and only above the origin's highest sequence
    /// number in that term. Duplicates get no reply, because the first copy may have been accepted; the same
    /// goes for terms from before a restart. A command that is too late for its term is returned.
    func receive(_ proposal: ForwardedProposal, from origin: NodeID, in replica: Replica) {
        guard proposal.term == replica.forwarding.ledTerm,
            replica.forwarding.accept(proposal.sequence, from: origin)
        else { return }
        let (id, sequence) = (replica.id, proposal.sequence)
        let returned = PeerItem.proposalReturned(id, sequence: sequence, payload: proposal.payload)
        // A node that has just joined may not know the others' versions. It rejects the command once it does.
        guard replica.isLeader, proposal.term == replica.raft.term,
            context.cluster.support(for: proposal.payload) == .supported
        else { return peers.send(returned, to: origin) }
        if let reason = refusal(of: proposal.payload, in: replica) {
            return peers.send(.proposalRefused(id, sequence: sequence, reason: reason), to: origin)
        }
        guard let payload = restamped(proposal.payload, in: replica) else { return }
        switch replica.raft.propose(payload, kind: .command) {
        case .accepted: replica.raft.noteAwaited(by: ReplicaID(origin.number))
        case .tooManyUncommittedBytes:
            let reason = ProposalRefusal.tooManyUncommittedBytes
            peers.send(.proposalRefused(id, sequence: sequence, reason: reason), to: origin)
        case .notLeader, .transferringLeadership: peers.send(returned, to: origin)
        }
    }

    /// Proposes a command again that is certainly not in the log.
    ///
    /// It gets a new sequence number, because the next leader may have accepted later ones. It keeps its
    /// deadline, or a learner that never hears of the next leader would retry forever.
    func receiveReturn(of sequence: UInt64, _ payload: ByteSlice, in replica: Replica) {
        guard let deadline = replica.proposals.deadline(of: sequence),
            let waiter = replica.proposals.close(sequence)
        else { return }
        guard !replica.traits.isBoundToTerm else { return fail(waiter, .notLeader) }
        guard context.tick < deadline else { return fail(waiter, .noLeader) }
        replica.stageTimer?.renumber(sequence, as: replica.proposals.nextSequence)
        let sequence = replica.proposals.open(waiter, deadline: deadline)
        guard let payload = restamped(payload, sequence: sequence, in: replica) else {
            return fail(sequence, in: replica, .malformedCommand)
        }
        replica.forwarding.queuedUntil = context.tick.next
        enqueue(payload, sequence, in: replica)
    }

    func receiveRefusal(of sequence: UInt64, _ reason: ProposalRefusal, in replica: Replica) {
        switch reason {
        case .notLeader: fail(sequence, in: replica, .noLeader)
        case .tooManyUncommittedBytes: fail(sequence, in: replica, .tooManyRequests)
        case .storageFull: fail(sequence, in: replica, .storageFull)
        case .memoryFull: fail(sequence, in: replica, .memoryFull)
        case .learnerNotReady: fail(sequence, in: replica, .learnerNotReady)
        }
    }

    /// The peer protocol has only five reasons; any other sends the client to the leader.
    private func refusal(of payload: ByteSlice, in replica: Replica) -> ProposalRefusal? {
        if let refusal = reserveSpace(for: payload, in: replica) {
            guard refusal != .tooManyRequests else { return .tooManyUncommittedBytes }
            return refusal == .memoryFull
                ? .memoryFull : .storageFull
        }
        guard journal.localQueuedBytes < ReplicationLimits.gatheredBytesMax else {
            return .tooManyUncommittedBytes
        }
        guard let refusal = validate(payload, in: replica) else { return nil }
        if refusal == .tooManyRequests { return .tooManyUncommittedBytes }
        return refusal == .learnerNotReady || refusal == .olderNodes ? .learnerNotReady : .notLeader
    }
}
