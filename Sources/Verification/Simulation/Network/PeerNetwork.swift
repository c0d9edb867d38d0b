internal import MartletCheckers
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletPeerWire

/// The transport between nodes: it carries frames over simulated links and connections.
final class PeerNetwork: SimulationComponent {
    let context: SimulationContext
    private let cluster: Cluster
    private var links: SimulatedNetwork
    private var connections: SimulatedConnections
    /// Counts partitions, so that the scheduled end of one does not end its successor.
    private var partitionNumber = 0
    private var isolation: (nodes: [SimulatedNode], end: UInt64) = ([], 0)

    init(_ cluster: Cluster) {
        context = cluster.context
        self.cluster = cluster
        links = SimulatedNetwork(
            nodes: context.options.nodes,
            conditions: context.options.network,
            random: SeededGenerator(seed: context.options.seed, subsystem: "network")
        )
        connections = SimulatedConnections(context.options)
    }

    func send(_ frame: ByteSlice, from source: SimulatedNode, to id: NodeID, after delay: UInt64) {
        guard let target = cluster.node(id) else { return }
        let delaysNotes = options.streams.isOn || options.hasCache && options.has(.heavyTails)
        guard delaysNotes, isFaulty, containsNote(frame) else {
            return transmit(frame, from: source, to: target, after: delay)
        }
        // Transaction markers travel as notes. Some reach their partition much later than the others,
        // or again, when the producer is in its next transaction or the coordinator has moved.
        let isLate = faultRandom.happens(permille: options.streams.isOn ? 100 : 10)
        if !isLate { transmit(frame, from: source, to: target, after: delay) }
        guard isLate || faultRandom.happens(permille: options.streams.repeatsPermille) else {
            return
        }
        mark(.noteDelayed)
        schedule(after: min(faultRandom.heavyTailed(300_000_000), 30_000_000_000)) {
            self.transmit(frame, from: source, to: target, after: delay)
        }
    }

    private func containsNote(_ frame: ByteSlice) -> Bool {
        guard var reader = try? PeerFrameReader(frame, isSound: true) else { return false }
        while let item = try? reader.next() {
            if case .note = item { return true }
        }
        return false
    }

    private func transmit(
        _ frame: ByteSlice,
        from source: SimulatedNode,
        to target: SimulatedNode,
        after delay: UInt64
    ) {
        let (from, to) = (source.index, target.index)
        for arrival in links.arrivals(from: from, to: to, bytes: frame.count, at: now + delay) {
            context.schedule(at: arrival, on: target) { try self.receive(frame, from, to) }
        }
    }

    private func receive(_ frame: ByteSlice, _ source: Int, _ target: Int) throws(Violation) {
        guard links.isOpen(from: source, to: target), cluster.nodes[target].isRunning,
            connections[source, target].closedUntil <= now
        else { return }
        guard connections[source, target].expected.isEmpty else {
            mark(.framesCoalesced)
            return connections[source, target].append(frame)
        }
        let reading = connections.reading(of: frame.count + 4)
        if case .whole = reading { return deliver(frame, source, target) }
        connections[source, target].append(frame)
        try read(reading, source, target)
    }

    /// Continues a stalled connection, unless it was closed in the meantime.
    private func resumeReading(_ source: Int, _ target: Int) throws(Violation) {
        let count = connections[source, target].unread.count
        guard count > 0 else { return }
        try read(connections.reading(of: count), source, target)
    }

    private func read(
        _ reading: SimulatedConnections.Reading,
        _ source: Int,
        _ target: Int
    ) throws(Violation) {
        let all = connections[source, target].unread.count
        switch reading {
        case .whole: try read(all, by: all, source, target)
        case .byteByByte:
            mark(.frameReadByteByByte)
            try read(all, by: 1, source, target)
        case .stalled(let count):
            mark(.frameStalled)
            try read(count, by: all, source, target)
            schedule(after: connections.random.heavyTailed(1_000_000), on: cluster.nodes[target]) {
                try self.resumeReading(source, target)
            }
        case .reset(let count):
            mark(.resetWithinFrame)
            try read(count, by: all, source, target)
            let delay = connections.random.between(SimulatedConnections.redialTime)
            connections[source, target] = .init(closedUntil: now + delay)
        }
    }

    private func read(_ count: Int, by step: Int, _ source: Int, _ target: Int) throws(Violation) {
        guard let frames = connections[source, target].read(count, by: step) else {
            throw Violation(
                .orderlyStop,
                "node \(target + 1) reads other frames than node \(source + 1) has sent"
            )
        }
        for frame in frames { deliver(frame, source, target) }
    }

    private func deliver(_ bytes: ByteSlice, _ source: Int, _ target: Int) {
        guard let process = cluster.nodes[target].process else { return }
        context.mix(bytes)
        let (frame, isGarbled) = links.carry(bytes)
        if isGarbled { mark(.frameGarbled) }
        let sender = cluster.nodes[source]
        let laneCount = min(sender.volumes.count, process.runtime.shardCount)
        let lane = laneCount == 1 ? 0 : Self.sendingShard(of: bytes) % laneCount
        process.shards[lane].cpu.noteUnread(bytes)
        process.runtime.receive(frame, from: sender.id, isVerified: !isGarbled, on: ShardID(lane))
    }

