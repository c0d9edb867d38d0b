public import MartletModel

/// The Raft state machine of one replica, as a deterministic value without a clock or I/O.
///
/// Its owner, the host, supplies messages, ticks, proposals and write completions, and performs the
/// work that `takeReady` returns.
///
/// **Elections** (Raft §5.2, thesis §9.6). After [T, 2T) ticks without a leader, a replica starts a
/// pre-vote, so a partitioned replica cannot disrupt the group. A replica that heard from a leader
/// within T ticks ignores vote requests. A leader without a quorum for T ticks steps down.
///
/// **Replication** (thesis §3.5, §10.2.1). The leader pipelines appends within each follower's
/// window, in parallel with its own write. It counts itself once that write is synced, and commits
/// by counting replicas only for entries of its own term (§3.6.2).
///
/// **Reads** (thesis §6.4). Reads between two calls of `takeReady` share one heartbeat round, which
/// proves that the leader still led after they arrived. Leader leases are not used.
///
/// **Durability.** Acknowledgements, votes and vote requests wait until the state they report is
/// synced. They go into `Ready.messages` if it already is, and otherwise into the next `Persist`.
/// Rejections and heartbeat replies wait only for the term and vote. Other messages do not wait; in
/// particular, a leader's term is always durable.
///
/// **Leadership transfer** (thesis §3.10). The leader rejects proposals, brings its successor up to
/// date and tells it to campaign. It aborts the transfer after an election timeout.
///
/// **Membership** (thesis §4.1, §4.3). A configuration takes effect when it is appended. Voters
/// change through a joint configuration, which any leader leaves once it is committed.
///
/// Peer input never traps: invalid messages are dropped (`Message.isPlausible`).
///
/// Sources: Ongaro & Ousterhout 2014 ("Raft §"), Ongaro's thesis 2014 ("thesis §"), and
/// etcd-io/raft for flow control, conflict hints and the interaction of pre-vote with check-quorum.
public struct Raft: Sendable {
    public let replica: ReplicaID
    let settings: RaftSettings
    var state: TermState
    var log: RaftLog
    var retention = LogRetention()
    var configurations: ConfigurationHistory

    /// The latest configuration in the log, whether or not it is committed.
    public internal(set) var configuration: GroupConfiguration
    var quorum: JointQuorum

    /// The latest durable snapshot, sent to followers that need compacted entries.
    public internal(set) var snapshot: SnapshotMetadata

    public internal(set) var leader: ReplicaID?

    var repair: RepairState

    /// The candidate state; at most one of `campaign` and `leadership` is set.
    ///
    /// They are not enum payloads, which Swift cannot mutate in place, because a leader's progress
    /// changes with every message.
    var campaign: Campaign?
    var leadership: Leadership?

    public internal(set) var commitIndex: LogIndex

    /// The current term and vote, which may not be durable yet.
    public var hardState: HardState { state.current }

    /// The last index returned in `Ready.committed`, in `appliedIndex...commitIndex`.
    var deliveredIndex: LogIndex
    public internal(set) var appliedIndex: LogIndex

    /// Whether `Ready.committed` stays empty until `resumeApply`.
    public internal(set) var isApplyPaused = false

    /// Whether a snapshot waits for this disk; a follower then delivers only durable entries.
    public var awaitsSync = false

    var timer: ElectionTimer
    let campaignTermMin: Term

    /// Whether the group is idle and `tick` has no effect.
    public internal(set) var isQuiescent = false

    var outbox: Outbox
    var readable: [ReadableRound] = []
    var droppedReads: [ReadRequest] = []

