internal import MartletCheckers
internal import MartletEtcdWire
internal import MartletKeyspace
internal import MartletModel

/// Runs watchers that stall, request progress and move between nodes, and checks what they receive.
final class WatchWorkload: SimulationComponent, Workload {
    private final class Watcher {
        let keyspace: ObservedKeyspace
        /// Logs in for the watcher.
        let library: EtcdClient
        var state: SimulatedWatcher
        /// Each watch has a connection of its own, so that it can stop reading.
        weak var connection: GRPCConnection?
        var stream: StreamID?
        var isLoggingIn = false

        init(_ number: Int, _ keyspaces: [ObservedKeyspace], _ network: ClientNetwork) {
            keyspace = keyspaces[number % keyspaces.count]
            state = SimulatedWatcher(place: number, options: network.options)
            library = EtcdClient(network, name: "watcher \(number)", keyspace: keyspace.name)
        }

        var name: String { state.history.name }
    }

    let context: SimulationContext
    private let network: ClientNetwork
    private let watchers: [Watcher]
    /// What watchers received before they started over at a compaction.
    private var finished: [(keyspace: ObservedKeyspace, history: WatchHistory)] = []

    init(_ network: ClientNetwork, monitors: Monitors) {
        context = network.context
        self.network = network
        watchers = (0..<network.options.watchers).map {
            Watcher($0, monitors.keyspaces.all, network)
        }
    }

    func start() {
        for (number, watcher) in watchers.enumerated() {
            schedule(after: 1_000_000 * UInt64(number + 1)) { self.wake(watcher) }
        }
    }

    private func wake(_ watcher: Watcher) {
        let pause = watcher.state.random.between(UInt64(20_000_000)...options.watcherPauseMax)
        schedule(after: pause) { self.wake(watcher) }
        guard let connection = watcher.connection, let stream = watcher.stream else {
            return connect(watcher)
        }
        guard isFaulty || network.cluster.reachableNodes.contains(connection.node) else {
            return disconnect(watcher)
        }
        switch watcher.state.random.below(10) {
        case 0 where isFaulty: disconnect(watcher)
        case 1, 2:
            let request = WatchRequest(requestUnion: .progressRequest(WatchProgressRequest()))
            connection.send(request.encoded, on: stream, isLast: false)
        case 3,
            4 where isFaulty && options.has(.stalledWatchers):
            mark(.watchStalled)
            connection.isReading = false
        default: connection.isReading = true
        }
    }

    private func connect(_ watcher: Watcher) {
        guard !watcher.isLoggingIn, let group = watcher.keyspace.group,
            let node = network.cluster.reachableNodes.randomElement(using: &watcher.state.random)
        else { return }
        watcher.isLoggingIn = true
        watcher.library.logInIfNeeded(on: node) {
            watcher.isLoggingIn = false
            self.createWatch(for: watcher, on: node, group)
        }
    }

    private func createWatch(for watcher: Watcher, on node: SimulatedNode, _ group: GroupID) {
        guard let connection = GRPCConnection(network, to: node, from: watcher.name) else { return }
        if watcher.state.position != nil { mark(.watchResumed) }
        let oldest = node.keyspace(group)?.compactRevision.number ?? 0
        if isFaulty, oldest > 0, watcher.state.random.happens(permille: 500) {
            finished.append((watcher.keyspace, watcher.state.beginAnew(at: oldest)))
            mark(.watchBegunAtCompaction)
        }
        let library = watcher.library
        watcher.connection = connection
        watcher.stream = connection.start(.watch, keyspace: library.keyspace, token: library.token)
        {
            self.receive(try WatchResponse(response: $0), by: watcher)
        } onEnd: { outcome in
            self.log("\(watcher.name): \(outcome)")
            if case .status(_, let message) = outcome { library.note(error: message) }
            self.disconnect(watcher)
        }
        guard let stream = watcher.stream else { return disconnect(watcher) }
        let request = watcher.state.nextRequest()
        log("\(watcher.name) on node \(node.id): \(request)")
        let message = WatchRequest(requestUnion: .createRequest(request)).encoded
        connection.send(message, on: stream, isLast: false)
    }

    private func receive(_ response: WatchResponse, by watcher: Watcher) {
        log("\(watcher.name): \(response.line)")
        if response.created, response.canceled {
            watcher.library.note(error: response.cancelReason)
            return disconnect(watcher)
        }
        if response.canceled, response.cancelReason.hasPrefix("martlet: "),
            network.cluster.nodes.contains(where: \.hasFailedValueRead)
        {
            mark(.watchLostValue)
            return disconnect(watcher)
        }
        if response.events.isEmpty, !response.created, !response.canceled {
            mark(.watchToldOfProgress)
        }
        if response.events.count > 100 { mark(.watchToldOfMany) }
        guard !watcher.state.take(response) else { return }
        mark(.watchCompacted)
        disconnect(watcher)
    }

    private func disconnect(_ watcher: Watcher) {
        watcher.connection?.close()
        watcher.connection = nil
        watcher.stream = nil
    }

    /// Requires every watcher to have received the last event that concerns it.
    func pendingConvergence() -> Violation? {
        for watcher in watchers {
            let history = watcher.keyspace.history
            guard let position = watcher.state.position else {
                return Violation(.catchUp, "\(watcher.name) was never created")
            }
            let last = history.lastRevision
            if WatchChecker(history).isOwed(watcher.state.history, from: position, upTo: last) {
                return Violation(.catchUp, "\(watcher.name) waits for \(position) of \(last)")
            }
        }
        return nil
    }

    func checkResults() throws(Violation) {
        for (keyspace, history) in watchers.map({ ($0.keyspace, $0.state.history) }) + finished {
            try WatchChecker(keyspace.history).check(history)
        }
    }
}
