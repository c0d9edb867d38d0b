/// The clients of a random sample of the groups, which retry on random nodes.
final class ScaleClients: SimulationComponent {
    private static let retryPause: UInt64 = 100_000_000
    private static let smallWriteBytes = 16

    let context: SimulationContext
    /// The group of each write or verification that has not succeeded yet.
    private(set) var pending: [String] = []
    /// Since `resetFigures`, the acknowledged writes and the longest time for one, with its retries.
    private(set) var writeCount = 0
    private(set) var slowest: (nanoseconds: UInt64, group: String) = (0, "")
    private let cluster: Cluster
    private let clients: [any GroupClient]
    private var random: SeededGenerator

    init(_ network: ClientNetwork, scale: ScaleOptions) {
        context = network.context
        cluster = network.cluster
        random = SeededGenerator(seed: context.options.seed, subsystem: "scale clients")
        let partitions = scale.topics * scale.partitionsPerTopic
        let sample = (0..<partitions + scale.keyspaces).shuffled(using: &random)
        clients = sample.prefix(scale.clients).map { number -> any GroupClient in
            guard number < partitions else {
                return KeyspaceGroupClient(network, keyspace: Self.keyspace(number - partitions))
            }
            let (topic, index) = number.quotientAndRemainder(dividingBy: scale.partitionsPerTopic)
            return PartitionGroupClient(network, topic: Self.topic(topic), partition: index)
        }
    }

    static func keyspace(_ number: Int) -> String { "keyspace-\(number)" }

    static func topic(_ number: Int) -> String { "topic-\(number)" }

    func resetFigures() { (writeCount, slowest) = (0, (0, "")) }

    /// Sends writes without retries to half of the groups, for a fault to interrupt.
    func startWrites() {
        for client in clients where random.happens(permille: 500) {
            client.write(byteCount: Self.smallWriteBytes, via: pickNode()) { _ in }
        }
    }

    func writeOnce() {
        for client in clients { write(Self.smallWriteBytes, with: client, until: now) }
    }

    /// Keeps `window` writes of every client in flight until `end`.
    func saturate(byteCount: Int, window: Int, until end: UInt64) {
        for client in clients {
            for _ in 0..<window { write(byteCount, with: client, until: end) }
        }
    }

    func verify() {
        for client in clients {
            pending.append(client.name)
            retry(client.verify) { self.finish(client) }
        }
    }

    private func write(_ byteCount: Int, with client: any GroupClient, until end: UInt64) {
        let start = now
        pending.append(client.name)
        retry {
            client.write(byteCount: byteCount, via: $0, $1)
        } then: { [self] in
            finish(client)
            writeCount += 1
            if now - start > slowest.nanoseconds { slowest = (now - start, client.name) }
            if now < end { write(byteCount, with: client, until: end) }
        }
    }

    private func finish(_ client: any GroupClient) {
        if let index = pending.firstIndex(of: client.name) { pending.remove(at: index) }
    }

    private func retry(
        _ attempt: @escaping (SimulatedNode, @escaping (Bool) -> Void) -> Void,
        then next: @escaping () -> Void
    ) {
        attempt(pickNode()) { [self] hasSucceeded in
            if hasSucceeded { return next() }
            schedule(after: Self.retryPause) { self.retry(attempt, then: next) }
        }
    }

    private func pickNode() -> SimulatedNode { random.pick(cluster.nodes) }
}