    /// Each frame of a shard other than home begins with that shard's watermark, and has no greeting.
    private static func sendingShard(of frame: ByteSlice) -> Int {
        guard var reader = try? PeerFrameReader(frame, isSound: true),
            case .note(let note)? = try? reader.next()
        else { return 0 }
        while let item = try? reader.next() { if item.isNodeHeartbeat { return 0 } }
        return (try? ShardWatermarks(decoding: note).batches.count) ?? 0
    }

    /// Closes the connections of a crashed node.
    ///
    /// After a power loss its peers may not notice.
    func closeConnections(to target: SimulatedNode, silently isSilent: Bool) {
        for source in cluster.nodes {
            connections[source.index, target.index] = .init()
            if !isSilent { refuseConnections(from: source, to: target) }
            guard isSilent, isFaulty, options.has(.halfOpenConnections),
                connections.random.happens(permille: 300)
            else { continue }
            leaveHalfOpen(from: source, to: target)
        }
    }

    /// Refuses some of the source's next attempts to connect, whether or not the target runs by then.
    func refuseConnections(from source: SimulatedNode, to target: SimulatedNode) {
        guard source !== target else { return }
        for _ in 0..<connections.random.below(4) {
            let delay = min(connections.random.heavyTailed(10_000_000), 200_000_000)
            schedule(after: delay, on: source) { [self] in
                guard let process = source.process else { return }
                mark(target.isRunning ? .livePortRefused : .deadPortRefused)
                process.runtime.report(.portClosed(at: target.id))
            }
        }
    }

    /// The other nodes that are running and can exchange frames with this one.
    func connectedPeers(of node: SimulatedNode) -> [NodeID] {
        cluster.nodes.filter {
            $0 !== node && $0.isRunning && links.isOpen(from: node.index, to: $0.index)
                && links.isOpen(from: $0.index, to: node.index)
        }.map(\.id)
    }

    /// Counts the faults that the links have injected by themselves.
    func markLinkFaults() {
        mark(.frameLost, Int(links.framesLost))
        mark(.frameDuplicated, Int(links.framesDuplicated))
        mark(.frameReplayedLate, Int(links.framesReplayedLate))
        mark(.frameDelayedLong, Int(links.framesDelayed))
        mark(.frameOverflowed, Int(links.framesOverflowed))
    }
}

// The controls of the fault injector.
extension PeerNetwork {
    /// Drops the receiving end.
    ///
    /// The sender loses its frames until it times out and reconnects.
    func leaveHalfOpen(from source: SimulatedNode, to target: SimulatedNode) {
        guard source !== target else { return }
        mark(.leftHalfOpen)
        log("the connection from node \(source.id) to node \(target.id) is half open")
        let silence = connections.random.heavyTailed(1_000_000_000)
        let end = now + min(silence, SimulatedConnections.silenceMax)
        connections[source.index, target.index] = .init(closedUntil: end)
    }

    /// The nodes that a targeted fault currently separates from the others.
    var isolatedNodes: [SimulatedNode] { now < isolation.end ? isolation.nodes : [] }

    /// Notes a targeted fault, during which no other partition may start.
    func noteIsolation(of nodes: [SimulatedNode], until end: UInt64) { isolation = (nodes, end) }

    /// Ends the current partition, if any, and with it the isolation of its nodes.
    func endPartition() {
        partitionNumber += 1
        links.mend()
        isolation.end = min(isolation.end, now)
    }

    /// Restores all links at the given time, unless another partition has begun by then.
    func endPartition(at time: UInt64) {
        context.schedule(at: time) { [self, partitionNumber] in
            guard isFaulty, partitionNumber == self.partitionNumber else { return }
            log("the partition ends")
            links.mend()
        }
    }

    func cut(from source: SimulatedNode, to target: SimulatedNode) {
        links.cut(from: source.index, to: target.index)
        // Every other partition is a firewall that rejects packets instead of dropping them.
        if partitionNumber % 2 == 1 { refuseConnections(from: source, to: target) }
    }

    func restore(from source: SimulatedNode, to target: SimulatedNode) {
        links.mend(from: source.index, to: target.index)
    }

    /// Replaces the current partition with one between these nodes and all others.
    func separate(_ inside: [SimulatedNode]) {
        endPartition()
        for other in cluster.nodes where !inside.contains(where: { $0 === other }) {
            for node in inside {
                cut(from: node, to: other)
                cut(from: other, to: node)
            }
        }
    }

    /// Holds back all frames to and from the node from `start` until `end`, without losing any.
    func clog(_ node: SimulatedNode, from start: UInt64, until end: UInt64) {
        context.schedule(at: start) { [self] in
            if isFaulty { links.clog(node.index, until: end) }
        }
    }

    /// Holds back the frames to the node from now on.
    func clogIncoming(_ node: SimulatedNode, until end: UInt64) {
        links.clog(into: node.index, until: end)
    }

    /// Ends all network faults.
    func heal() {
        links.reset()
        connections.heal()
        links.conditions = .calm
    }
}
