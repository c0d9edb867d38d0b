internal import MartletCheckers
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel

/// Runs the clients of keys, transactions, leases and locks, and records their history.
final class KeyValueWorkload: SimulationComponent, Workload {
    /// One client, which has at most one call in progress.
    private final class Client {
        let number: Int
        let keyspace: ObservedKeyspace
        let library: EtcdClient
        var generator: SimulatedClient
        var isCalling = false
        var successesSinceHealing = 0
        /// The node of the last call, if it responded.
        var lastNode: SimulatedNode?
        /// A node that the client uses whatever happens, until the given time.
        var pinned: (node: SimulatedNode, until: UInt64)?

        init(_ number: Int, _ keyspaces: [ObservedKeyspace], _ network: ClientNetwork) {
            self.number = number
            keyspace = keyspaces[number % keyspaces.count]
            generator = SimulatedClient(place: number, options: network.options)
            library = EtcdClient(
                network,
                name: "client \(number)",
                keyspace: keyspace.name,
                user: generator.identity.user.rawValue
            )
        }
    }

    let context: SimulationContext
    private let cluster: Cluster
    private let raft: RaftMonitor
    private let clients: [Client]

    init(_ network: ClientNetwork, monitors: Monitors) {
        context = network.context
        cluster = network.cluster
        raft = monitors.raft
        clients = (0..<network.options.clients).map { Client($0, monitors.keyspaces.all, network) }
    }

    func start() {
        for client in clients {
            wake(client, after: options.clientPause * UInt64(client.number + 1))
        }
    }

    /// Sends most clients to the given nodes for a while, and makes them impatient.
    func pin(to nodes: [SimulatedNode], until end: UInt64) {
        for client in clients where faultRandom.happens(permille: 600) {
            client.pinned = (faultRandom.pick(nodes), end)
        }
    }

    func faultsEnded() {
        for client in clients { client.successesSinceHealing = 0 }
    }

    var unfinishedWork: String? {
        clients.first { $0.successesSinceHealing < 2 }
            .map { "client \($0.number) has not succeeded twice since the faults ended" }
    }

    func pendingConvergence() -> Violation? {
        clients.first(where: \.isCalling)
            .map { Violation(.availability, "the call of client \($0.number) does not return") }
    }

    private func wake(_ client: Client, after delay: UInt64) {
        schedule(after: delay) { [self] in
            guard clientsAreActive else { return }
            guard let group = client.keyspace.group, let node = pickNode(for: client) else {
                return wake(client, after: options.clientPause)
            }
            client.library.logInIfNeeded(on: node) { self.call(node, group, from: client) }
        }
    }

    private func pickNode(for client: Client) -> SimulatedNode? {
        let reachable = cluster.reachableNodes
        if let pinned = client.pinned {
            if now < pinned.until, reachable.contains(pinned.node) { return pinned.node }
            client.pinned = nil
        }
        let moves = client.generator.random.happens(permille: options.clientMovesPermille)
        if !moves, let last = client.lastNode, reachable.contains(last) { return last }
        client.lastNode = reachable.randomElement(using: &client.generator.random)
        return client.lastNode
    }

    private func call(_ node: SimulatedNode, _ group: GroupID, from client: Client) {
        client.generator.lessee.aim(at: now) { lastRenewalTime(of: $0, in: group) }
        let plain = client.generator.nextOperation(at: now)
        let request = client.generator.identity.disguise(plain)
        let caller = client.generator.identity.next()
        let index = client.keyspace.history.operations.count
        client.keyspace.history.operations.append(
            Operation(client: UInt32(client.number), request: request, by: caller, invoked: now)
        )
        log("client \(client.number) on node \(node.id): \(request.line)")
        if case .range = request, raft.isStaleLeader(node.id, of: group) {
            mark(.readAskedOfOldLeader)
        }
        client.isCalling = true
        let (wasKnown, start) = (node.keyspace(group) != nil, node.starts)
        let (method, message) = request.wireForm
        let before = (
            elections: raft.elections.count, revision: client.keyspace.history.lastRevision
        )
        client.library.call(
            method,
            message,
            on: node,
            isAnonymous: caller == .stranger,
            timeout: timeout(of: request, from: client),
            waitsWhenHealed: true
        ) { [self] result in
            let outcome = try outcome(
                of: result,
                request,
                from: client,
                wasKnown: wasKnown && node.starts == start
            )
            client.keyspace.history.operations[index].outcome = outcome
            let operation = client.keyspace.history.operations[index]
            if case .failure(.unanswered) = result { client.lastNode = nil }
            try conclude(operation, of: client)
            guard let response = operation.response else { return }
            if before.elections < raft.elections.count { mark(.answeredAfterElection) }
            if case .range(let range) = response, range.header?.revision ?? 0 < before.revision {
                mark(.staleSerializableRead)
            }
            markCoverage(of: operation, client.keyspace, byLeader: node.status(group)?.isLeader)
        }
    }

    private func timeout(of request: OperationRequest, from client: Client) -> UInt64 {
        let longest = options.requestTimeout * 3 / 2
        // A lease holder needs to know the outcome of its renewal.
        if case .leaseKeepAlive = request { return longest }
        guard let typical = client.pinned == nil ? options.clientTimeout : options.electionTime / 8
        else { return longest }
        return min(client.generator.random.heavyTailed(typical), longest)
    }

