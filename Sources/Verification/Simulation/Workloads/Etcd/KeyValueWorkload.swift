internal import Access
internal import Bytes
internal import Checkers
internal import EtcdWire
internal import Groups
internal import Keyspace
internal import KeyspaceModel
internal import Model

/// Runs the clients of keys, transactions, leases and locks, and records their history.
final class KeyValueWorkload: SimulationComponent, Workload, NodeObserver, TurnObserver {
    let context: SimulationContext
    let host: NodeHost
    var nodes: [SimulatedNode] { host.cluster.nodes }
    var keyspaces: [ObservedKeyspace] { host.monitors.keyspaces.all }
    var reachableNodes: [Int] { host.cluster.reachableNodes.map(\.index) }
    private var clients: [SimulatedClient]

    init(_ host: NodeHost) {
        context = host.context
        self.host = host
        clients = (0..<host.options.clients).map {
            SimulatedClient(place: $0, options: host.options)
        }
    }

    func start() {
        for place in clients.indices {
            schedule(after: options.clientPause * UInt64(place + 1)) { try self.act(place) }
        }
    }

    func pin(to nodes: [SimulatedNode], until end: UInt64) {
        for place in clients.indices where faultRandom.happens(permille: 600) {
            clients[place].stay = (faultRandom.pick(nodes).index, end)
        }
    }

    func turnEnded(_ effects: ShardEffects, on host: ShardHost) throws(Violation) {
        for completion in effects.completions { try take(completion, from: host.node.index) }
    }

    func nodeStopped(_ node: SimulatedNode) {
        for place in clients.indices where clients[place].call?.node == node.index {
            abandonCall(place)
        }
    }

    func faultsEnded() {
        for node in nodes where node.isLeftBroken { nodeStopped(node) }
        for place in clients.indices { clients[place].successesSinceHeal = 0 }
    }

    var unfinishedWork: String? {
        clients.first { $0.successesSinceHeal < 2 }.map {
            "client \($0.place) has not succeeded twice"
        }
    }

    func pendingConvergence() -> Violation? {
        clients.first { $0.call != nil }.map {
            Violation(.availability, "client \($0.place)'s call does not return")
        }
    }
}

// Clients: each calls a node as a front would, through the request's bytes, and notes in the history
// what it knows of the outcome.
extension KeyValueWorkload {
    func act(_ place: Int) throws(Violation) {
        guard clients[place].call == nil, clientsAreActive else { return }
        guard let node = node(for: place) else {
            return context.schedule(at: now + options.clientPause) { try self.act(place) }
        }
        let number = clients[place].keyspace
        clients[place].lessee.aim(at: now) { lastMoment(of: $0, in: number) }
        let request = clients[place].nextOperation(at: now)
        try call(clients[place].identity.disguise(request), place, node)
    }

    /// Shortly before the tick with which the leader finds the lease's end, so that the renewal is
    /// just being written; now, if nobody leads.
    private func lastMoment(of lease: Int64, in number: Int) -> UInt64 {
        let group = keyspaces[number].group
        guard let leader = host.cluster.leader(of: group)?.index,
            let shard = nodes[leader].process?.home.shard,
            let keyspace = shard.keyspace(group)?.keyspace
        else { return now }
        // Nobody tells a lease's deadline, but whether it has passed at a given time.
        var left = 0..<Int64(4_000)
        while left.count > 1 {
            let middle = left.lowerBound + Int64(left.count / 2)
            let time = shard.groupTime(group) + middle
            let hasEnded = keyspace.expiredLeases(at: time, limit: .max).contains(LeaseID(lease))
            left = hasEnded ? left.lowerBound..<middle : middle..<left.upperBound
        }
        let end = now + nodes[leader].clock.trueDuration(UInt64(left.lowerBound) * 1_000_000)
        let period = nodes[leader].clock.trueDuration(options.shard.tickNanoseconds)
        let tickedAt = nodes[leader].process?.home.tickedAt ?? 0
        let ticks = (end - min(end, tickedAt)) / period + 1
        let writing = options.network.typicalDelay + options.diskLatency
        let tick = tickedAt + ticks * period
        return max(now, tick - min(tick, context.delayRandom.between(0...2 * writing)))
    }

