internal import MartletCheckers
internal import MartletController
internal import MartletEnvironment
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

/// Shows every turn of a shard to the observers, forwards its frames, and crashes the process at the
/// fault points within a turn.
final class TurnInterceptor: SimulationComponent, ShardObserver, Network {
    let context: SimulationContext
    private unowned let host: ShardHost
    private let storage: StorageModel
    /// The number of frames in the current turn, and how many of them were sent.
    private var frames = (count: 0, sent: 0)
    private var lastCounters = ShardCounters()
    private var lastUsage = ValueUsage()

    init(_ host: ShardHost, storage: StorageModel) {
        context = host.context
        self.host = host
        self.storage = storage
    }

    private var nodeHost: NodeHost { host.nodeHost }

    func willExecute(_ effects: ShardEffects, of shard: Shard) {
        guard host.isAlive else { return }
        for fact in effects.events {
            log("\(host): \(fact)")
            context.mix(fact.fingerprint)
            if let probe = fact.mark { mark(probe) }
        }
        host.cpu.chargeTurn(effects, of: shard, hasReadMailbox: host.hasReadMailbox)
        frames = (effects.frames.count, 0)
        host.observed.beginTurn(metadataVersion: shard.metadataVersion)
        context.verify {
            for observer in nodeHost.turnObservers { try observer.turnComputed(effects, on: host) }
            guard !nodeHost.crashIfArmed(host.node, at: .turnBegun) else { return }
            // The monitors see the shard before the fronts react to the turn with new proposals.
            let monitors = nodeHost.monitors
            try storage.observe(effects.journalJobs)
            for frame in effects.frames {
                try monitors.raft.sends(frame.bytes.joined, from: host.node)
            }
            try monitors.streams.observeDeletions(in: effects, on: host)
            try monitors.raft.observeProgress(on: host)
        }
    }

    func send(_ frame: ByteSlices, to target: NodeID) {
        let isPastHalf = 2 * frames.sent >= frames.count
        guard host.isAlive, !(isPastHalf && nodeHost.crashIfArmed(host.node, at: .halfOfFrames))
        else { return }
        let bytes = frame.joined
        host.cpu.charge { $0.cost(ofFrame: bytes) }
        nodeHost.network.send(bytes, from: host.node, to: target, after: host.cpu.backlog)
        frames.sent += 1
        if frames.sent == frames.count { _ = nodeHost.crashIfArmed(host.node, at: .framesSent) }
    }

    func didExecute(_ effects: ShardEffects, of shard: Shard) {
        guard host.isAlive else { return }
        let counters = shard.counters
        if counters.appendsDeclined > lastCounters.appendsDeclined { mark(.followerLackedMemory) }
        if counters.entriesCarried > lastCounters.entriesCarried { mark(.entriesCarriedForward) }
        lastCounters = counters
        if options.usesValueFiles { markValueUsage(of: shard) }
        context.verify {
            for observer in nodeHost.turnObservers { try observer.turnEnded(effects, on: host) }
            for fact in effects.events { try nodeHost.stopIfFatal(fact, on: host.node) }
        }
        if host.isAlive { _ = nodeHost.crashIfArmed(host.node, at: .answersGiven) }
    }

    private func markValueUsage(of shard: Shard) {
        let usage = shard.keyspaces.valueUsage
        if usage.offloadedCommands > lastUsage.offloadedCommands { mark(.commandOffloaded) }
        if usage.throttledCommands > lastUsage.throttledCommands { mark(.commandAwaitedFlush) }
        if usage.failedReads > lastUsage.failedReads,
            host.keyspacesWithFiles.contains(where: { $0.machine.stalledValue != nil })
        {
            mark(.commandAwaitedValue)
        }
        lastUsage = usage
    }

    func report(_ event: RuntimeEvent) {
        switch event {
        case .outdated where host.node.level < .newest:
            host.run(after: 0) { [nodeHost, node = host.node] in nodeHost.upgrade(node) }
        case .outdated, .clusterTooOld, .kafkaListenerMissing:
            context.verify { throw Violation(.orderlyStop, "\(host) reports \(event)") }
        case .nodeDead: mark(.nodeDeclaredDead)
        case .movesStarted(let count, _): mark(.movePlanned, count)
        case .diskPressureChanged(.low, _): mark(.diskPressureLow)
        case .diskPressureChanged(.exhausted, _): mark(.diskPressureExhausted)
        case .purgedEarly: mark(.trashPurgedEarly)
        case .shard, .peer, .diskPressureChanged: return
        }
    }
}
