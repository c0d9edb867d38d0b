internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Takes the calls off the replicas that a move removes, and other nodes' calls off a node that stops.
///
/// A replica that has lost its vote takes no new calls, and stays a learner until it reports that its
/// short calls have finished and its long-running ones were handed over.
final class CallMigrator {
    private let context: ShardContext
    private let dispatcher: CallDispatcher
    private let sender: NoteSender
    private let locator: KeyspaceLocator

    init(_ dispatcher: CallDispatcher, _ sender: NoteSender) {
        self.dispatcher = dispatcher
        self.sender = sender
        context = sender.context
        locator = KeyspaceLocator(context)
        context.shard.controlPlane.membership.awaitsReleases = true
    }

    /// Whether the call continues on another holder when this node stops.
    func outlivesShutdown(_ call: Call) -> Bool {
        if case .serving = call.role { call.method.isMovable } else { false }
    }

    /// Ends the calls of dropped replicas whose keyspace still exists on other nodes.
    func endCalls(ofMoved groups: [GroupID]) {
        for call in calls(needing: groups.filter(locator.isPlaced)) {
            dispatcher.calls.end(call, ErrorMapping.keyspaceMoved)
        }
    }

    /// On a keyspace's leader, takes a departing holder's report.
    func release(_ node: NodeID, from group: GroupID, in move: UInt64) {
        guard let replica = context.shard.engine.replicas[group] else { return }
        context.shard.controlPlane.membership.release(node, from: replica, in: move)
    }

    func tick() {
        if context.isShuttingDown {
            for call in dispatcher.calls.all where outlivesShutdown(call) { move(call) }
        }
        let departing = context.shard.departingKeyspaces
        guard !departing.isEmpty else { return }
        let demoted = departing.filter { !locator.hasUsableReplica(of: $0) }
        let remaining = calls(needing: demoted)
        for call in remaining where call.method.isMovable { move(call) }
        let busy = Set(remaining.map(\.group))
        for group in demoted where !busy.contains(group) && !dispatcher.recipes.isRunning(in: group)
        {
            guard let replica = context.shard.engine.replicas[group], !replica.isLeaving,
                !replica.isLeader, let move = replica.placement.move,
                let leader = context.shard.leader(of: group)?.node
            else { continue }
            sender.send(.released, id: move, about: group, to: leader)
        }
    }

    private func calls(needing groups: [GroupID]) -> [Call] {
        guard !groups.isEmpty else { return [] }
        return dispatcher.calls.all.filter {
            groups.contains($0.group) && $0.role != .forwarding && $0.method.needsReplica
                && !dispatcher.responses.isResponding(to: $0)
        }
    }

    private func move(_ call: Call) {
        // Requests that are on their way from the origin would be missing from a watch's state.
        if call.method == .watch,
            case .peer(let link, let number) = dispatcher.calls.origin(of: call)
        {
            return link.announceMove(of: number)
        }
        dispatcher.handOver(call)
    }
}
