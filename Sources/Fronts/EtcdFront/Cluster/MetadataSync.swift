internal import MartletController
internal import MartletGroups
internal import MartletModel

/// Keeps a shard from serving calls by metadata that may be out of date.
///
/// Authentication may have become required while the node was down, or before it joined. So calls wait
/// until one linearizable read of the control group has confirmed the metadata. A node that hears of no
/// control leader for long enough is *isolated*. It then uses the metadata on its disk, like a running
/// node that is cut off, so that its data stays readable without a quorum.
final class MetadataSync {
    private struct Pending {
        let deadline: Instant

        /// Whether the entry waits for a read of its own, and not for the metadata to be trusted.
        let isRefresh: Bool
        let completion: (GRPCStatus?) -> Void
    }

    /// What only the home shard knows.
    private struct ControlState: Sendable {
        var hasLeader = false
        var lacksQuorum = false

        /// Whether the metadata on the node's disk is applied, or the node has no data to protect.
        var isComplete = false
    }

    private(set) var isConfirmed = false

    private unowned let context: ShardContext
    private var pending = SlotTable<Pending>()
    private var control = ControlState()
    private var leaderlessSince: Instant
    private var isIsolated = false
    private var isReading = false

    /// The status of calls that have waited in vain.
    private var failure = ErrorMapping.noLeader

    init(_ context: ShardContext) {
        self.context = context
        leaderlessSince = context.now
    }

    /// Whether calls may be admitted.
    var isTrusted: Bool { isConfirmed || isIsolated }

    /// Whether a leader is about to replace the metadata by which an isolated node admitted calls.
    var isCatchingUp: Bool { !isConfirmed && control.hasLeader }

    /// Calls `completion` once: with nil when the metadata is trusted, or with the reason to give up.
    func awaitTrust(requiresLeader: Bool, completion: @escaping (GRPCStatus?) -> Void) {
        guard !isTrusted else { return completion(nil) }
        if requiresLeader, !Self.state(of: context).hasLeader, !control.hasLeader {
            return completion(ErrorMapping.noLeader)
        }
        guard pending.count < Limits.metadataWaitersMax else {
            return completion(ErrorMapping.tooManyRequests)
        }
        let deadline = context.now + context.settings.forwardingTimeoutNanoseconds
        pending.insert(Pending(deadline: deadline, isRefresh: false, completion: completion))
        startConfirmation()
    }

    /// Calls `completion` once the metadata has all completed changes, or when that is not possible now.
    ///
    /// It waits for at most one election timeout, and not at all if the control group has no leader.
    func refresh(completion: @escaping () -> Void) { confirm { _ in completion() } }

    /// Like ``refresh(completion:)``, and passes the reason if the metadata may still be out of date.
    func confirm(completion: @escaping (GRPCStatus?) -> Void) {
        context.ask(.home) { front, reply in
            reply(Self.state(of: front.context).hasLeader)
        } completion: { [unowned self] (hasLeader: Bool) in
            guard hasLeader, pending.count < Limits.metadataWaitersMax else {
                return completion(failure)
            }
            let deadline = context.now + context.settings.connectTimeoutNanoseconds
            let id = pending.insert(
                Pending(deadline: deadline, isRefresh: true, completion: completion)
            )
            read(id.number)
        }
    }

    /// Handles the outcome of a read; the confirming read has the number zero.
    func complete(_ id: SlotID, _ result: CompletionResult) {
        if id.number == 0 { isReading = false }
        switch result {
        case .readable:
            if !isConfirmed {
                isConfirmed = true
                releaseTrustWaiters()
            }
            pending.remove(id)?.completion(nil)
            return
        case .refused(let refusal):
            failure = refusal == .groupDamaged ? ErrorMapping.damaged : ErrorMapping.noLeader
        default: break
        }
        pending.remove(id)?.completion(failure)
    }

    func tick() {
        if !isConfirmed {
            startConfirmation()
            context.ask(.home) { front, reply in
                reply(Self.state(of: front.context))
            } completion: { [unowned self] (state: ControlState) in
                update(state)
            }
        }
        for id in pending.ids where pending[id].map({ context.now >= $0.deadline }) == true {
            pending.remove(id)?.completion(failure)
        }
    }

    func discardCallbacks() { pending = SlotTable() }

    private func update(_ state: ControlState) {
        control = state
        if state.hasLeader { leaderlessSince = context.now }
        // A node that reaches a majority will soon hear of a leader, unless the group is halted.
        let timeout = context.settings.leaderlessNanoseconds * (state.lacksQuorum ? 1 : 5)
        isIsolated = state.isComplete && context.now >= leaderlessSince + timeout
        if isIsolated { releaseTrustWaiters() }
    }

    private func releaseTrustWaiters() {
        for id in pending.ids where pending[id]?.isRefresh == false {
            pending.remove(id)?.completion(nil)
        }
    }

    private func startConfirmation() {
        guard !isReading else { return }
        isReading = true
        read(0)
    }

    private func read(_ number: UInt64) {
        context.shard.read(.control, for: Waiter(client: WaiterClient.metadata, request: number))
        context.requestTurn()
    }

    /// On a shard other than the home shard, the result has no leader.
    private static func state(of context: ShardContext) -> ControlState {
        let (shard, cluster) = (context.shard, context.shard.controlPlane.cluster)
        let isApplied = cluster.hasAppliedKnownCommits || !cluster.isReplaying
        let isEmpty = (shard.status(.defaultKeyspace)?.lastIndex ?? .zero) == .zero
        return ControlState(
            hasLeader: shard.status(.control)?.leader != nil,
            lacksQuorum: context.lacksQuorum,
            isComplete: isApplied && (shard.metadata?.isFounded == true || isEmpty)
        )
    }
}
