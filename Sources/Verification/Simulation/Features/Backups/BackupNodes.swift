internal import MartletBackup
internal import MartletEnvironment
internal import MartletNodeRuntime
internal import MartletServices

/// Runs each process's `BackupJobs` as a node does, and carries an operator's requests to them.
final class BackupNodes: SimulationComponent {
    private final class Service {
        let metrics = BackupMetrics()
        var jobs: BackupJobs?
        /// Fails the requests in progress when the process crashes.
        var disconnections: [() -> Void] = []
    }

    let context: SimulationContext
    private let host: NodeHost
    private let bucket: BackupBucket
    private let interval: Duration
    /// By node index.
    private var services: [Int: Service] = [:]

    init(_ host: NodeHost, bucket: BackupBucket) {
        context = host.context
        self.host = host
        self.bucket = bucket
        var random = SeededGenerator(seed: context.options.seed, subsystem: "backup schedule")
        interval = .milliseconds(random.pick([800, 2_000]))
    }

    var anyNode: SimulatedNode { host.cluster.anyReachableNode }

    func front(of node: SimulatedNode) -> FrontFactory {
        let service = Service()
        services[node.index] = service
        return service.metrics.front
    }

    func started(_ node: SimulatedNode, _ process: NodeProcess) {
        guard let service = services[node.index] else { return }
        let options = BackupJobs.Options(
            BackupRepository(bucket.client()),
            isShared: true,
            nodeName: node.hostName,
            acceptsTokens: false,
            keys: nil
        ) { nil }
        let jobs = BackupJobs(
            process.localNode,
            process.runtime,
            options,
            metrics: service.metrics,
            log: .silent
        )
        service.jobs = jobs
        process.tasks.spawn { [interval] in
            await jobs.cleanUpAfterRestart()
            await jobs.schedule(every: interval, keeping: BackupChecker.keptCount)
        }
    }

    func stopped(_ node: SimulatedNode) {
        for disconnect in services.removeValue(forKey: node.index)?.disconnections ?? [] {
            disconnect()
        }
    }

    /// Kills a job's node, or pauses it for so long that the others may take the job for lost.
    func disrupt(_ node: SimulatedNode) {
        schedule(after: 0) { [self] in
            guard isFaulty, host.budget.mayLose(node) else { return }
            guard faultRandom.happens(permille: 500) else { return host.kill(node) }
            ProcessFaultInjector(host).pause(node, for: faultRandom.heavyTailed(2_000_000_000))
        }
    }

    /// Stops the jobs of all nodes, as their shutdown does.
    func stopJobs() async {
        for node in host.cluster.nodes { await call(node) { await $0.stop() } }
    }

    /// Runs a request in the node's process; nil if it fails, or the node is or goes down.
    @discardableResult
    func call<Value: Sendable>(
        _ node: SimulatedNode,
        _ request: @escaping (BackupJobs) async throws -> Value
    ) async -> Value? {
        guard !Task.isCancelled, let service = services[node.index], let jobs = service.jobs,
            let process = node.process
        else { return nil }
        let (replies, reply) = AsyncStream.makeStream(of: Value.self)
        service.disconnections.append { reply.finish() }
        process.tasks.spawn {
            do {
                reply.yield(try await request(jobs))
            } catch {
                self.log("node \(node.id) fails a backup request: \(error)")
                reply.finish()
            }
        }
        for await value in replies { return value }
        return nil
    }

    /// Polls a job until some node says that it has ended; nil if its own node has forgotten it.
    func outcome(of job: BackupJob) async throws -> BackupJob? {
        while true {
            try await Runtime.sleep(for: .milliseconds(100))
            let node = anyNode
            guard let found = await call(node, { try await $0.job(job.id) }) else { continue }
            if found == nil, node.hostName == job.node { return nil }
            if let found, found.state != .running { return found }
        }
    }
}
