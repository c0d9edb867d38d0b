internal import MartletController
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

extension Limits {
    /// Disk reads and searches of one shard that tenants divide; they are enough to keep the workers busy.
    static let sharedJobsMax = 16

    /// Reads of tiered partitions of one shard that tenants divide.
    static let sharedRemoteReadsMax = 128
}

/// The sessions of one shard, and their part of the node's connection limit.
final class SessionRegistry {
    private let shared: KafkaNodeState
    private let router: ShardRouter
    private var table: SessionTable<CallerSession>
    private let flushList = FlushList<CallerSession>()
    private(set) lazy var buffers = SessionBuffers(shared: shared, router: router, of: self)

    /// The tenants' turns at the workers, and at the object store.
    let workerGate = JobGate(limit: Limits.sharedJobsMax)
    let remoteGate = JobGate(limit: Limits.sharedRemoteReadsMax)

    init(shared: KafkaNodeState, router: ShardRouter) {
        self.shared = shared
        self.router = router
        table = SessionTable(capacity: shared.settings.connectionsMax)
    }

    var count: Int { table.count }

    /// A snapshot, so sessions may close during iteration.
    var all: [CallerSession] { table.sessions }

    /// The session of a connection of this shard, or nil if it has ended.
    subscript(client: ClientConnection) -> CallerSession? {
        precondition(client.shard == router.shard, "connection \(client.id) is on another shard")
        return table[client.slot].flatMap { $0.client === client ? $0 : nil }
    }

    /// Registers a session, unless the node has reached its connection limit.
    func add(_ session: CallerSession, host: String) -> ClientConnection? {
        guard let id = shared.openConnection() else { return nil }
        guard let slot = table.insert(session) else {
            preconditionFailure("a shard has more connections than its node")
        }
        buffers.divide(among: count)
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
        buffers.divide(among: count)
    }

    func scheduleFlush(_ session: CallerSession) { flushList.schedule(session) }

    func requestTick(for client: ClientConnection) { table.requestTick(for: client.slot) }

    func flushAll() { flushList.flushAll() }

    func tick(at now: Instant) {
        let mustEvict = ConnectionSlot.mustEvict(from: shared.tenantConnections)
        for session in mustEvict ? all : table.takeDue() { session.tick() }
        buffers.tick(at: now)
    }
}
