internal import MartletCheckers
internal import MartletGroups
internal import MartletModel
internal import MartletRaftCore

/// Ends the faults and checks liveness: the cluster must recover within a bounded time.
///
/// First every client must succeed, then all replicas must converge. Finally the idle cluster goes
/// through two trials, whose effects no client request can repair by accident.
final class RecoveryPhase: SimulationComponent {
    private enum Trial {
        /// One follower misses an entry while its own messages still arrive.
        case missedEntry
        /// The leader crashes and does not come back.
        case lostLeader
    }

    private enum State {
        /// Clients must succeed. The deadline is fixed, or their writes would extend it for ever.
        case serving(deadline: UInt64)
        /// Replicas must converge. The next trial follows, if there is one.
        case converging(since: UInt64, next: Trial?)
        /// Groups get time to quiesce.
        case idle(until: UInt64, next: Trial)
    }

    private static let pollInterval: UInt64 = 100_000_000

    let context: SimulationContext
    private let host: NodeHost
    private let faults: FaultInjector
    private let convergence: ConvergenceCheck
    private let workloads: [any Workload]
    private let registrations: RegistrationWorkload

    init(
        host: NodeHost,
        faults: FaultInjector,
        convergence: ConvergenceCheck,
        workloads: [any Workload],
        registrations: RegistrationWorkload
    ) {
        context = host.context
        self.host = host
        self.faults = faults
        self.convergence = convergence
        self.workloads = workloads
        self.registrations = registrations
    }

    private var nodes: [SimulatedNode] { host.cluster.nodes }

    func start() { schedule(after: options.faultSeconds * 1_000_000_000) { self.heal() } }

    private func heal() {
        faults.heal()
        if options.leavesSomeBroken { breakMinority() }
        if options.has(.bitRot), let node = nodes.randomElement(using: &faultRandom),
            !node.isLeftBroken
        {
            faults.disks.corruptWhileRunning(faultRandom.pick(node.volumes), of: node)
        }
        log("the faults end")
        context.phase = .healing
        for workload in workloads { workload.faultsEnded() }
        for node in nodes where !node.isRunning { host.start(node, after: 1_000_000) }
        poll(.serving(deadline: now + timeout))
    }

    /// Leaves a minority down, cut off, or unable to receive while it still sends.
    private func breakMinority() {
        var room = options.streams.lossesMax(of: nodes.count) - nodes.count(where: \.isDamaged)
        for node in nodes.shuffled(using: &faultRandom) where room > 0 {
            guard !node.isDamaged, faultRandom.happens(permille: 600) else { continue }
            room -= 1
            mark(.leftBroken)
            node.isLeftBroken = true
            let kind = faultRandom.below(3)
            log("node \(node.id) stays \(["down", "cut off", "unable to receive"][kind])")
            guard kind > 0 else {
                host.crash(node, losesPower: false)
                continue
            }
            for other in nodes where other !== node {
                host.network.cut(from: other, to: node)
                if kind == 1 { host.network.cut(from: node, to: other) }
            }
        }
    }

    /// The time allowed for one step: several elections, request timeouts and stalled snapshots.
    private var timeout: UInt64 {
        let shard = options.shard
        let ticks =
            20 * shard.raft.electionTicks + 3 * shard.requestTimeoutTicks
            + 4 * shard.snapshotStallTicks + 100
        // A slow write that has begun still takes its time, and a snapshot needs two syncs.
        let stall = 2 * SimulationOptions.diskLatencyMax
        let local = UInt64(ticks) * shard.tickNanoseconds + 20_000_000_000 + stall + scrubTime
        return local / options.clockRates.lowerBound * 1_000_000
    }

