internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// The memory of one shard's sessions, and which of them are closed when it runs out.
final class SessionBuffers {
    /// The sessions from one client address that hold buffers.
    private struct Address {
        var sessions: [CallerSession] = []
        var byteCount = 0
    }

    private let shared: KafkaNodeState
    private let router: ShardRouter
    private unowned let sessions: SessionRegistry
    private var buffers: BudgetAccount
    private(set) var responses: BudgetAccount
    var pending: BudgetAccount
    var unclaimed: BudgetAccount
    var producing: BudgetAccount

    /// The claims of incomplete requests on the buffers.
    let requests: BufferQueue
    private var nextInputCheck = Instant.zero

    /// Whether the other shards have been asked to evict since the last tick.
    private var hasRequestedEviction = false

    init(shared: KafkaNodeState, router: ShardRouter, of sessions: SessionRegistry) {
        (self.shared, self.router, self.sessions) = (shared, router, sessions)
        buffers = BudgetAccount(shared.bufferBudget)
        pending = BudgetAccount(shared.pendingBudget)
        responses = BudgetAccount(shared.responseBudget)
        unclaimed = BudgetAccount(shared.unclaimedBudget)
        producing = BudgetAccount(shared.producingBudget)
        requests = BufferQueue(
            BudgetAccount(shared.bufferBudget),
            smallBytes: Limits.smallRequestBytes,
            leavesHeadroom: true
        ) { [post = router.poster] in
            post { front in
                front.context.buffers.requests.grant()
                front.flush()
            }
        }
    }

    /// The requests that need no claim take half of the buffers, unless there are very many connections.
    func divide(among count: Int) {
        let total = shared.settings.bufferBytesMax / 2 / router.shardCount
        let bounds = Limits.smallRequestBytesMin...Limits.smallRequestBytes
        requests.divide(total, among: count, within: bounds)
    }

    /// Whether a request's buffer may be allocated before its bytes arrive.
    var hasSpareBuffers: Bool {
        !requests.hasWaiters && buffers.usedBytes + unclaimed.usedBytes <= buffers.limitBytes / 2
    }

    /// Whether the holder's Produce requests in progress fill its share.
    func isFullOfProduces(for holder: BudgetHolder) -> Bool {
        !producing.hasRoom(for: holder) && producing.load(of: holder) > 0
    }

    /// How long a fetch of this shard's connection may keep its request while it waits for records.
    func waitNanosecondsMax(of call: Call) -> UInt64 {
        let hasRoom =
            pending.available(to: call.scope.holder) > pending.limitBytes / 16
            || !call.isPipelined
                && sessions[call.client]?.replies.openBytes ?? 0 <= Limits.smallFetchBytes
        return UInt64(hasRoom ? Limits.fetchWaitMillisecondsMax : Limits.shortFetchWaitMilliseconds)
            * 1_000_000
    }

    func addResponseBytes(_ byteCount: Int, for holder: BudgetHolder) {
        buffers.add(byteCount, for: holder)
        responses.add(byteCount, for: holder)
    }

    /// The bytes of records that one more response may hold; it leaves most of the budget to others.
    func recordAllowance(of call: Call) -> Int {
        max(0, responses.available(to: call.scope.holder)) / Limits.responseBudgetShares
    }

    func tick(at now: Instant) {
        hasRequestedEviction = false
        abortSlowReaders()
        requests.grant()
        // No holder exceeds its share while half of the budget is free.
        guard !hasSpareBuffers else { return }
        var seen: Set<BudgetHolder> = []
        let holders = sessions.all.map(\.holder).filter { seen.insert($0).inserted }.map {
            (holder: $0, held: buffers.held(by: $0) + unclaimed.held(by: $0))
        }
        for (holder, _) in holders.sorted(by: { $0.held > $1.held }) { evictExcess(of: holder) }
        guard now >= nextInputCheck else { return }
        nextInputCheck = now + Limits.inputCheckNanoseconds
        for session in sessions.all { session.connection?.checkInput() }
        for (holder, _) in holders { evictSilentClients(of: holder) }
    }

    /// Evicts connections on all shards if a holder has too much of what no claim limits.
    func enforceBufferBudget(of holder: BudgetHolder) {
        evictExcess(of: holder)
        guard buffers.available(to: holder) < 0, !hasRequestedEviction else { return }
        hasRequestedEviction = true
        router.broadcast { $0.context.buffers.evictExcess(of: holder) }
    }