    public init(
        replica: ReplicaID,
        restored: RestoredReplica,
        settings: RaftSettings,
        seed: UInt64
    ) {
        precondition(
            settings.electionTicks > settings.heartbeatTicks && settings.heartbeatTicks > 0,
            "an election timeout must outlast a heartbeat"
        )
        self.replica = replica
        self.settings = settings
        timer = ElectionTimer(electionTicks: settings.electionTicks, seed: seed)
        campaignTermMin = restored.campaignTermMin
        outbox = Outbox(source: replica)
        snapshot = restored.snapshot
        configurations = ConfigurationHistory(restored.snapshot)
        configuration = restored.snapshot.configuration
        quorum = JointQuorum(restored.snapshot.configuration)
        log = RaftLog(
            baseIndex: restored.snapshot.index,
            baseTerm: restored.snapshot.term,
            entries: restored.entries
        )
        state = TermState(restored: restored.hardState, lastLogTerm: log.lastTerm)
        commitIndex = max(snapshot.index, min(restored.hardState.commitIndex, log.lastIndex))
        deliveredIndex = snapshot.index
        appliedIndex = snapshot.index
        repair = RepairState(restored.repair)
        timer.reset(isOnlyVoter: isOnlyVoter)
        adopt(configurationsOf: restored.entries[...])
    }

    /// Advances the logical clock by one tick.
    public mutating func tick() {
        guard !isQuiescent else { return }
        timer.tick()
        if leadership != nil {
            tickLeader()
        } else if timer.hasExpired, !awaitsOnlyOwnVote {
            if mayLead { campaign(.preVote) } else if isDamaged { seekLeader() }
        }
    }

    /// Processes an untrusted message, ignoring it if it is misaddressed or implausible.
    public mutating func step(_ message: Message) {
        guard message.target == replica, message.source != replica, message.isPlausible else {
            return
        }
        if isQuiescent, !isLateAnswer(message) {
            wakeLeader(ifChallengedBy: message)
            wake()
        }
        if message.term < state.term { return answerStale(message) }
        if case .requestVote(let request) = message.body {
            guard mayVote else { return }
            return consider(request, of: message.source, term: message.term)
        }
        if case .voteReply(let reply) = message.body, reply.isPreVote, reply.isGranted {
            // A granted pre-vote carries the proposed term, which must not be adopted yet.
            return count(reply, of: message.source, term: message.term)
        }
        if message.term > state.term { enter(message.term) }
        switch message.body {
        case .requestVote: break
        case .voteReply(let reply): count(reply, of: message.source, term: message.term)
        case .append(let append): accept(append, from: message.source)
        case .appendReply(let reply): learn(reply, from: message.source)
        case .heartbeat(let heartbeat): accept(heartbeat, from: message.source)
        case .heartbeatReply(let reply): learn(reply, from: message.source)
        case .installSnapshot(let metadata): expectSnapshot(metadata, from: message.source)
        case .timeoutNow: succeed(message.source)
        case .repairing(let progress): learn(progress, from: message.source)
        case .repairPoint(let point): accept(point, from: message.source)
        }
    }
}

// Status.
extension Raft {
    public var role: Role {
        if leadership != nil { return .leader }
        if let campaign { return campaign.isPreVote ? .preCandidate : .candidate }
        return isVoter ? .follower : .learner
    }

    /// A cheaper equivalent of `role == .leader`.
    public var isLeader: Bool { leader == replica }

    public var term: Term { state.term }
    public var votedFor: ReplicaID? { state.votedFor }
    public var firstIndex: LogIndex { log.firstIndex }
    public var lastIndex: LogIndex { log.lastIndex }

    /// The last index that is synced to this replica's disk.
    public var durableIndex: LogIndex { log.durableIndex }

    /// Returns the term at `index`, or nil outside `firstIndex - 1...lastIndex`.
    public func term(at index: LogIndex) -> Term? { log.term(at: index) }

    var isVoter: Bool { configuration.isVoter(replica) }

    /// Whether this replica is the sole voter and the configuration is not joint.
    var isOnlyVoter: Bool {
        configuration.voters == [replica] && configuration.outgoingVoters.isEmpty
    }
}
