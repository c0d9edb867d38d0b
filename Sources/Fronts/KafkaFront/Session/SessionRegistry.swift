internal import MartletBytes
internal import MartletModel
internal import MartletSessions

/// The sessions of one shard, and their part of the node's connection and memory limits.
final class SessionRegistry {
    /// The sessions from one client address that hold buffers.
    private struct Address {
        var sessions: [KafkaSession] = []
        var byteCount = 0
    }

    private let shared: KafkaNodeState
    private let router: ShardRouter
    private var table: SessionTable<KafkaSession>
    private let flushList = FlushList<KafkaSession>()
    private(set) var buffers: BudgetAccount
    private(set) var responses: BudgetAccount

    /// Whether the other shards have been asked to evict since the last tick.
    private var hasRequestedEviction = false

    init(shared: KafkaNodeState, router: ShardRouter) {
        self.shared = shared
        self.router = router
        table = SessionTable(capacity: shared.settings.connectionsMax)
        buffers = BudgetAccount(shared.bufferBudget)
        responses = BudgetAccount(shared.responseBudget)
    }

    var count: Int { table.count }

    /// A snapshot, so sessions may close during iteration.
    var all: [KafkaSession] { table.sessions }

    /// The session of a connection of this shard, or nil if it has ended.
    subscript(client: ClientConnection) -> KafkaSession? {
        precondition(client.shard == router.shard, "connection \(client.id) is on another shard")
        return table[client.slot].flatMap { $0.client === client ? $0 : nil }
    }

    /// Registers a session, unless the node has reached its connection limit.
    func add(_ session: KafkaSession, host: String) -> ClientConnection? {
        guard let id = shared.openConnection() else { return nil }
        guard let slot = table.insert(session) else {
            preconditionFailure("a shard has more connections than its node")
        }
        return ClientConnection(
            id: id,
            shard: router.shard,
            slot: slot,
            host: ByteSlice("/" + host),
            listener: session.listener
        )
    }

    func remove(_ client: ClientConnection) {
        table.remove(client.slot)
        client.markClosed()
        shared.closeConnection()
    }

    func scheduleFlush(_ session: KafkaSession) { flushList.schedule(session) }

    func flushAll() { flushList.flushAll() }

    func addRequestBytes(_ byteCount: Int) { buffers.add(byteCount) }

    func addResponseBytes(_ byteCount: Int) {
        buffers.add(byteCount)
        responses.add(byteCount)
    }

    /// The bytes of records that one more response may hold; it leaves most of the budget to others.
    var recordAllowance: Int { responses.availableBytes / Limits.responseBudgetShares }

    func tick() {
        hasRequestedEviction = false
        for session in all { session.tick() }
        abortSlowReaders()
        evictLargest()
    }

    /// Evicts connections on all shards if the node's buffers exceed their budget.
    func enforceBufferBudget() {
        evictLargest()
        guard buffers.isExceeded, !hasRequestedEviction else { return }
        hasRequestedEviction = true
        router.broadcast { $0.context.sessions.evictLargest() }
    }

    /// Evicts the largest connections of the address that holds the most.
    ///
    /// A shard evicts only while it holds more than an even share of the budget, and likewise an address.
    /// A client with small buffers is therefore served however many connections others fill.
    private func evictLargest() {
        guard buffers.isExceeded, buffers.localBytes > buffers.limitBytes / router.shardCount else {
            return
        }
        var addresses = sessionsByAddress()
        // Freeing more than necessary amortizes the scan.
        let target = buffers.limitBytes / 8 * 7
        while buffers.usedBytes > target, buffers.localBytes > target / router.shardCount,
            let index = addresses.indices.max(by: {
                addresses[$0].byteCount < addresses[$1].byteCount
            }), let largest = addresses[index].sessions.popLast()
        {
            addresses[index].byteCount -= largest.bufferedBytes
            largest.evict()
        }
    }

    /// Each address lists its sessions in ascending order of size.
    private func sessionsByAddress() -> [Address] {
        var addresses: [Address] = []
        var indexByHost: [ByteSlice: Int] = [:]
        for session in all.sorted(by: { $0.bufferedBytes < $1.bufferedBytes }) {
            guard session.bufferedBytes > 0, let host = session.client?.host else { continue }
            let index = indexByHost[host] ?? addresses.count
            if index == addresses.count {
                indexByHost[host] = index
                addresses.append(Address())
            }
            addresses[index].sessions.append(session)
            addresses[index].byteCount += session.bufferedBytes
        }
        return addresses
    }

    /// While more than half of the response budget is used, disconnects stalled clients, largest first.
    private func abortSlowReaders() {
        guard responses.usedBytes > responses.limitBytes / 2 else { return }
        let stalled = all.filter { $0.isStalled(for: Limits.slowReaderNanoseconds) }
        for session in stalled.sorted(by: { $0.responseBytes > $1.responseBytes })
        where responses.usedBytes > responses.limitBytes / 2 {
            session.abort()
        }
    }
}

extension KafkaSession {
    fileprivate var bufferedBytes: Int { requestBytes + responseBytes }
}
