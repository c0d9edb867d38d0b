internal import MartletModel

/// Injects crashes, power losses, pauses and clock faults.
final class ProcessFaultInjector: SimulationComponent {
    let context: SimulationContext
    private let host: NodeHost

    init(_ host: NodeHost) {
        context = host.context
        self.host = host
    }

    /// Returns false if the fault is of another kind.
    func inject(_ fault: FaultClass, into node: SimulatedNode) -> Bool {
        switch fault {
        case .kill: host.kill(node)
        case .powerLoss: host.crashAndRestart(node, losesPower: true, as: .poweredOff)
        case .powerLossWithinWrite:
            faultRandom.pick(node.volumes).disk.changesUntilPowerFails = faultRandom.below(40)
        case .everybodyDies: cutAllPower()
        case .pause: pause(node, for: faultRandom.between(1_000_000...options.electionTime * 5))
        case .shardStalls: stallShard(of: node)
        case .crashLoops: beginCrashLoop(node)
        case .faultPoints: armFaultPoint(node)
        case .clockDrift:
            mark(.clockChanged)
            node.clock.run(at: faultRandom.between(options.clockRates), from: now)
        case .clockLeaps:
            mark(.clockLeapt)
            let leaps: [UInt64] = [1_000_000_000, 60_000_000_000, 86_400_000_000_000]
            node.clock.leap(by: faultRandom.pick(leaps), at: now)
        case .clockStops:
            mark(.clockStopped)
            let duration = faultRandom.between(UInt64(100_000_000)...5_000_000_000)
            node.clock.freeze(for: duration, from: now)
        default: return false
        }
        return true
    }

    func pause(_ node: SimulatedNode, for duration: UInt64) {
        guard node.isRunning else { return }
        log("node \(node.id) is paused for \(duration / 1_000_000) ms")
        mark(.paused)
        // The events that wait for the node are not moved forward when the faults end.
        node.pausedUntil = min(now + duration, options.faultSeconds * 1_000_000_000)
        node.resumesInOrder = faultRandom.happens(permille: 500)
    }

    /// Stops one shard's thread while the others run, which delays the messages between them.
    private func stallShard(of node: SimulatedNode) {
        guard let shards = node.process?.shards, shards.count > 1 else { return }
        let shard = faultRandom.pick(shards)
        let duration = faultRandom.between(1_000_000...options.electionTime * 3)
        log("\(shard) stalls for \(duration / 1_000_000) ms")
        mark(.shardStalled)
        shard.stalledUntil = now + duration
    }

    private func beginCrashLoop(_ node: SimulatedNode) {
        guard node.isRunning else { return }
        mark(.crashLoopBegun)
        node.crashesLeft = faultRandom.between(2...6)
        host.kill(node)
    }

    /// Arranges a crash for the next time that the node reaches a random fault point.
    private func armFaultPoint(_ node: SimulatedNode) {
        guard node.isRunning else { return }
        let isOfValueFiles = options.usesValueFiles && faultRandom.happens(permille: 400)
        let points = FaultPoint.allCases.filter { $0.isOfValueFiles == isOfValueFiles }
        let armed = ArmedFaultPoint(
            point: faultRandom.pick(points),
            isAfter: faultRandom.happens(permille: 500),
            losesPower: faultRandom.happens(permille: 500)
        )
        if armed.point.isOfTurn {
            node.armedStep = armed
        } else {
            faultRandom.pick(node.volumes).disk.armed = armed
        }
    }

    private func cutAllPower() {
        guard faultRandom.happens(permille: options.sparesMajority ? 100 : 300) else { return }
        mark(.everybodyDied)
        for node in host.cluster.nodes {
            host.crashAndRestart(node, losesPower: true, as: .poweredOff)
        }
    }
}
