internal import MartletController
internal import MartletHTTP2Wire
internal import MartletSessions

/// Identifies a connection on its shard; it stays invalid after the connection has closed.
struct ConnectionID: Hashable, Sendable {
    fileprivate let number: UInt32
    fileprivate let serial: UInt32
}

/// The connections of one shard, and their share of the node's memory budgets.
final class ConnectionRegistry {
    /// The response bytes that wait in this shard's HTTP/2 streams.
    let queueAllowance: QueueAllowance

    private let budgets: EtcdBudgets
    private var table = SessionTable<ClientConnection>(capacity: Limits.connectionsMax)
    private let flushList = FlushList<ClientConnection>()
    private var lastSerial: UInt32 = 0
    private var requestAccount: BudgetAccount
    private var responseAccount: BudgetAccount

    init(_ budgets: EtcdBudgets) {
        self.budgets = budgets
        requestAccount = BudgetAccount(budgets.requests)
        responseAccount = BudgetAccount(budgets.responses)
        queueAllowance = QueueAllowance(bytesMax: budgets.responses.limitBytes)
    }

    var count: Int { table.count }

    /// A snapshot, so connections may close while the caller iterates.
    var all: [ClientConnection] { table.sessions }

    /// The bytes of incomplete requests on this shard.
    var requestBytes: Int { requestAccount.localBytes }

    var isRequestBudgetExceeded: Bool {
        requestAccount.usedBytes + budgets.requestsInTransit.used > requestAccount.limitBytes
    }

    /// Adds a connection; nil if the node has `Limits.connectionsMax`.
    func insert(_ connection: ClientConnection) -> ConnectionID? {
        guard budgets.connections.reserve(1) else { return nil }
        guard let number = table.insert(connection) else {
            preconditionFailure("a shard has more connections than its node")
        }
        lastSerial &+= 1
        return ConnectionID(number: number, serial: lastSerial)
    }

    func remove(_ id: ConnectionID) {
        table.remove(id.number)
        budgets.connections.release(1)
        settleResponseBudget()
    }

    /// Handles a message from a call that executes on another shard.
    func receive(_ output: CallOutput, for address: CallAddress) {
        if output.cost > 0 { budgets.responsesInTransit.release(output.cost) }
        connection(of: address)?.receive(output, for: address.call)
    }

    /// Takes the caller of a call that executes on another shard.
    func identify(_ address: CallAddress, as identity: Identity) {
        connection(of: address)?.identify(address.call, as: identity)
    }

    private func connection(of address: CallAddress) -> ClientConnection? {
        table[address.connection.number].flatMap { $0.id == address.connection ? $0 : nil }
    }

    /// Records that this shard holds more bytes of incomplete requests, or fewer if negative.
    func addRequestBytes(_ count: Int) { requestAccount.add(count) }

    /// Charges a message to another shard, which releases it; false if the budget is exhausted.
    func reserveRequestInTransit(_ cost: Int) -> Bool {
        budgets.requestsInTransit.reserve(cost, usedElsewhere: requestAccount.usedBytes)
    }

    /// Charges a message to another shard, which releases it; false if the budget is exhausted.
    func reserveResponseInTransit(_ cost: Int) -> Bool {
        budgets.responsesInTransit.reserve(cost, usedElsewhere: responseAccount.usedBytes)
    }

    func scheduleFlush(_ connection: ClientConnection) { flushList.schedule(connection) }

    /// Writes the output of every connection that has some.
    func flush() {
        flushList.flushAll()
        settleResponseBudget()
    }

    /// Publishes this shard's queued responses, and limits them to what the other shards leave.
    private func settleResponseBudget() {
        responseAccount.add(queueAllowance.bytes - responseAccount.localBytes)
        let usedElsewhere = responseAccount.usedBytes - responseAccount.localBytes
        queueAllowance.bytesMax = max(0, responseAccount.limitBytes - usedElsewhere)
    }
}
