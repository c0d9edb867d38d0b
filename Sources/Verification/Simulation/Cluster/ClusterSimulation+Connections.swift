internal import Bytes
internal import Checkers
internal import Groups
internal import Model

// What a transport does between a link and a shard, and what strikes its connections.
extension ClusterSimulation {
    func receive(_ frame: ByteSlice, from source: Int, at target: Int) throws(Violation) {
        guard network.isOpen(from: source, to: target), nodes[target].running != nil,
            connections[source, target].closedUntil <= now
        else { return }
        guard connections[source, target].expected.isEmpty else {
            mark(.framesCoalesced)
            return connections[source, target].append(frame)
        }
        let reading = connections.reading(of: frame.count + 4)
        if case .whole = reading { return deliver(frame, from: source, at: target) }
        connections[source, target].append(frame)
        try read(reading, from: source, at: target)
    }

    /// Goes on where the connection had stalled, unless it has ended since.
    func read(from source: Int, at target: Int) throws(Violation) {
        let count = connections[source, target].unread.count
        guard count > 0 else { return }
        try read(connections.reading(of: count), from: source, at: target)
    }

    private func read(
        _ reading: SimulatedConnections.Reading,
        from source: Int,
        at target: Int
    ) throws(Violation) {
        let all = connections[source, target].unread.count
        switch reading {
        case .whole: try read(all, by: all, from: source, at: target)
        case .byteByByte:
            mark(.frameReadByteByByte)
            try read(all, by: 1, from: source, at: target)
        case .stalled(let count):
            mark(.frameStalled)
            try read(count, by: all, from: source, at: target)
            let pause = connections.random.heavyTailed(1_000_000)
            queue.schedule(.read(from: source, to: target), at: now + pause)
        case .reset(let count):
            mark(.resetWithinFrame)
            try read(count, by: all, from: source, at: target)
            let pause = connections.random.between(SimulatedConnections.redialTime)
            connections[source, target] = .init(closedUntil: now + pause)
        }
    }

    private func read(
        _ count: Int,
        by step: Int,
        from source: Int,
        at target: Int
    ) throws(Violation) {
        guard let frames = connections[source, target].read(count, by: step) else {
            throw Violation(
                .orderlyStop,
                "node \(nodes[target].id) reads other frames than node \(nodes[source].id) has sent"
            )
        }
        for frame in frames { deliver(frame, from: source, at: target) }
    }

    private func deliver(_ bytes: ByteSlice, from source: Int, at target: Int) {
        guard let running = nodes[target].running else { return }
        trace.mix(bytes)
        let (frame, isGarbled) = network.carry(bytes)
        if isGarbled { mark(.frameGarbled) }
        let declined = running.shard.counters.appendsDeclined
        running.shard.noteTime(nodes[target].clock.reading(at: now))
        running.shard.receive(frame, from: nodes[source].id, isSound: !isGarbled)
        if running.shard.counters.appendsDeclined > declined { mark(.followerLackedMemory) }
        // Most frames are greetings.
        if running.shard.hasWork { requestTurn(target) }
    }

    /// Of a node that dies; without power it cannot tell the others so.
    func endConnections(to target: Int, silently isSilent: Bool) {
        for source in nodes.indices {
            connections[source, target] = .init()
            guard isSilent, phase == .faulty, options.has(.halfOpenConnections),
                connections.random.happens(permille: 300)
            else { continue }
            leaveHalfOpen(from: source, to: target)
        }
    }

    /// The receiver's end is gone, and the sender writes on until it takes the silence for that.
    func leaveHalfOpen(from source: Int, to target: Int) {
        guard source != target else { return }
        mark(.leftHalfOpen)
        trace.tell(now, "node \(nodes[source].id)'s connection to \(nodes[target].id) is half open")
        let silence = connections.random.heavyTailed(1_000_000_000)
        let end = now + min(silence, SimulatedConnections.silenceMax)
        connections[source, target] = .init(closedUntil: end)
    }
}
