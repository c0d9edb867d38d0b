internal import MartletCheckers
internal import MartletNode
internal import MartletNodeRuntime
internal import MartletNodeSettings

/// One attempt to start a node with the production `NodeStartup`, and the faults that strike it.
final class NodeStart: SimulationComponent {
    let context: SimulationContext
    private let node: SimulatedNode
    private let host: NodeHost
    private let tasks: TaskScheduler

    init(_ node: SimulatedNode, host: NodeHost) {
        context = host.context
        self.node = node
        self.host = host
        tasks = context.makeScheduler(on: node)
    }

    /// False once the process runs, or has ended.
    private var isCurrent: Bool { node.startingTasks === tasks }

    func begin() {
        node.startingTasks = tasks
        host.monitors.starts.began(node)
        if isFaulty, options.disruptsStarts { injectFault() }
        tasks.spawn { [self] in
            let given = host.cluster.configuration(of: node)
            let log = given.log.open(node: given.name)
            do {
                let startup = try await NodeStartup(
                    given,
                    on: SimulatedMachine(node, host: host),
                    log: log
                )
                if isCurrent { try finish(startup, log: log) }
            } catch let violation as Violation {
                throw violation
            } catch {
                if isCurrent { try fail(with: error) }
            }
        }
    }

    private func injectFault() {
        switch faultRandom.below(8) {
        case 0, 1: node.files.callsUntilFailure = faultRandom.below(faultRandom.pick([30, 100]))
        case 2, 3: faultRandom.pick(node.files.disks).changesUntilPowerFails = faultRandom.below(14)
        case 4:
            schedule(after: faultRandom.heavyTailed(10_000_000)) { [self] in
                if isCurrent { retry() }
            }
        case 5 where node.files.system.file(at: "marker") != nil:
            mark(.startedUnmounted)
            node.files.emptyMountPoint = SimulatedDisk(random: faultRandom)
        default: return
        }
    }

    private func finish(_ startup: NodeStartup, log: Log) throws {
        try host.monitors.starts.check(startup, of: node)
        // A joiner that lagging peers have admitted again is like a wiped one, which needs the fault budget.
        guard node.files.emptyMountPoint == nil else { return retry() }
        let stored = try StoredNode(startup.configuration, in: startup.directory, log: log)
        guard !node.files.isOff else { return retry() }
        node.mayStop = node.volumes.contains { $0.disk.faults.mayFail }
        let options = host.settings(for: node)
        let shards = try ShardRecovery.all(of: node, stored, host, options)
        try startup.configuration.markStarted()
        guard !node.files.isOff else { return retry() }
        node.files.endFaults()
        node.startingTasks = nil
        if !node.isAdmitted { mark(.joined) }
        node.isAdmitted = true
        try host.launch(
            NodeProcess(node, stored, shards, host: host, tasks: tasks, options: options),
            on: node
        )
    }

    /// Only an injected fault, or a cluster that has not admitted the node, may make a start fail.
    private func fail(with error: any Error) throws(Violation) {
        log("node \(node.id) fails to start: \(error)")
        let disks = node.volumes.map(\.disk)
        var isExcused = node.files.wasFaulted || disks.contains(where: \.isOff)
        if isExcused { mark(.startInterrupted) }
        if error is CLIError {
            let isJoining = !node.isAdmitted && node.files.directory.file(at: "node.json") == nil
            isExcused = isExcused || isJoining || node.files.emptyMountPoint != nil
            if !isExcused, node.hasReplacedDisk { return host.reject(node) }
        } else {
            let wasUnreadable = node.isDamaged && disks.count { $0.giveUpUnreadable() } > 0
            let isFull = disks.contains { $0.faults.capacity != nil }
            isExcused = isExcused || wasUnreadable || isFull || node.mayStop
        }
        guard isExcused else {
            throw Violation(.recovery, "node \(node.id) fails to start: \(error)")
        }
        retry()
    }

    private func retry() {
        let losesPower =
            node.volumes.contains(where: \.disk.isOff)
            || node.files.isOff && faultRandom.happens(permille: 700)
        host.crash(node, losesPower: losesPower)
        host.start(node, after: 50_000_000)
    }
}

extension SimulationOptions {
    /// A short membership run with many restarts, whose calls fail or are cut off by a crash.
    public init(startsSeed seed: UInt64) {
        self.init(membershipSeed: seed, mayVaryVoters: false)
        disruptsStarts = true
        faults += [FaultClass.kill, .powerLoss, .quickRestart, .crashLoops].filter { !has($0) }
        faults.removeAll { [.diskStalls, .sieges, .clogging, .transfers].contains($0) }
        sparesMajority = false
        faultSeconds = min(faultSeconds, 20)
        faultPause = 200_000_000
        memberPause = min(memberPause, 1_000_000_000)
    }
}