    /// Where it must, where it was, or anywhere.
    private func node(for place: Int) -> Int? {
        if let stay = clients[place].stay {
            if now < stay.until, reachableNodes.contains(stay.node) { return stay.node }
            clients[place].stay = nil
        }
        let moves = clients[place].random.happens(permille: options.clientMovesPermille)
        if !moves, let home = clients[place].home, reachableNodes.contains(home) { return home }
        let running = reachableNodes
        guard !running.isEmpty else { return nil }
        clients[place].home = clients[place].random.pick(running)
        return clients[place].home
    }

    /// Those that clients and watchers turn to: former members, too, until everything is healed.

    private func call(
        _ request: OperationRequest,
        _ place: Int,
        _ node: Int
    ) throws(Violation) {
        guard let running = nodes[node].process?.home else { return }
        let number = clients[place].keyspace
        let waiter = Waiter(client: UInt32(place), request: clients[place].nextRequest)
        clients[place].nextRequest += 1
        clients[place].call = SimulatedClient.Call(
            request: waiter.request,
            node: node,
            boot: running.node.starts,
            elections: host.monitors.raft.elections.count,
            operation: keyspaces[number].history.operations.count
        )
        let caller = clients[place].identity.next()
        keyspaces[number].history.operations.append(
            Operation(client: UInt32(place), request: request, by: caller, invoked: now)
        )
        log("client \(place) on node \(nodes[node].id): \(request.line)")
        context.mix(place)
        let deadline = now + patience(of: place, with: request)
        context.schedule(at: deadline) { self.giveUp(place, waiter.request) }
        guard nodes[node].pausedUntil <= now else {
            return running.run(after: 0) { try self.deliver(request, by: caller, waiter, to: node) }
        }
        try deliver(request, by: caller, waiter, to: node)
    }

    private func deliver(
        _ request: OperationRequest,
        by caller: Caller,
        _ waiter: Waiter,
        to node: Int
    ) throws(Violation) {
        guard let running = nodes[node].process?.home else { return }
        let place = Int(waiter.client)
        running.shard.advance(to: nodes[node].clock.reading(at: now))
        let group = keyspaces[clients[place].keyspace].group
        let login =
            nodes[node].keyspace(group).map {
                clients[place].identity.login(as: caller, by: $0.access)
            } ?? .none
        let isAwaited = clients[place].call?.request == waiter.request
        if isAwaited { clients[place].call?.login = login }
        if case .range(let range) = request, range.serializable {
            guard isAwaited else { return }
            return try serve(range, place, running)
        }
        if let (kind, body) = Self.command(request) {
            running.shard.propose(kind, body: body, to: group, by: login, for: waiter)
        } else {
            if host.monitors.raft.isStaleLeader(nodes[node].id, of: group) {
                mark(.readAskedOfOldLeader)
            }
            running.shard.read(group, for: waiter)
        }
        nodes[node].process?.home.requestTurn()
    }

    private func patience(of place: Int, with request: OperationRequest) -> UInt64 {
        let timeout = options.shard.tickNanoseconds * UInt64(options.shard.requestTimeoutTicks)
        guard isFaulty else { return timeout * 2 }
        // Whoever lives by a lease wants to know.
        if case .leaseKeepAlive = request { return timeout / 2 + timeout }
        let isHeld = clients[place].stay != nil
        guard let typical = isHeld ? options.electionTime / 8 : options.clientPatience else {
            return timeout / 2 + timeout
        }
        return min(clients[place].random.heavyTailed(typical), timeout / 2 + timeout)
    }

    private static func command(
        _ request: OperationRequest
    ) -> (kind: CommandKind, body: ByteSlice)? {
        switch request {
        case .put(let request): (.put, request.encoded)
        case .deleteRange(let request): (.deleteRange, request.encoded)
        case .txn(let request): (.txn, request.encoded)
        case .compact(let request): (.compact, request.encoded)
        case .leaseGrant(let request): (.leaseGrant, request.encoded)
        case .leaseRevoke(let request): (.leaseRevoke, request.encoded)
        case .leaseKeepAlive(let request): (.leaseKeepAlive, request.encoded)
        case .range: nil
        }
    }

