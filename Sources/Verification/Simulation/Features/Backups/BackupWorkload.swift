internal import MartletBackup
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletRaftCore
internal import MartletServices

/// Takes, expires, deletes and restores backups on the nodes, while applications write.
///
/// After the faults, a manual backup, a scheduled one and a restore of the whole cluster must succeed.
final class BackupWorkload: SimulationComponent, SimulatedFeature, NodeObserver {
    let context: SimulationContext
    private let network: ClientNetwork
    private let ledger = WriteLedger()
    private let nodes: BackupNodes
    private let checker: BackupChecker
    private let restores: RestoreOperator
    private let bank: Bank?
    private var random: SeededGenerator
    /// The names of the tasks that have not finished.
    private var running: [String] = []

    init(_ host: NodeHost, network: ClientNetwork) {
        context = host.context
        self.network = network
        let bucket = BackupBucket(context)
        nodes = BackupNodes(host, bucket: bucket)
        checker = BackupChecker(bucket, ledger: ledger)
        restores = RestoreOperator(network, nodes: nodes, backups: checker)
        bank = context.options.hasBank ? Bank(network, ledger: ledger) : nil
        random = SeededGenerator(seed: context.options.seed, subsystem: "backups")
    }

    func fronts(of node: SimulatedNode) -> [FrontFactory] {
        [nodes.front(of: node), { CutFront($0) }] + (bank.map { [$0.front(of: node)] } ?? [])
    }

    func nodeStarted(_ node: SimulatedNode, _ process: NodeProcess) {
        nodes.started(node, process)
        bank?.started(node, process)
    }

    func nodeStopped(_ node: SimulatedNode) { nodes.stopped(node) }

    var unfinishedWork: String? { running.last.map { "unfinished: \($0)" } }

    func start() {
        run("the last restore") { [self] in
            try await provision()
            let writers = LedgerWriters(network, ledger: ledger)
            for group in WriteLedger.groups {
                run("puts of \(group)") { try await writers.putKeys(as: group.text) }
                run("transactions of \(group)") { try await writers.runTransactions(of: group) }
            }
            run("events") { try await writers.produceEvents() }
            if let bank {
                run("the bank") { [self] in
                    try await bank.open()
                    for teller in 0..<2 { run("teller \(teller)") { try await bank.transfer() } }
                }
            }
            run("manual backups") { try await self.takeBackups() }
            run("deletions") { try await self.deleteBackups() }
            run("restores") { try await self.restores.restoreParts() }
            run("a scheduled backup") { [self] in
                try await wait { checker.lastScheduledStart > options.faultSeconds * 1_000_000_000 }
            }
            try await wait { running.count == 1 && !checker.restorable.isEmpty }
            try await restores.restoreCluster(above: ledger.highestRevision)
            await nodes.stopJobs()
        }
    }

    private func run(_ name: String, _ body: @escaping () async throws -> Void) {
        running.append(name)
        context.tasks.spawn {
            try await body()
            self.running.removeAll { $0 == name }
        }
    }

    private func wait(until isDone: () -> Bool) async throws {
        while !isDone() { try await Runtime.sleep(for: .milliseconds(100)) }
    }

    private func provision() async throws {
        let (kafka, etcd) = (
            KafkaClient(network, name: "admin"), EtcdClient(network, name: "admin")
        )
        let topics = [WriteLedger.topic, WriteLedger.eventTopic].map {
            CreateTopicsRequest.Topic(
                name: ByteSlice($0),
                numPartitions: Int32(WriteLedger.partitionCount),
                replicationFactor: 3
            )
        }
        try await wait {
            guard let image = network.cluster.leaderMetadata else { return false }
            if topics.contains(where: { image.topic(named: $0.name.text) == nil }) {
                kafka.send(CreateTopicsRequest(topics: topics, timeoutMs: 1_000), to: nodes.anyNode)
            } else if image.keyspace(named: RestoreOperator.locks) == nil {
                etcd.send(
                    .createKeyspace,
                    CreateKeyspaceRequest(name: RestoreOperator.locks),
                    to: nodes.anyNode
                )
            } else {
                return true
            }
            return false
        }
    }

    private func takeBackups() async throws {
        while true {
            try await Runtime.sleep(for: .milliseconds(random.between(10...1_000)))
            let (node, isFull, isLast) = (nodes.anyNode, random.happens(permille: 250), !isFaulty)
            guard
                let job = await nodes.call(node, { try await $0.create(isFull: isFull, from: "") })
            else { continue }
            if isLast, try await nodes.outcome(of: job)?.state == .succeeded { return }
            guard isFaulty, random.happens(permille: 150) else { continue }
            try await Runtime.sleep(for: .milliseconds(random.between(1...200)))
            if random.happens(permille: 600) {
                await nodes.call(node) { try await $0.cancel(job.id) }
            } else {
                nodes.disrupt(node)
            }
        }
    }

    private func deleteBackups() async throws {
        while isFaulty {
            try await Runtime.sleep(for: .milliseconds(random.between(10...1_000)))
            guard checker.restorable.count > 1 else { continue }
            let id = random.pick(checker.restorable.map(\.id).filter { $0 != restores.source })
            checker.release(id)
            await nodes.call(nodes.anyNode) { try await $0.delete(id) }
        }
    }
}

extension SimulationOptions {
    /// A cluster that backs itself up to a faulty store, and restores from it.
    public init(backupsSeed seed: UInt64) {
        self.init(shortCoreSeed: seed, nodes: [3, 3, 3, 3, 3, 5], seconds: 6...10)
        features = [BackupWorkload.self]
        // A job on a node that stays away counts as running for minutes.
        leavesSomeBroken = false
        // Days that pass at once expire the groups' offsets.
        faults.removeAll { $0 == .clockLeaps }
        // Most runs spend their time on jobs, and leave the engine's extremes to the other modes.
        var random = SeededGenerator(seed: seed, subsystem: "backup options")
        guard random.happens(permille: 850) else { return }
        (network, shardsMax, faultPause) = (.calm, 2, 1_500_000_000)
        faults.removeAll { [.settings, .resets, .shortReads, .halfOpenConnections].contains($0) }
        shard = ShardSettings()
        (shard.raft.electionTicks, shard.requestTimeoutTicks) = (6, 20)
        journalFileBytes = 65_536
    }
}
