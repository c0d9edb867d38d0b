internal import MartletController
internal import MartletNodeRuntime

/// Identifies a connection on its shard; it stays invalid after the connection has closed.
struct ConnectionID: Hashable, Sendable {
    fileprivate let number: UInt32
    fileprivate let serial: UInt32
}

/// The connections of one shard, and their share of the node's memory budgets.
final class ConnectionRegistry {
    /// This shard's accounts with the budgets of the same names.
    var requests: BudgetAccount
    var responses: BudgetAccount
    var calls: BudgetAccount
    private(set) lazy var pacer = ResponsePacer(self)

    private let budgets: EtcdBudgets
    private var table = SessionTable<ClientConnection>(
        capacity: Limits.connectionsMax + Limits.directCallsMax
    )
    private let flushList = FlushList<ClientConnection>()
    private var lastSerial: UInt32 = 0

    init(_ budgets: EtcdBudgets) {
        self.budgets = budgets
        requests = BudgetAccount(budgets.requests)
        responses = BudgetAccount(budgets.responses)
        calls = BudgetAccount(budgets.calls)
    }

    var count: Int { table.count }

    /// A snapshot, so connections may close while the caller iterates.
    var all: [ClientConnection] { table.sessions }

    /// The bytes of incomplete requests on this shard.
    var requestBytes: Int { requests.localBytes }

    /// The limit of `responses` while nothing else needs the memory.
    var responseBytesMax: Int { budgets.responses.limitMax }

    /// Adds a connection; nil if the node has too many of its kind.
    func insert(_ connection: ClientConnection) -> ConnectionID? {
        guard budget(of: connection).reserve(for: .soleTenant) else { return nil }
        guard let number = table.insert(connection) else {
            preconditionFailure("a shard has more connections than its node")
        }
        lastSerial &+= 1
        return ConnectionID(number: number, serial: lastSerial)
    }

    func remove(_ id: ConnectionID) {
        if let connection = table[id.number] { budget(of: connection).add(-1, for: .soleTenant) }
        table.remove(id.number)
    }

    private func budget(of connection: ClientConnection) -> SharedBudget {
        connection.isDirect ? budgets.directCalls : budgets.connections
    }

    /// Handles a message from a call that executes on another shard.
    func receive(_ output: CallOutput, for address: CallAddress) {
        connection(of: address)?.receive(output, for: address.call)
        addResponseInTransit(-output.cost, to: address)
    }

    /// Takes the caller of a call that executes on another shard.
    func identify(_ address: CallAddress, as identity: Identity) {
        connection(of: address)?.identify(address.call, as: identity)
    }

    private func connection(of address: CallAddress) -> ClientConnection? {
        table[address.connection.number].flatMap { $0.id == address.connection ? $0 : nil }
    }

    /// Charges a message to another shard, which releases it; false if the holder's share is used up.
    func reserveRequestInTransit(_ cost: Int, for holder: BudgetHolder) -> Bool {
        guard
            requests.available(to: holder) > 0
                || holder == .unauthenticated && cost <= Limits.loginBytes
        else { return false }
        budgets.requests.add(cost, for: holder)
        return true
    }

    /// Charges a response on its way to another shard, or releases it if `cost` is negative.
    func addResponseInTransit(_ cost: Int, to address: CallAddress) {
        budgets.responses.add(cost, for: address.holder)
        address.unread.add(cost)
    }

    func scheduleFlush(_ connection: ClientConnection) { flushList.schedule(connection) }

    func requestTick(for id: ConnectionID) { table.requestTick(for: id.number) }

    /// Writes the output of every connection that has some.
    func flush() {
        flushList.flushAll()
        // Forwarded replies cannot wait for room, so their readers get no time to catch up.
        if pacer.isOverrun {
            let unread = all.filter {
                !$0.isDirect && $0.charges.queuedBytes > Limits.smallOutputBytes
            }
            evict(unread, while: pacer.isOverdrawn)
        }
        if pacer.resumeWaiting() { flushList.flushAll() }
    }

    /// Closes those with the most unread first, as long as their holder must make room.
    private func evict(_ candidates: [ClientConnection], while mustYield: (BudgetHolder) -> Bool) {
        for connection in candidates.sorted(by: { $0.charges.queuedBytes > $1.charges.queuedBytes })
        where mustYield(connection.charges.holder) {
            connection.evict()
        }
    }

    /// Runs the connections' timeouts, and closes stalled ones while their share is short.
    func tick() {
        var stalled: [ClientConnection] = []
        let mustEvict = ConnectionSlot.mustEvict(from: budgets.tenantConnections)
        for connection in mustEvict ? all : table.takeDue() {
            connection.tick()
            if connection.isDirect || connection.charges.queuedBytes > 0 {
                connection.requestTick()
            }
            if connection.charges.isStalled { stalled.append(connection) }
        }
        evict(stalled, while: pacer.isShort)
    }
}
