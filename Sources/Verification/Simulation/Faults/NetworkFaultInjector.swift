internal import MartletModel

/// Injects partitions and delays between nodes.
final class NetworkFaultInjector: SimulationComponent {
    let context: SimulationContext
    private let host: NodeHost
    private let processes: ProcessFaultInjector
    private let disks: DiskFaultInjector
    private let transfers: LeadershipWorkload
    private let clients: KeyValueWorkload

    init(
        _ host: NodeHost,
        processes: ProcessFaultInjector,
        disks: DiskFaultInjector,
        transfers: LeadershipWorkload,
        clients: KeyValueWorkload
    ) {
        context = host.context
        self.host = host
        self.processes = processes
        self.disks = disks
        self.transfers = transfers
        self.clients = clients
    }

    private var network: PeerNetwork { host.network }
    private var nodes: [SimulatedNode] { host.cluster.nodes }

    /// Returns false if the fault is of another kind.
    func inject(_ fault: FaultClass, into node: SimulatedNode) -> Bool {
        switch fault {
        case .partitions: partition(for: faultRandom.heavyTailed(1_000_000_000))
        case .flapping: partition(for: faultRandom.between(UInt64(10_000_000)...200_000_000))
        case .clogging: clogSomeNodes()
        case .halfOpenConnections: network.leaveHalfOpen(from: faultRandom.pick(nodes), to: node)
        default: return false
        }
        return true
    }

    /// Clogs nodes one by one and clears them in another order, like FoundationDB's swizzling.
    private func clogSomeNodes() {
        mark(.clogged)
        for node in nodes where faultRandom.happens(permille: 500) {
            let start = now + faultRandom.between(UInt64(0)...300_000_000)
            network.clog(node, from: start, until: start + faultRandom.heavyTailed(500_000_000))
        }
    }

    private func partition(for duration: UInt64) {
        guard network.isolatedNodes.isEmpty else { return }
        let shape = faultRandom.pick(Partition.allCases)
        network.endPartition()
        let leader = host.cluster.leader(of: host.monitors.catalog.busyGroups[0])
        let links = shape.links(nodes: nodes.count, leader: leader?.index, &faultRandom)
        for link in links { network.cut(from: nodes[link.source], to: nodes[link.target]) }
        log("partition: \(shape), \(links.count) links cut")
        mark(.partitioned)
        network.endPartition(at: now + duration)
    }

    /// Cuts the leader off with a minority and sends impatient clients to it, so that it keeps
    /// serving while the majority elects another leader.
    func isolateLeader(of group: GroupID) {
        guard nodes.count > 2, network.isolatedNodes.isEmpty,
            let leader = host.cluster.leader(of: group)
        else { return }
        if options.muffles, faultRandom.happens(permille: 400) {
            return delayMessages(of: leader, group)
        }
        var inside = [leader]
        for _ in 0..<faultRandom.below((nodes.count - 1) / 2) {
            let other = faultRandom.pick(nodes)
            if !inside.contains(where: { $0 === other }) { inside.append(other) }
        }
        guard !options.sparesMajority || host.budget.hasMajority(without: inside) else { return }
        network.separate(inside)
        log("nodes \(inside.map(\.id)) are isolated")
        mark(.besieged)
        for node in inside { slowDown(node, group) }
        let end = now + faultRandom.between(options.electionTime...options.electionTime * 6)
        network.noteIsolation(of: inside, until: end)
        clients.pin(to: inside, until: end)
        network.endPartition(at: end)
    }

    /// Makes an isolated node slow to notice its isolation.
    private func slowDown(_ node: SimulatedNode, _ group: GroupID) {
        if options.has(.clockDrift), faultRandom.happens(permille: 500) {
            node.clock.run(at: options.clockRates.lowerBound, from: now)
        }
        if options.has(.slowDisk), faultRandom.happens(permille: 400) {
            disks.slowDown(node.process?.owner(of: group).volume ?? node.volumes[0], of: node)
        }
        if options.has(.pause), faultRandom.happens(permille: 400) {
            let time = options.electionTime
            processes.pause(node, for: faultRandom.between(time...time * 4))
        }
    }

    /// Delays the leader's messages by an election timeout and then delivers them all at once.
    ///
    /// Sometimes the leader has just begun a transfer. Its successor is then elected immediately, and
    /// both serve clients for almost an election timeout.
    private func delayMessages(of leader: SimulatedNode, _ group: GroupID) {
        let time = options.electionTime
        let isTransferring =
            options.has(.transfers) && faultRandom.happens(permille: 500)
            && transfers.transferDuringRead(group, from: leader)
        let duration = isTransferring ? time / 4...time : time + time / 4...time * 2
        let end = now + faultRandom.between(duration)
        log("node \(leader.id) receives everything late")
        mark(.besieged)
        network.noteIsolation(of: [leader], until: end)
        network.clogIncoming(leader, until: end)
        network.clog(leader, from: now + faultRandom.between(0...time / 4), until: end)
        if options.has(.clockDrift) {
            leader.clock.run(at: options.clockRates.lowerBound, from: now)
        }
        clients.pin(to: [leader], until: end)
    }
}

extension PeerNetwork {
    /// Cuts one node off for a few election timeouts, unless some node is isolated already.
    func isolate(_ node: SimulatedNode) {
        guard isFaulty, isolatedNodes.isEmpty else { return }
        separate([node])
        log("node \(node.id) is cut off")
        mark(.partitioned)
        let end = now + faultRandom.between(options.electionTime...options.electionTime * 4)
        noteIsolation(of: [node], until: end)
        endPartition(at: end)
    }
}