    private func serve(
        _ request: RangeRequest,
        _ place: Int,
        _ running: ShardHost
    ) throws(Violation) {
        guard let machine = running.shard.keyspace(keyspaces[clients[place].keyspace].group) else {
            return
        }
        let known = keyspaces[clients[place].keyspace].history.lastRevision
        if request.serializable, machine.keyspace.revision.number < known {
            mark(.staleSerializableRead)
        }
        let login = clients[place].call?.login ?? .none
        try conclude(place, Self.outcome(of: request, by: login, machine.keyspace, at: now))
    }

    private static func outcome(
        of request: RangeRequest,
        by login: Login,
        _ keyspace: Keyspace,
        at now: UInt64
    ) -> OperationOutcome {
        do throws(KeyspaceError) {
            try keyspace.authorize(request, by: login)
            return .succeeded(.range(try keyspace.range(request)), at: now)
        } catch {
            return .rejected(Rejection(error), at: now)
        }
    }

    func take(_ completion: Completion, from node: Int) throws(Violation) {
        let place = Int(completion.waiter.client)
        guard clients.indices.contains(place), let call = clients[place].call,
            call.request == completion.waiter.request, call.node == node
        else { return }
        switch completion.result {
        case .applied(.success(let response)):
            guard let response = OperationResponse(response) else {
                throw Violation(.strictSerializability, "an answer to nothing: \(response)")
            }
            try conclude(place, .succeeded(response, at: now))
        case .applied(.failure(let error)):
            try conclude(place, .rejected(Rejection(error), at: now))
        case .readable:
            let request = keyspaces[clients[place].keyspace].history.operations[call.operation]
            guard case .range(let range) = request.request, let running = nodes[node].process?.home
            else {
                throw Violation(.strictSerializability, "a write was answered as a read")
            }
            let isLeader = running.shard.status(keyspaces[clients[place].keyspace].group)?.isLeader
            mark(isLeader == true ? .readServedByLeader : .readServedByFollower)
            try serve(range, place, running)
        case .leadershipTransferred, .metadataChanged, .streams, .custom:
            throw Violation(.orderlyStop, "a client's call was answered as an operator's")
        case .refused(let refusal): try conclude(place, refusal)
        }
    }

    private func conclude(_ place: Int, _ refusal: Refusal) throws(Violation) {
        switch refusal {
        case .noLeader, .groupDamaged, .tooManyRequests, .storageFull:
            try conclude(place, .notApplied(at: now))
        case .timedOut: try conclude(place, .unknown)
        case .unknownGroup, .malformedCommand, .commandTooLarge, .notLeader, .notVoter,
            .notTransferred,
            .learnerNotReady, .olderNodes, .unknownProducer:
            throw Violation(.orderlyStop, "a sound request was refused: \(refusal)")
        }
    }

    private func conclude(_ place: Int, _ outcome: OperationOutcome) throws(Violation) {
        guard let call = clients[place].call else { return }
        clients[place].call = nil
        let number = clients[place].keyspace
        keyspaces[number].history.operations[call.operation].outcome = outcome
        let operation = keyspaces[number].history.operations[call.operation]
        clients[place].learn(operation.request, outcome, invoked: operation.invoked)
        log("client \(place): \(outcome.line)")
        context.mix(outcome.fingerprint)
        try count(outcome, place)
        probe(operation, call, in: number)
        let pause = clients[place].random.heavyTailed(options.clientPause)
        let brink = clients[place].lessee.nextBrink.map { max($0, now) } ?? .max
        context.schedule(at: min(now + pause, brink)) { try self.act(place) }
    }

    /// No answer came though the node was asked and lives; in the second phase that is an error.
    func giveUp(_ place: Int, _ request: UInt64) {
        guard let call = clients[place].call, call.request == request else { return }
        guard isFaulty else { return }
        abandonCall(place)
    }

