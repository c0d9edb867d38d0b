internal import MartletCheckers
internal import MartletEtcdWire
internal import MartletKeyspace
internal import MartletModel

/// Clients that compete for one lock or election, abandon calls and retry them on other nodes.
final class LockServiceWorkload: SimulationComponent, Workload {
    private final class Client {
        let library: EtcdClient
        /// Zero while the client has none.
        var lease: Int64 = 0
        /// The node of the last call that failed since the client last held the lock.
        var abandonedNode: SimulatedNode?
        var isDone = false

        init(_ library: EtcdClient) { self.library = library }
    }

    private static let name: ByteSlice = "job"
    /// Longer than any run; `revokeUnusedLeases` stands in for expiry.
    private static let leaseSeconds: Int64 = 1_000_000

    let context: SimulationContext
    private let cluster: Cluster
    private let keyspace: ObservedKeyspace?
    private let clients: [Client]
    private let revoker: EtcdClient
    private let isElection: Bool
    private var random: SeededGenerator
    private var lastLease: Int64 = 0
    private var holds: [MutualExclusionChecker.Hold] = []

    init(_ network: ClientNetwork, monitors: Monitors) {
        context = network.context
        cluster = network.cluster
        keyspace = monitors.keyspaces.all.last
        let name = ObservedKeyspace.secondName
        clients = (0..<network.options.lockClients).map {
            Client(EtcdClient(network, name: "contender \($0)", keyspace: name))
        }
        revoker = EtcdClient(network, name: "lease revoker", keyspace: name)
        random = SeededGenerator(seed: network.options.seed, subsystem: "lock clients")
        isElection = random.happens(permille: 500)
    }

    func start() {
        guard !clients.isEmpty else { return }
        // The server writes the queue's keys, so no recorded operation explains them.
        keyspace?.history.owned = KeyInterval(prefix: "unused/")
        for client in clients { wake(client) }
        revokeUnusedLeases()
    }

    var unfinishedWork: String? {
        clients.firstIndex { !$0.isDone }.map { "contender \($0) never gets the lock" }
    }

    func checkResults() throws(Violation) {
        guard !holds.isEmpty, let keyspace else { return }
        try MutualExclusionChecker.check(holds, changes: keyspace.history.changes)
    }

    private func wake(_ client: Client) {
        schedule(after: random.pick([100_000, 100_000, 50_000_000])) { [self] in
            guard keyspace?.group != nil else { return wake(client) }
            if client.lease == 0 { grantLease(to: client) } else { acquire(client) }
        }
    }

    private func grantLease(to client: Client) {
        lastLease += 1
        client.lease = lastLease
        call(
            .leaseGrant,
            LeaseGrantRequest(ttl: Self.leaseSeconds, id: lastLease).encoded,
            by: client
        ) { response, _ in
            if response == nil { client.lease = 0 }
            self.wake(client)
        }
    }

    private func acquire(_ client: Client) {
        enter(client) { [self] response, node in
            guard let response else {
                mark(.lockCallAbandoned)
                client.abandonedNode = node
                if random.happens(permille: 30) { client.lease = 0 }
                return wake(client)
            }
            mark(isElection ? .campaignWon : .lockGranted)
            if let other = client.abandonedNode.take(), other !== node {
                mark(.lockRetryWonElsewhere)
            }
            if let group = keyspace?.group, node.isRunning, node.keyspace(group) == nil {
                mark(.forwardedLockGranted)
            }
            hold(try grant(in: response), by: client)
        }
    }

    /// The key and the fencing token of a response.
    private func grant(in response: ByteSlice) throws(Violation) -> LeaderKey {
        if isElection { return try CampaignResponse(response: response).leader ?? LeaderKey() }
        let lock = try LockResponse(response: response)
        return LeaderKey(key: lock.key, rev: lock.header?.revision ?? 0)
    }

    private func hold(_ grant: LeaderKey, by client: Client) {
        log("\(grant.key) holds the lock at revision \(grant.rev)")
        let duration = isFaulty ? randomDuration() : 1_000_000
        holds.append(.init(key: grant.key, revision: grant.rev, time: now..<now + duration))
        if isFaulty, random.happens(permille: 300) {
            enter(client) { response, _ in
                if response == nil { self.mark(.holderAbandonedLockCall) }
            }
        }
        schedule(after: duration) { self.release(grant, by: client) }
    }

    private func release(_ grant: LeaderKey, by client: Client) {
        guard isFaulty else {
            (client.lease, client.isDone) = (0, true)
            return
        }
        let request =
            isElection
            ? ResignRequest(leader: grant).encoded : UnlockRequest(key: grant.key).encoded
        call(isElection ? .resign : .unlock, request, by: client) { response, _ in
            // The request may still arrive, and would release the next hold of this lease.
            if response == nil { client.lease = 0 }
            self.wake(client)
        }
    }

    private typealias Handler = (_ response: ByteSlice?, SimulatedNode) throws -> Void

    private func enter(_ client: Client, then handler: @escaping Handler) {
        let value: ByteSlice = random.pick(["a", "a", "b"])
        let request =
            isElection
            ? CampaignRequest(name: Self.name, lease: client.lease, value: value).encoded
            : LockRequest(name: Self.name, lease: client.lease).encoded
        call(
            isElection ? .campaign : .lock,
            request,
            by: client,
            timeout: randomDuration(),
            then: handler
        )
    }

    /// From less than one commit to more than an election.
    private func randomDuration() -> UInt64 {
        let commit = options.network.typicalDelay + options.diskLatency
        let longest = random.pick([
            4 * commit, 20 * commit, options.electionTime / 4, 2 * options.electionTime,
        ])
        return random.between(1...longest)
    }

    private func call(
        _ method: EtcdMethod,
        _ request: ByteSlice,
        by client: Client,
        timeout: UInt64? = nil,
        then handler: @escaping Handler
    ) {
        let (node, lease) = (random.pick(cluster.nodes), client.lease)
        log("lease \(lease) calls \(method) on node \(node.id)")
        client.library.call(
            method,
            request,
            on: node,
            timeout: timeout ?? options.electionTime,
            waitsWhenHealed: true
        ) { result in
            if case .failure(let failure) = result { self.log("lease \(lease): \(failure)") }
            try handler(try? result.get(), node)
        }
    }

    private func revokeUnusedLeases() {
        schedule(after: 200_000_000) { self.revokeUnusedLeases() }
        guard let group = keyspace?.group, let leader = cluster.leader(of: group) else { return }
        for lease in leader.keyspace(group)?.leases ?? []
        where !clients.contains(where: { $0.lease == lease.number }) {
            revoker.send(.leaseRevoke, LeaseRevokeRequest(id: lease.number), to: leader)
        }
    }
}
