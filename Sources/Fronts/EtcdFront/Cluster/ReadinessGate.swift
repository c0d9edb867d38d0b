internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Holds calls until the node, and the replica that they need, may answer (`Readiness`).
///
/// A call passes twice: on its session's shard before its caller and keyspace are looked up in the metadata,
/// and on the shard that executes it before the keyspace's users are consulted.
final class ReadinessGate {
    /// What a call needs.
    struct Need {
        /// Nil for a request that is not an etcd call.
        var method: EtcdMethod?

        /// The keyspace that the call selects; nil if it is not known yet.
        var group: GroupID?

        /// Whether the client prefers an error to waiting for a leader.
        var requiresLeader = false

        /// False for a call that already executes on this node.
        var mayForward = true
    }

    private struct Entry {
        let need: Need
        let deadline: Instant
        let completion: (GRPCStatus?) -> Void
    }

    /// Whether the node has been current since it started, and not merely cut off.
    private(set) var wasCurrent = false

    private unowned let context: ShardContext
    private var waiting: [Entry] = []
    private var seen = (node: Readiness.awaitingLeader, changeCount: UInt64(0))

    /// Whether this shard's keyspaces have caught up since the start, and on the home shard, how many shards' have.
    private var hasStarted = false
    private var startedShardCount = 0

    /// Until when the start waits for keyspaces that are cut off, once the node itself is current.
    private var rejoinDeadline: Instant?

    /// The check of the start visits every group, so with many it is not repeated for each that catches up.
    private var nextStartCheck = Tick.zero
    private static let groupsCheckedPerTick = 5_000

    init(_ context: ShardContext) { self.context = context }

    /// On the home shard, whether all of the node's keyspaces have caught up since it started.
    var hasNodeStarted: Bool { startedShardCount == context.router.shardCount }

    /// Whether a leader is about to replace the metadata by which a node that started without one admitted calls.
    var isReplacingMetadata: Bool { !wasCurrent && context.shard.readiness == .catchingUp }

    func admits(_ need: Need) -> Bool { obstacle(to: need) == nil }

    /// The error for a call that cannot wait; nil if it is admitted.
    func rejection(of need: Need) -> GRPCStatus? {
        obstacle(to: need).map { Self.status(of: $0.0, for: need.method) }
    }

    /// Calls `completion` once, possibly before returning: with nil to go on, or with a retriable error.
    func wait(for need: Need, completion: @escaping (GRPCStatus?) -> Void) {
        let deadline = context.now + context.settings.forwardingTimeoutNanoseconds
        let entry = Entry(need: need, deadline: deadline, completion: completion)
        guard !finish(entry) else { return }
        guard waiting.count < Limits.metadataWaitersMax else {
            return completion(ErrorMapping.tooManyRequests)
        }
        waiting.append(entry)
    }

    func turnEnded() {
        let state = (context.shard.readiness, context.shard.engine.readiness.changeCount)
        guard state != seen else { return }
        seen = state
        review()
    }

    func tick() { review() }

    func discardCallbacks() { waiting = [] }

    private func review() {
        let node = context.shard.readiness
        if node == .current { wasCurrent = true }
        if !hasStarted { reviewStart(of: node) }
        guard !waiting.isEmpty else { return }
        context.readClock()
        context.refreshLeadership()
        let entries = waiting
        waiting = []
        for entry in entries where !finish(entry) { waiting.append(entry) }
    }

    /// A start without a quorum is not over: the keyspaces catch up when the quorum returns.
    private func reviewStart(of node: Readiness) {
        guard node == .current else {
            rejoinDeadline = nil
            return
        }
        let shard = context.shard
        let deadline = rejoinDeadline ?? context.now + context.settings.forwardingTimeoutNanoseconds
        rejoinDeadline = deadline
        guard shard.engine.context.tick >= nextStartCheck else { return }
        nextStartCheck = shard.engine.context.tick + shard.groupCount / Self.groupsCheckedPerTick
        guard !shard.hasPendingKeyspace else { return }
        // A keyspace may find its leader a little later than the control group, or never.
        let isRejoining = shard.metadata?.keyspaces.contains {
            $0.placed == nil && shard.readiness(of: $0.group) == .cutOff
        }
        guard isRejoining != true || context.now >= deadline else { return }
        hasStarted = true
        context.router.send(to: .home) { $0.context.gate.startedShardCount += 1 }
    }

    /// Completes the entry and returns true, unless it is to wait.
    private func finish(_ entry: Entry) -> Bool {
        let obstacle = obstacle(to: entry.need)
        if obstacle?.mayWait == true, context.now < entry.deadline { return false }
        entry.completion(obstacle.map { Self.status(of: $0.0, for: entry.need.method) })
        return true
    }

    /// The readiness that keeps a call from going on, and whether waiting may help; nil if there is none.
    private func obstacle(to need: Need) -> (Readiness, mayWait: Bool)? {
        let (shard, node) = (context.shard, context.shard.readiness)
        if !node.mayAnswer, !isServed(need.method, onNodeThatIs: node) {
            return (node, node == .catchingUp || node == .awaitingLeader && !need.requiresLeader)
        }
        guard let method = need.method, let selected = need.group,
            let group = method.keyspaceToConsult(selecting: selected)
        else { return nil }
        shard.requestLeader(of: group)
        guard let replica = shard.readiness(of: group), !replica.mayAnswer else { return nil }
        let locator = KeyspaceLocator(context)
        if need.mayForward, group != .defaultKeyspace, locator.shouldForward(group) { return nil }
        // Status describes the replica itself, and cluster users must log in to repair a keyspace.
        if !replica.isPending,
            method == .status || method == .authenticate && context.access.isRequired
        {
            return nil
        }
        guard replica.isPending || !method.isReport else { return (replica, false) }
        let mayAwaitLeader = !need.requiresLeader || locator.expectsLeader(of: group)
        return (replica, replica == .catchingUp || replica != .halted && mayAwaitLeader)
    }

    /// The exceptions, with which operators see why a cluster has not formed or has lost its quorum.
    private func isServed(_ method: EtcdMethod?, onNodeThatIs readiness: Readiness) -> Bool {
        switch method {
        case .healthCheck, .healthWatch: true
        // Until a new node hears from a leader, it lists the members that it was started with.
        case .memberList:
            !readiness.isPending || readiness == .awaitingLeader && context.shard.boots <= 1
        case .status: readiness == .incomplete && context.shard.metadata?.isFounded == false
        default: false
        }
    }

    private static func status(of readiness: Readiness, for method: EtcdMethod?) -> GRPCStatus {
        switch readiness {
        case .catchingUp: ErrorMapping.notCaughtUp
        // The commands that ask for reports explain "no leader", and go on with what Status tells them.
        case .halted: method?.isReport == true ? ErrorMapping.noLeader : ErrorMapping.damaged
        case .awaitingLeader, .incomplete, .current, .cutOff: ErrorMapping.noLeader
        }
    }
}

extension EtcdMethod {
    fileprivate var isReport: Bool { self == .describeHealth || self == .collectReports }

    /// The keyspace whose keys or users decide the response to a call that selects `group`, if any.
    fileprivate func keyspaceToConsult(selecting group: GroupID) -> GroupID? {
        if needsReplica { return group }
        return runsOnHomeShard && self != .memberList ? .defaultKeyspace : nil
    }
}