    /// The time just before the tick in which the leader finds the lease expired.
    ///
    /// A renewal sent then is still being written when the expiry is proposed.
    private func lastRenewalTime(of lease: Int64, in group: GroupID) -> UInt64 {
        guard let leader = cluster.leader(of: group), let host = leader.process?.owner(of: group),
            let keyspace = leader.keyspace(group)
        else { return now }
        // The keyspace does not expose deadlines, so a binary search finds this one.
        var left = 0..<Int64(4_000)
        while left.count > 1 {
            let middle = left.lowerBound + Int64(left.count / 2)
            let time = host.shard.groupTime(group) + middle
            let hasEnded = keyspace.expiredLeases(at: time, limit: .max).contains(LeaseID(lease))
            left = hasEnded ? left.lowerBound..<middle : middle..<left.upperBound
        }
        let end = now + leader.clock.trueDuration(UInt64(left.lowerBound) * 1_000_000)
        let period = leader.clock.trueDuration(options.shard.tickNanoseconds)
        let tick = host.tickedAt + ((end - min(end, host.tickedAt)) / period + 1) * period
        let writeTime = options.network.typicalDelay + options.diskLatency
        return max(now, tick - min(tick, context.delayRandom.between(0...2 * writeTime)))
    }

    private func outcome(
        of result: Result<ByteSlice, EtcdClient.Failure>,
        _ request: OperationRequest,
        from client: Client,
        wasKnown: Bool
    ) throws(Violation) -> OperationOutcome {
        switch result {
        case .success(let message): return .succeeded(try request.response(from: message), at: now)
        case .failure(.status(_, let message))
        where client.keyspace.name != nil && !wasKnown && message.hasPrefix("martlet: no keyspace"):
            // The node had not learned of the keyspace yet.
            return .notApplied(at: now)
        case .failure(let failure):
            log("client \(client.number) receives \(failure)")
            let outcome = OperationOutcome(failure, at: now)
            // A full disk and an exceeded quota are the same error.
            let mayBeFull =
                options.has(.diskFull) || options.has(.spaceErrors)
                || options.shard.diskReserveBytes > 0
            if case .rejected(.noSpace, _) = outcome, mayBeFull, !mayBeAlarmed {
                return .notApplied(at: now)
            }
            return outcome
        }
    }

    private var mayBeAlarmed: Bool { options.has(.alarms) || options.shard.quotaBytes != nil }

    /// Whether the keyspace has no room left in its quota for a small write.
    private func isFull(_ keyspace: ObservedKeyspace) -> Bool {
        guard let quota = options.shard.quotaBytes, let group = keyspace.group,
            let bytes = cluster.leader(of: group)?.keyspace(group)?.byteCount
        else { return false }
        return bytes + 1_000 > quota
    }

    private func conclude(_ operation: Operation, of client: Client) throws(Violation) {
        client.isCalling = false
        client.generator.learn(operation.request, operation.outcome, invoked: operation.invoked)
        log("client \(client.number): \(operation.outcome.line)")
        switch operation.outcome {
        // A guest may never get more than a denial.
        case .succeeded, .rejected(.permissionDenied, _): client.successesSinceHealing += 1
        case .rejected(.other(let reason), _):
            throw Violation(.strictSerializability, "a valid request was rejected: \(reason)")
        case .rejected(.noSpace, _) where isFull(client.keyspace):
            // Nobody frees space, so this is the correct response for the rest of the run.
            client.successesSinceHealing += 1
        case .rejected(.noSpace, _), .rejected(.corrupt, _):
            guard mayBeAlarmed else {
                throw Violation(.strictSerializability, "rejected for an alarm that was not raised")
            }
        case .rejected, .notApplied, .unknown: break
        }
        mark(operation.outcome.mark)
        var pause = client.generator.random.clientPause(options.clientPause)
        // The front refuses some requests at once, and clients back off instead of spinning.
        if operation.response == nil, operation.returned ?? .max < operation.invoked + 1_000_000 {
            pause = max(pause, 10_000_000)
        }
        // A client that is done keeps a light load while slower workloads finish.
        if !isFaulty, client.successesSinceHealing > 100 { pause = max(pause, 50_000_000) }
        let untilRenewal = client.generator.lessee.nextBrink.map { max($0, now) - now } ?? .max
        wake(client, after: min(pause, untilRenewal))
    }

    private func markCoverage(
        of operation: Operation,
        _ keyspace: ObservedKeyspace,
        byLeader: Bool?
    ) {
        if now - operation.invoked > 5_000_000_000 { mark(.answeredLate) }
        switch (operation.request, operation.response) {
        case (.range(let request), _):
            guard !request.serializable else { return }
            return mark(byLeader == true ? .readServedByLeader : .readServedByFollower)
        case (.txn(let request), .txn(let response)):
            mark(response.succeeded ? .transactionSucceeded : .transactionFailed)
            if let probe = LockUser.mark(of: request, response) { mark(probe) }
        case (_, .leaseKeepAlive(let response)):
            mark(response.ttl > 0 ? .leaseRenewed : .leaseRenewedTooLate)
        case (.leaseRevoke, _): mark(.leaseRevoked)
        case (.compact(let request), _):
            let change = keyspace.history.changes.first { $0.revision == request.revision }
            if change?.events.allSatisfy({ $0.type == .delete }) ?? false {
                mark(.compactedAtDeletion)
            }
        default: break
        }
        if byLeader == false { mark(.writeForwarded) }
    }
}

extension OperationOutcome {
    fileprivate var mark: CoverageProbe {
        switch self {
        case .succeeded: .operationSucceeded
        case .rejected(.noSpace, _): .outOfSpace
        case .rejected(.corrupt, _): .corruptionAlarmed
        case .rejected(.permissionDenied, _): .permissionDenied
        case .rejected(.notLoggedIn, _): .loginMissing
        case .rejected(.loginEnded, _): .loginEnded
        case .rejected(.compacted, _): .compactedRead
        case .rejected(.futureRevision, _): .futureRevisionRefused
        case .rejected: .rejected
        case .notApplied: .notApplied
        case .unknown: .outcomeUnknown
        }
    }
}
