internal import MartletCheckers
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNode
internal import MartletNodeSettings
internal import MartletStreams

/// Ends a run with the loss of the cluster, and a forced recovery from one to three survivors.
///
/// The power also fails during the recovery. Afterwards the new cluster must serve everything that
/// was committed if a majority survived, and otherwise what the survivor had applied and synced.
final class ForcedRecoveryPhase: SimulationComponent {
    private static let timeout: UInt64 = 120_000_000_000

    let context: SimulationContext
    private let host: NodeHost
    private let faults: FaultInjector
    private let network: ClientNetwork
    private let writer: EtcdClient
    /// The node that forms the new cluster, and those that it takes data from.
    private let own: SimulatedNode
    private let others: [SimulatedNode]
    /// The acknowledged keys that the new cluster has not returned yet.
    private var keys: [(key: ByteSlice, revision: Int64)] = []
    private var audits: [(partition: TopicPartition, audit: RecordAudit)] = []

    init(_ host: NodeHost, faults: FaultInjector, network: ClientNetwork) {
        context = host.context
        self.host = host
        self.faults = faults
        self.network = network
        writer = EtcdClient(network, name: "key writer")
        let nodes = host.cluster.nodes.shuffled(using: &context.faultRandom)
        own = nodes[0]
        others = Array(nodes.dropFirst().prefix(context.faultRandom.below(3)))
    }

    func start() {
        writeKeys()
        schedule(after: options.faultSeconds * 1_000_000_000) { [self] in
            faults.heal()
            context.phase = .healing
            try strike(before: now + Self.timeout)
        }
    }

    private func writeKeys() {
        schedule(after: 30_000_000) { self.writeKeys() }
        let key = ByteSlice("key \(now)")
        let request = PutRequest(key: key, value: key).encoded
        writer.call(
            .put,
            request,
            on: faultRandom.pick(host.cluster.nodes),
            timeout: options.requestTimeout
        ) {
            guard case .success(let bytes) = $0,
                let header = try PutResponse(decoding: bytes).header
            else { return }
            self.keys.append((key, header.revision))
        }
    }

    /// Cuts all power as soon as there is a cluster to recover.
    private func strike(before deadline: UInt64) throws(Violation) {
        guard isSynced(.control), own.metadata?.topics.isEmpty == false else {
            guard now < deadline else { throw Violation(.availability, "no topic was created") }
            return schedule(after: 10_000_000) { try self.strike(before: deadline) }
        }
        try recordExpectations()
        for node in host.cluster.nodes {
            let shards = node.process?.shards ?? []
            host.crash(node, losesPower: true)
            for shard in shards { shard.discardSessions() }
        }
        context.phase = .quiet
        // This ends all clients and restarts. The monitors would reject a rewritten log.
        context.discardEvents()
        host.observe(with: [network])
        host.monitors.catalog.abandon()
        context.tasks.spawn { [self] in
            let former = host.monitors.starts.forgetCluster()
            try await recover()
            host.start(own, after: 0)
            try await audit()
            guard own.process?.stored.configuration.cluster != former,
                own.metadata?.members.map(\.id) == [own.id]
            else {
                throw Violation(.nodeIdentity, "the recovered node is still in its old cluster")
            }
            mark(others.isEmpty ? .clusterForced : .survivorsMerged)
            context.phase = .finished
        }
    }

    private func isSynced(_ group: GroupID) -> Bool {
        own.status(group).map { $0.durableIndex >= $0.appliedIndex } ?? false
    }

    private func recordExpectations() throws(Violation) {
        if others.isEmpty {
            let kept = isSynced(.defaultKeyspace) ? own.keyspace(.defaultKeyspace)?.revision : nil
            keys.removeAll { $0.revision > kept?.number ?? 0 }
        }
        for observed in host.monitors.streams.partitions {
            let group = observed.group
            let kept = isSynced(group) ? own.shard(of: group)?.partition(group)?.highWatermark : nil
            let audit = RecordAudit(network, name: observed.log.name)
            for batch in observed.log.batches
            where !others.isEmpty || batch.baseOffset < kept ?? .zero {
                try audit.expect(batch.content, at: batch.baseOffset)
            }
            audits.append((observed.place, audit))
        }
    }

