internal import MartletBytes
internal import MartletRESPWire

/// A Redis client that sends one command at a time, and moves to another node after a failure.
final class RESPClient: SimulationComponent {
    let context: SimulationContext
    private let network: ClientNetwork
    private var connection: ClientConnection?
    private var input: [UInt8] = []
    private var completion: ((Reply?) throws -> Void)?
    private var commandCount = 0

    init(_ network: ClientNetwork) {
        context = network.context
        self.network = network
    }

    /// Returns whether there is a connection.
    func connect() -> Bool {
        if network.random.happens(permille: 50) { connection.take()?.close() }
        guard connection == nil else { return true }
        input = []
        connection = network.cluster.reachableNodes.randomElement(using: &network.random)
            .flatMap { network.connect(to: $0, .resp, from: "10.0.0.1") }
        connection?.onBytes = { [weak self] in self?.receive($0) }
        connection?.onClose = { [weak self] in self?.finish(nil) }
        return connection != nil
    }

    /// Calls `completion` once, with nil if the connection breaks or the client gives up.
    func send(_ command: [String], completion: @escaping (Reply?) throws -> Void) {
        commandCount += 1
        self.completion = { [context, start = now, node = connection?.node.hostName ?? ""] reply in
            context.trace.tell(context.now, "\(command) on \(node) since \(start): \(reply as Any)")
            try completion(reply)
        }
        connection?.send(RESPWriter.encode { $0.bulks(command.map { ByteSlice($0) }) }.array)
        // Some commands outlast the server's timeout.
        let timeout: UInt64 = network.random.happens(permille: 30) ? 7_000_000_000 : 250_000_000
        schedule(after: timeout) { [self, number = commandCount] in
            if number == commandCount, self.completion != nil { finish(nil) }
        }
    }

    private func receive(_ bytes: [UInt8]) {
        input += bytes
        guard let reply = try? Reply(decoding: ByteSlice(input)) else { return }
        input = []
        finish(reply)
    }

    private func finish(_ reply: Reply?) {
        if reply == nil { connection.take()?.close() }
        context.verify { try completion.take()?(reply) }
    }
}