    private func abandonCall(_ place: Int) {
        log("client \(place) hears nothing")
        mark(.outcomeUnknown)
        clients[place].call = nil
        clients[place].home = nil
        context.schedule(at: now + options.clientPause) { try self.act(place) }
    }
}

extension Rejection {
    fileprivate init(_ error: KeyspaceError) {
        switch error {
        case .compacted: self = .compacted
        case .futureRevision: self = .futureRevision
        case .leaseNotFound: self = .leaseNotFound
        case .leaseExists: self = .leaseExists
        case .noSpace: self = .noSpace
        case .corrupt: self = .corrupt
        case .access(.permissionDenied): self = .permissionDenied
        case .access(.notLoggedIn): self = .notLoggedIn
        case .access(.loginEnded): self = .loginEnded
        default: self = .other("\(error)")
        }
    }
}

extension OperationResponse {
    fileprivate init?(_ response: KeyspaceResponse) {
        switch response {
        case .put(let response): self = .put(response)
        case .deleteRange(let response): self = .deleteRange(response)
        case .txn(let response): self = .txn(response)
        case .compaction(let response): self = .compact(response)
        case .leaseGrant(let response): self = .leaseGrant(response)
        case .leaseRevoke(let response): self = .leaseRevoke(response)
        case .leaseKeepAlive(let response): self = .leaseKeepAlive(response)
        case .alarm, .accessChanged, .none: return nil
        }
    }
}

extension KeyValueWorkload {
    func count(_ outcome: OperationOutcome, _ place: Int) throws(Violation) {
        switch outcome {
        case .succeeded:
            mark(.operationSucceeded)
            clients[place].successesSinceHeal += 1
        case .rejected(.other(let reason), _):
            throw Violation(.strictSerializability, "a sound request was rejected: \(reason)")
        case .rejected(.noSpace, _), .rejected(.corrupt, _):
            guard options.has(.alarms) || options.shard.quotaBytes != nil else {
                throw Violation(.strictSerializability, "refused for an alarm that nobody raised")
            }
            mark(outcome.isForSpace ? .outOfSpace : .corruptionAlarmed)
        case .rejected(.permissionDenied, _):
            mark(.permissionDenied)
            // More a guest may never get.
            clients[place].successesSinceHeal += 1
        case .rejected(.notLoggedIn, _): mark(.loginMissing)
        case .rejected(.loginEnded, _): mark(.loginEnded)
        case .rejected(.compacted, _):
            mark(.compactedRead)
            mark(.rejected)
        case .rejected(.futureRevision, _):
            mark(.futureRevisionRefused)
            mark(.rejected)
        case .rejected: mark(.rejected)
        case .notApplied: mark(.notApplied)
        case .unknown: mark(.outcomeUnknown)
        }
    }

    /// What is noteworthy of an operation that was answered.
    func probe(_ operation: Operation, _ call: SimulatedClient.Call, in number: Int) {
        guard case .succeeded(let response, _) = operation.outcome else { return }
        if now - operation.invoked > 5_000_000_000 { mark(.answeredLate) }
        if call.elections < host.monitors.raft.elections.count { mark(.answeredAfterElection) }
        switch (operation.request, response) {
        case (.range, _): return
        case (.txn(let request), .txn(let response)):
            mark(response.succeeded ? .transactionSucceeded : .transactionFailed)
            LockUser.mark(of: request, response).map { mark($0) }
        case (.leaseKeepAlive, .leaseKeepAlive(let response)):
            mark(response.ttl > 0 ? .leaseRenewed : .leaseRenewedTooLate)
        case (.leaseRevoke, _): mark(.leaseRevoked)
        case (.compact(let request), _):
            let changes = keyspaces[number].history.changes
            let change = changes.first { $0.revision == request.revision }
            if change?.events.allSatisfy({ $0.type == .delete }) ?? false {
                mark(.compactedAtDeletion)
            }
        default: break
        }
        let status = nodes[call.node].process?.home.shard.status(keyspaces[number].group)
        if status?.isLeader == false { mark(.writeForwarded) }
    }
}

extension OperationOutcome {
    fileprivate var isForSpace: Bool {
        if case .rejected(.noSpace, _) = self { true } else { false }
    }
}
