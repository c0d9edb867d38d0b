internal import Bytes
internal import Checkers
internal import Groups
internal import Model

/// Drives one shard of one process: its ticks, its turns and their effects.
final class ShardHost: SimulationComponent, CustomStringConvertible {
    let context: SimulationContext
    let node: SimulatedNode
    let volume: SimulatedVolume
    let nodeHost: NodeHost
    let shard: Shard
    let recovery: ShardRecovery
    var observed = ObservedShard()
    private(set) var tickedAt: UInt64 = 0
    private var storage: StorageModel?
    private var effects = ShardEffects()
    private var isTurnDue = false

    init(_ node: SimulatedNode, host: NodeHost, shard: Shard, recovery: ShardRecovery) {
        context = host.context
        self.node = node
        volume = node.volumes[0]
        nodeHost = host
        self.shard = shard
        self.recovery = recovery
        storage = StorageModel(host: self, journal: recovery.journal, snapshots: recovery.snapshots)
    }

    var description: String { "node \(node.id)" }
    var isAlive: Bool { storage != nil }

    func owns(_ group: GroupID) -> Bool { true }

    func start() { run(after: 1_000) { self.tick() } }

    func terminate() { storage = nil }

    /// Schedules work on the shard's thread.
    ///
    /// A pause delays it and a crash cancels it.
    func run(after delay: UInt64, _ action: @escaping SimulationContext.Action) {
        schedule(after: delay, on: node) { if self.isAlive { try action() } }
    }

    /// Calls the shard directly at the current time, and schedules a turn.
    func call(_ body: (Shard) -> Void) {
        shard.advance(to: node.clock.reading(at: now))
        body(shard)
        requestTurn()
    }

    func receive(_ frame: ByteSlice, from source: NodeID, isIntact: Bool) {
        let declined = shard.counters.appendsDeclined
        shard.noteTime(node.clock.reading(at: now))
        shard.receive(frame, from: source, isSound: isIntact)
        if shard.counters.appendsDeclined > declined { mark(.followerLackedMemory) }
        if shard.hasWork { requestTurn() }
    }

    func complete(_ completion: StorageCompletion) {
        let carried = shard.counters.entriesCarried
        shard.completed(completion)
        if shard.counters.entriesCarried > carried { mark(.entriesCarriedForward) }
        requestTurn()
    }

    private func tick() {
        tickedAt = now
        run(after: node.clock.trueDuration(options.shard.tickNanoseconds)) { self.tick() }
        call { _ in }
    }

    func requestTurn() {
        guard !isTurnDue else { return }
        isTurnDue = true
        run(after: context.delayRandom.between(UInt64(1_000)...100_000)) { try self.turn() }
    }

    private func turn() throws(Violation) {
        isTurnDue = false
        shard.advance(to: node.clock.reading(at: now))
        shard.turn(into: &effects)
        for fact in effects.facts {
            log("\(self): \(fact)")
            context.mix(fact.fingerprint)
            if let probe = fact.mark { mark(probe) }
        }
        for observer in nodeHost.turnObservers { try observer.turnComputed(effects, on: self) }
        for fact in effects.facts { try nodeHost.stopIfFatal(fact, on: node) }
        guard let storage, !nodeHost.crashIfArmed(node, at: .turnBegun) else { return }
        observed.wasAppending = storage.isAppending
        for job in effects.journalJobs { try storage.submit(job) }
        for job in effects.snapshotJobs { storage.submit(job) }
        for read in effects.recordReads {
            run(after: options.diskLatency) { [self] in
                shard.completed(RecordReader(on: volume.disk, in: "groups").run(read))
                requestTurn()
            }
        }
        for (number, frame) in effects.frames.enumerated() {
            let isPastHalf = 2 * number >= effects.frames.count
            if isPastHalf, nodeHost.crashIfArmed(node, at: .halfOfFrames) { return }
            let bytes = frame.bytes.joined
            try nodeHost.monitors.raft.sends(bytes, from: node.id)
            nodeHost.network.send(bytes, from: node, to: frame.target)
        }
        try nodeHost.monitors.streams.observeDeletions(in: effects, on: self)
        if nodeHost.crashIfArmed(node, at: .framesSent) { return }
        for observer in nodeHost.turnObservers { try observer.turnEnded(effects, on: self) }
        if !nodeHost.crashIfArmed(node, at: .answersGiven), shard.hasWork { requestTurn() }
    }
}
