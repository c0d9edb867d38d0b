internal import MartletCheckers
internal import MartletFormats

/// A client that watches keys which nobody else writes, so no election, move or split may abort its `EXEC`.
final class DurableWatcher: SimulationComponent {
    let context: SimulationContext
    private let client: RESPClient
    private let prefix: String
    private var random: SeededGenerator
    private var keyCount = 0

    init(_ network: ClientNetwork, under prefix: String) {
        (context, self.prefix) = (network.context, prefix)
        client = RESPClient(network, patientPermille: 1_000)
        random = SeededGenerator(seed: context.options.seed, subsystem: "durable watcher")
    }

    func proceed() {
        guard isFaulty else { return }
        schedule(after: options.clientPause) { [self] in client.connect() ? watch() : proceed() }
    }

    private func watch() {
        keyCount += 1
        let (present, absent) = ("\(prefix)present:\(keyCount)", "\(prefix)absent:\(keyCount)")
        client.send(pipeline: [["SET", present, "1"], ["WATCH", present, absent]]) {
            [self] replies in
            guard replies?.contains(where: \.isError) == false else {
                client.close()
                return proceed()
            }
            schedule(after: random.between(UInt64(0)...2_000_000_000)) { self.commit(present) }
        }
    }

    private func commit(_ key: String) {
        client.send(pipeline: [["MULTI"], ["DEL", key], ["EXEC"]]) { [self] replies in
            guard replies?.last == .null else { return proceed() }
            throw Violation(.durableSerializability, "the WATCH of \(key) aborts without a change")
        }
    }
}
