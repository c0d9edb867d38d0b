internal import Checkers
internal import Groups
internal import Keyspace
internal import KeyspaceModel
internal import Model

/// Runs the watchers and checks what they receive.
final class WatchWorkload: SimulationComponent, Workload, NodeObserver, TurnObserver {
    let context: SimulationContext
    let host: NodeHost
    var nodes: [SimulatedNode] { host.cluster.nodes }
    var keyspaces: [ObservedKeyspace] { host.monitors.keyspaces.all }
    var reachableNodes: [Int] { host.cluster.reachableNodes.map(\.index) }
    private var watchers: [SimulatedWatcher]
    private var finishedWatches: [(keyspace: Int, history: WatchHistory)] = []

    init(_ host: NodeHost) {
        context = host.context
        self.host = host
        watchers = (0..<host.options.watchers).map {
            SimulatedWatcher(place: $0, options: host.options)
        }
    }

    func start() {
        for place in watchers.indices {
            schedule(after: 1_000_000 * UInt64(place + 1)) { self.wakeWatcher(place) }
        }
    }

    func turnEnded(_ effects: ShardEffects, on host: ShardHost) {
        for delivery in effects.watches { take(delivery, from: host.node.index) }
    }

    func faultsEnded() { for node in nodes where node.isLeftBroken { nodeStopped(node) } }

    func pendingConvergence() -> Violation? { watchers.compactMap(lateness).first }

    func checkResults() throws(Violation) {
        for (keyspace, history) in watchers.map({ ($0.keyspace, $0.history) }) + finishedWatches {
            try WatchChecker(keyspaces[keyspace].history).check(history)
        }
    }

    private func lateness(of watcher: SimulatedWatcher) -> Violation? {
        let history = keyspaces[watcher.keyspace].history
        guard let position = watcher.position else {
            return Violation(.catchUp, "\(watcher.history.name) was never created")
        }
        let checker = WatchChecker(history)
        guard
            checker.isOwed(watcher.history, from: position, upTo: history.lastRevision)
        else { return nil }
        return Violation(
            .catchUp,
            "\(watcher.history.name) waits for \(position) of \(history.lastRevision)"
        )
    }
}

// Watchers: attach to a node's hub, are told, stall, ask for progress, move on.
extension WatchWorkload {
    /// Now and then each watcher does something; more seldom once everything is to settle.
    func wakeWatcher(_ place: Int) {
        guard context.phase != .finished else { return }
        defer {
            let pause = watchers[place].random.between(UInt64(20_000_000)...options.watcherPauseMax)
            schedule(after: pause) { self.wakeWatcher(place) }
        }
        guard let node = watchers[place].node, let running = nodes[node].process?.home else {
            return attach(place)
        }
        guard let machine = running.shard.keyspace(keyspaces[watchers[place].keyspace].group) else {
            return
        }
        let stream = watchers[place].stream
        guard isFaulty || host.cluster.isMember(nodes[node]) else {
            machine.watches.close(stream)
            return detach(place)
        }
        switch watchers[place].random.below(10) {
        case 0 where isFaulty:
            machine.watches.close(stream)
            detach(place)
        case 1, 2:
            let answer = machine.watches.requestProgress(on: stream, in: machine.keyspace)
            if let answer { take(answer, from: node) } else { wakeWatches(place, on: node) }
        case 3,
            4 where isFaulty && options.has(.stalledWatchers):
            mark(.watchStalled)
            watchers[place].isWritable = false
            machine.watches.setWritable(stream, false)
        default:
            guard !watchers[place].isWritable else { return }
            watchers[place].isWritable = true
            machine.watches.setWritable(stream, true)
            wakeWatches(place, on: node)
        }
    }

    private func attach(_ place: Int) {
        let running = reachableNodes
        guard !running.isEmpty else { return }
        let node = watchers[place].random.pick(running)
        let group = keyspaces[watchers[place].keyspace].group
        guard let machine = nodes[node].process?.home.shard.keyspace(group) else { return }
        if watchers[place].position != nil { mark(.watchResumed) }
        let oldest = machine.keyspace.compactRevision.number
        if isFaulty, oldest > 0, watchers[place].random.happens(permille: 500) {
            finishedWatches.append(
                (watchers[place].keyspace, watchers[place].beginAnew(at: oldest))
            )
            mark(.watchBegunAtCompaction)
        }
        let request = watchers[place].attach(to: node)
        log("watcher \(place) on node \(nodes[node].id): \(request)")
        let deliveries = machine.watches.create(
            request,
            on: watchers[place].stream,
            in: machine.keyspace
        )
        for delivery in deliveries { take(delivery, from: node) }
        wakeWatches(place, on: node)
    }

    private func wakeWatches(_ place: Int, on node: Int) {
        nodes[node].process?.home.shard.wakeWatches(of: keyspaces[watchers[place].keyspace].group)
        nodes[node].process?.home.requestTurn()
    }

    func take(_ delivery: WatchDelivery, from node: Int) {
        guard
            let place = watchers.firstIndex(where: {
                $0.node == node && $0.stream == delivery.stream
            })
        else { return }
        log("watcher \(place): \(delivery.response.line)")
        context.mix(delivery.response.header?.revision ?? 0)
        context.mix(delivery.response.events.count)
        let response = delivery.response
        if response.events.isEmpty, !response.created, !response.canceled {
            mark(.watchToldOfProgress)
        }
        if response.events.count > 100 { mark(.watchToldOfMany) }
        guard !watchers[place].take(response) else { return }
        mark(.watchCompacted)
        detach(place)
    }

    private func detach(_ place: Int) {
        log("watcher \(place) leaves")
        watchers[place].node = nil
    }

    func nodeStopped(_ node: SimulatedNode) {
        for place in watchers.indices where watchers[place].node == node.index { detach(place) }
    }
}