    /// The time for three scrubs of the largest node that has corruption to find.
    private var scrubTime: UInt64 {
        let rate = options.shard.scrubBytesPerSecond
        let corrupted = nodes.filter { node in
            node.volumes.contains {
                !$0.corruptedFiles.isEmpty || !$0.corruptedSegments.isEmpty
                    || !$0.corruptedValueFiles.isEmpty || $0.mayHaveCorruptRecords
            }
        }
        let seconds = corrupted.map { node in
            node.volumes.flatMap(\.disk.files).reduce(0) { $0 + ($1.size + 100_000) / rate + 1 }
        }
        guard let longest = seconds.max() else { return 0 }
        let pause = UInt64(options.shard.scrubPauseTicks) * options.shard.tickNanoseconds
        return 3 * (UInt64(longest) * 1_000_000_000 + pause)
    }

    /// The time after which an idle group has quiesced.
    private var quiesceTime: UInt64 {
        let ticks = options.shard.raft.quiesceTicks + 3 * options.shard.raft.heartbeatTicks + 5
        return UInt64(ticks) * options.shard.tickNanoseconds * 1_000_000
            / options.clockRates.lowerBound
    }

    private func poll(_ state: State) {
        schedule(after: Self.pollInterval) { [self] in
            if let next = try successor(of: state) { poll(next) } else { context.phase = .finished }
        }
    }

    /// Returns nil when the run is finished.
    private func successor(of state: State) throws(Violation) -> State? {
        switch state {
        case .serving(let deadline):
            for workload in workloads { workload.assistRecovery() }
            if let work = workloads.lazy.compactMap(\.unfinishedWork).first {
                guard now >= deadline else { return state }
                throw Violation(.availability, "\(work)\n\(convergence.overview)")
            }
            log("clients are done")
            context.phase = .quiet
            return .converging(since: now, next: .missedEntry)
        case .converging(let since, let next):
            if next == .missedEntry { for workload in workloads { workload.assistRecovery() } }
            guard let pending = try pendingConvergence() else {
                return next.map { .idle(until: now + quiesceTime, next: $0) }
            }
            guard now >= since + timeout else { return state }
            throw Violation(pending.invariant, "\(pending.message)\n\(convergence.overview)")
        case .idle(let end, _) where now < end: return state
        case .idle(_, .missedEntry):
            if let leader = host.cluster.leader(of: .control) { missEntry(from: leader) }
            return .converging(since: now, next: .lostLeader)
        case .idle(_, .lostLeader):
            if let leader = host.cluster.leader(of: .control) { lose(leader) }
            return .converging(since: now, next: nil)
        }
    }

    private func pendingConvergence() throws(Violation) -> Violation? {
        if let pending = try convergence.pending() { return pending }
        for workload in workloads {
            if let pending = try workload.pendingConvergence() { return pending }
        }
        return nil
    }

    /// Cuts one link for less than an election timeout while the leader appends an entry.
    private func missEntry(from leader: SimulatedNode) {
        let others = nodes.filter { $0 !== leader && !$0.isLeftBroken && $0.isRunning }
        let ticks = options.shard.raft.electionTicks - options.shard.raft.heartbeatTicks - 2
        guard let node = others.randomElement(using: &context.delayRandom), ticks > 0 else {
            return
        }
        mark(.recordMissed)
        log("node \(node.id) receives nothing from its leader for \(ticks) ticks")
        host.network.cut(from: leader, to: node)
        registrations.register(leader, address: "last record")
        schedule(after: node.clock.trueDuration(options.shard.tickNanoseconds) * UInt64(ticks)) {
            self.host.network.restore(from: leader, to: node)
        }
    }

    /// Crashes the leader for good, if the members are fixed and a majority remains.
    private func lose(_ leader: SimulatedNode) {
        let lost = nodes.count { $0.isLeftBroken || !$0.isRunning }
        guard !options.changesMembers, lost < options.streams.lossesMax(of: nodes.count) else {
            return
        }
        mark(.leaderLostAtRest)
        host.crash(leader, losesPower: false)
        leader.isLeftBroken = true
    }
}