    /// A client asks again for a lost response, but a producer with acks=0 does not repeat its requests.
    ///
    /// Requests are therefore dropped only if the whole node has no memory left for them.
    private func evictExcess(of holder: BudgetHolder) {
        if buffers.available(to: holder) < 0 {
            let share = buffers.share(of: holder)
            let left = max(share - claimedBytes(of: holder), share / 2)
            if responses.localBytes > left / router.shardCount {
                let held = responses.load(of: holder)
                evictLargest(of: holder, by: \.responseBytes, from: held, to: left)
            }
        }
        let pool = shared.settings.pools.connections
        guard pool.usedBytes > pool.limitBytes else { return }
        let share = unclaimed.share(of: holder)
        guard unclaimed.localBytes > share / router.shardCount else { return }
        evictLargest(of: holder, by: \.unclaimedBytes, from: unclaimed.load(of: holder), to: share)
    }

    /// Clients that have stopped sending keep their requests while the holder uses less than half of its part.
    private func evictSilentClients(of holder: BudgetHolder) {
        let held = claimedBytes(of: holder) + unclaimed.load(of: holder)
        let alone = holder.available(limit: buffers.limitBytes, used: 0, held: 0)
        evictLargest(of: holder, by: \.inputBytes, from: held, to: alone / 2) {
            $0.connection?.isSilent == true
        }
    }

    private func claimedBytes(of holder: BudgetHolder) -> Int {
        max(0, buffers.load(of: holder) - responses.load(of: holder))
    }

    /// Evicts the largest eligible connections of the address that holds the most.
    ///
    /// A shard evicts only while it holds more than an even part of the holder's share, and likewise an address.
    /// A client with small buffers is therefore served however many connections others fill.
    private func evictLargest(
        of holder: BudgetHolder,
        by size: KeyPath<CallerSession, Int>,
        from held: Int,
        to share: Int,
        where isEligible: (CallerSession) -> Bool = { _ in true }
    ) {
        guard held > share else { return }
        var clients = sessionsByAddress(of: holder, by: size)
        for index in clients.indices { clients[index].sessions.removeAll { !isEligible($0) } }
        var localBytes = clients.reduce(0) { $0 + $1.byteCount }
        // Freeing more than necessary amortizes the scan.
        let target = share / 8 * 7
        let localTarget = max(target / router.shardCount, localBytes - (held - target))
        while localBytes > localTarget,
            let index = clients.indices.max(by: {
                clients[$0].byteCount < clients[$1].byteCount
            }), let largest = clients[index].sessions.popLast()
        {
            clients[index].byteCount -= largest[keyPath: size]
            localBytes -= largest[keyPath: size]
            largest.evict()
        }
    }

    /// Each address lists its sessions in ascending order of size.
    private func sessionsByAddress(
        of holder: BudgetHolder,
        by size: KeyPath<CallerSession, Int>
    ) -> [Address] {
        var addresses: [Address] = []
        var indexByHost: [ByteSlice: Int] = [:]
        let holding = sessions.all.filter { $0.holder == holder && $0[keyPath: size] > 0 }
        for session in holding.sorted(by: { $0[keyPath: size] < $1[keyPath: size] }) {
            guard let host = session.client?.host else { continue }
            let index = indexByHost[host] ?? addresses.count
            if index == addresses.count {
                indexByHost[host] = index
                addresses.append(Address())
            }
            addresses[index].sessions.append(session)
            addresses[index].byteCount += session[keyPath: size]
        }
        return addresses
    }

    /// While more than half of a holder's share of responses is used, disconnects its stalled clients, largest first.
    private func abortSlowReaders() {
        guard responses.usedBytes > responses.limitBytes / 4 else { return }
        let stalled = sessions.all.filter {
            $0.responseBytes > 0
                && $0.connection?.isStalled(for: Limits.slowReaderNanoseconds) == true
        }
        for session in stalled.sorted(by: { $0.responseBytes > $1.responseBytes })
        where responses.held(by: session.holder) > responses.available(to: session.holder) {
            session.evict()
        }
    }
}

extension BudgetAccount {
    fileprivate func load(of holder: BudgetHolder) -> Int {
        holder == .soleTenant ? usedBytes : held(by: holder)
    }

    /// A tenant that holds little is not to blame if others have overfilled the budget.
    fileprivate func share(of holder: BudgetHolder) -> Int {
        max(load(of: holder) + available(to: holder), limitBytes / 64)
    }
}

extension CallerSession {
    fileprivate var inputBytes: Int { claim.reservedBytes + unclaimedBytes }
}