    /// Runs the operator's command until the power lasts to its end.
    private func recover() async throws {
        own.forcesNewCluster = others.isEmpty
        // With all three, another copy of every committed record remains.
        if others.count == 2 { damageSegment(of: faultRandom.pick(host.cluster.nodes)) }
        let disks = own.volumes.map(\.disk) + [own.files.directory]
        while true {
            if faultRandom.happens(permille: 700) {
                faultRandom.pick(disks).changesUntilPowerFails = faultRandom.below(
                    faultRandom.pick([20, 200])
                )
            }
            defer { for node in [own] + others { node.stopDisks(losesPower: true) } }
            do {
                return try await runCommand()
            } catch {
                guard disks.contains(where: \.isOff) else { throw Violation(.recovery, "\(error)") }
                log("the recovery is interrupted: \(error)")
                mark(.forcedRecoveryInterrupted)
            }
        }
    }

    private func runCommand() async throws(CLIError) {
        let (given, machine) = (
            host.cluster.configuration(of: own), SimulatedMachine(own, host: host)
        )
        guard !others.isEmpty else {
            _ = try await NodeStartup(given, on: machine, log: given.log.open(node: given.name))
            return
        }
        let paths = others.map { host.cluster.configuration(of: $0).dataDirectory }
        let recovery = try await OfflineRecovery(given, from: paths, on: machine)
        defer { recovery.close() }
        log("recovering node \(own.id) with \(paths): \(recovery.report.text)")
        _ = try await recovery.run()
    }

    private func damageSegment(of node: SimulatedNode) {
        let disk = faultRandom.pick(node.volumes).disk
        let segments = disk.files.map(\.path).filter { $0.hasSuffix(".log") }
        guard let path = segments.randomElement(using: &faultRandom),
            let offset = disk.suffer(.flippedBit, at: path)
        else { return }
        log("\(path) on node \(node.id) is damaged at \(offset)")
        mark(.recordsRotted)
    }

    private func audit() async throws {
        let reader = EtcdClient(network, name: "key reader")
        let deadline = now + Self.timeout
        while let missing {
            guard now < deadline else {
                throw Violation(.quorumDurability, "the recovered cluster lacks \(missing)")
            }
            try await Runtime.sleep(for: .milliseconds(100))
            for (partition, audit) in audits { audit.read(from: partition) }
            let request = RangeRequest(key: ByteSlice("k"), rangeEnd: ByteSlice("l")).encoded
            reader.call(.range, request, on: own, timeout: options.requestTimeout) {
                guard case .success(let bytes) = $0 else { return }
                let found = Set(try RangeResponse(decoding: bytes).kvs.map(\.value))
                self.keys.removeAll { found.contains($0.key) }
            }
        }
    }

    private var missing: String? {
        guard let status = own.status(.control), status.isLeader,
            status.appliedIndex == status.lastIndex
        else { return "a leader" }
        for (partition, audit) in audits {
            if let offset = audit.firstUnread { return "offset \(offset) of \(partition)" }
        }
        return keys.first?.key.text
    }
}

extension SimulationOptions {
    /// A streams run of three nodes that deletes no record, and ends in `ForcedRecoveryPhase`.
    public init(forcedSeed seed: UInt64) {
        self.init(damageSeed: seed)
        (damagesAllNodes, endsInForcedRecovery) = (false, true)
        (clients, watchers) = (0, 0)
        faultSeconds = min(faultSeconds, 6)
        faultPause = 500_000_000
        shard.quotaBytes = nil
        (streams.keys, streams.deletingReadersPermille) = (0, 0)
    }
}
