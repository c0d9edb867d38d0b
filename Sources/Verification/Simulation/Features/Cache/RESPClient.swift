internal import MartletFormats
internal import MartletModel

/// A Redis client that sends one command or pipeline at a time, and moves to another node after a failure.
final class RESPClient: SimulationComponent {
    let context: SimulationContext
    private let network: ClientNetwork
    private let patientPermille: Int
    private var connection: ClientConnection?
    private var input: [UInt8] = []
    private var completion: (([Reply]?) throws -> Void)?
    private var awaitedCount = 0
    private var commandCount = 0

    /// `patientPermille` is how often it waits for longer than the server's timeout.
    init(_ network: ClientNetwork, patientPermille: Int = 30) {
        context = network.context
        self.network = network
        self.patientPermille = patientPermille
    }

    /// Returns whether there is a connection; a new one goes to `node`, or to any.
    func connect(to node: SimulatedNode? = nil) -> Bool {
        if network.random.happens(permille: 50) { close() }
        guard connection == nil else { return true }
        input = []
        connection = (node ?? network.cluster.reachableNodes.randomElement(using: &network.random))
            .flatMap { network.connect(to: $0, .resp, from: "10.0.0.1") }
        connection?.onBytes = { [weak self] in self?.receive($0) }
        connection?.onClose = { [weak self] in self?.finish(nil) }
        return connection != nil
    }

    func close() { connection.take()?.close() }

    func send(_ command: [String], completion: @escaping (Reply?) throws -> Void) {
        send(pipeline: [command]) { try completion($0?.first) }
    }

    /// Calls `completion` once, with nil if the connection breaks or the client gives up.
    func send(pipeline commands: [[String]], completion: @escaping ([Reply]?) throws -> Void) {
        commandCount += 1
        awaitedCount = commands.count
        self.completion = {
            [context, start = now, node = connection?.node.hostName ?? ""] replies in
            context.trace.tell(
                context.now,
                "\(commands) on \(node) since \(start): \(replies?.map(\.text) ?? [])"
            )
            try completion(replies)
        }
        let bytes = RESPWriter.encode { writer in
            for command in commands { writer.bulks(command.map { ByteSlice($0) }) }
        }
        connection?.send(bytes.array)
        let isPatient = network.random.happens(permille: patientPermille)
        let timeout: UInt64 = isPatient ? 7_000_000_000 : 250_000_000
        schedule(after: timeout) { [self, number = commandCount] in
            if number == commandCount, self.completion != nil { finish(nil) }
        }
    }

    private func receive(_ bytes: [UInt8]) {
        input += bytes
        var reader = ByteReader(ByteSlice(input))
        guard let replies = try? (0..<awaitedCount).map({ _ in try Reply(from: &reader) }) else {
            return
        }
        input = []
        finish(replies)
    }

    private func finish(_ replies: [Reply]?) {
        if replies == nil { close() }
        context.verify { try completion.take()?(replies) }
    }
}

extension Reply {
    /// The form that `CacheUnitChecker` takes.
    var text: String {
        switch self {
        case .status(let text), .error(let text): text
        case .integer(let number): "\(number)"
        case .bulk(let bytes): bytes.text
        case .null: "nil"
        case .array(let elements): "[" + elements.map(\.text).joined(separator: " ") + "]"
        }
    }

    var isError: Bool { if case .error = self { true } else { false } }

    var isUnknownOutcome: Bool { isError && text.hasSuffix("may or may not have been executed") }

    /// Whether it says that a fault has kept the command from having any effect.
    var isRejection: Bool {
        guard case .error(let text) = self else { return false }
        return text.hasSuffix("was not executed") || text.hasSuffix("too many requests")
            || ["CLUSTERDOWN not executed", "CLUSTERDOWN no node holds", "OOM the disks"]
                .contains(where: text.hasPrefix)
    }
}
