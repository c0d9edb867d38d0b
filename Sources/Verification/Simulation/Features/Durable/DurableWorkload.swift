internal import MartletCacheFront
internal import MartletCacheStore
internal import MartletCheckers
internal import MartletClientCore
internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletKeyspace
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations
internal import MartletRaftCore

/// Runs a durable prefix whose partitions move and lose their leaders and coordinators during commits.
///
/// `DurableClients` check what it answers. In the end, its replicas must be equal and hold only live keys.
final class DurableWorkload: SimulationComponent, SimulatedFeature, NodeObserver {
    private enum Disturbance {
        case move, kill, transfer, pause
    }

    /// They take turns, so that even a short run has each.
    private static let disturbances: [Disturbance] = [
        .move, .kill, .transfer, .kill, .move, .transfer, .kill, .pause,
    ]

    private static let pollNanoseconds: UInt64 = 200_000_000

    /// A little less than the time after which a leader settles a transaction.
    private static let staleNanoseconds: UInt64 = 1_800_000_000

    let context: SimulationContext
    private let host: NodeHost
    private let prefix: DurablePrefix
    private let clients: DurableClients
    private let watcher: DurableWatcher

    /// Nil in the runs that keep their partitions, which the staged races need.
    private let splits: DurableSplits?
    private var random: SeededGenerator
    private var hasRule = false

    /// By node index, the cache of the latest process.
    private var caches: [Int: CacheNode] = [:]

    /// The replicas of each partition when it was last seen at rest.
    private var placements: [GroupID: [NodeID]] = [:]
    private var hasMoved = false
    private var disturbanceCount = 0

    /// When the record of each transaction was first seen.
    private var records: [ByteSlice: UInt64] = [:]

    init(_ host: NodeHost, network: ClientNetwork) {
        context = host.context
        self.host = host
        random = SeededGenerator(seed: context.options.seed, subsystem: "durable")
        prefix = DurablePrefix("d:", id: 1, partitionCount: random.pick([2, 3, 3]))
        clients = DurableClients(network, on: prefix)
        watcher = DurableWatcher(network, under: prefix.bytes.text)
        splits = context.options.seed % 3 == 1 ? DurableSplits(host) : nil
    }

    private var cluster: Cluster { host.cluster }

    /// Those that exist, as the control group's leader knows them.
    private var partitions: [ReplicatedGroup] {
        let records = (cluster.leaderMetadata?.keyspaces ?? []).filter {
            !$0.isDeleted && $0.partition != nil && $0.partition != .ofDefault
        }
        return records.sorted { $0.name < $1.name }.compactMap(\.placed)
    }

    func start() { createPrefix() }

    func fronts(of node: SimulatedNode) -> [FrontFactory] {
        let cache = CacheNode.simulated(on: node, in: context, seed: random.next()) { [context] in
            // The wall clock steps back and forth several times per tick, and differs between nodes.
            let step = (Int64(context.now / 13_000_000) + Int64(node.index)) % 3 - 1
            return step * DurableClients.skewMilliseconds
        }
        caches[node.index] = cache
        return [cache.front]
    }

    func nodeStarted(_ node: SimulatedNode, _ process: NodeProcess) {
        guard let cache = caches[node.index] else { return }
        let keyspaces = SystemKeyspaces(on: process.localNode)
        cache.start(with: keyspaces)
        splits?.ports[node.index] = SimulatedHTTP(
            CacheRoutes(cache, runtime: process.runtime),
            on: process
        ) {}
        process.tasks.whenRunEnds {
            await cache.stop()
            await keyspaces.stop()
        }
    }

    var unfinishedWork: String? {
        guard hasRule else { return "the prefix was never created" }
        return splits?.hasSucceeded == false ? "the prefix was never split" : clients.unfinishedWork
    }

    func pendingConvergence() throws(Violation) -> Violation? {
        let partitions = partitions
        guard partitions.count == prefix.partitionCount || splits != nil else {
            return Violation(.availability, "the partitions are \(partitions)")
        }
        for partition in partitions {
            let nodes = cluster.healedMembers.filter { partition.replicas.contains($0.id) }
            let replicas = nodes.compactMap { $0.keyspace(partition.group) }
            let hashes = replicas.map(\.contentHash)
            guard let keyspace = replicas.first, replicas.count == nodes.count,
                hashes.allSatisfy({ $0 == hashes[0] })
            else {
                let revisions = replicas.map(\.revision)
                return Violation(.convergence, "\(partition) has \(hashes) at \(revisions)")
            }
            if let row = try leftover(in: keyspace.rowTable) {
                return Violation(
                    .durableCleanup,
                    "group \(partition.group) still has the row \(row.key[0..<1].text) \(row.key.array)"
                )
            }
        }
        return nil
    }

    func checkResults() throws(Violation) { try clients.check() }

    /// Creates the partitions and then the rule, and starts the clients.
    private func createPrefix() {
        guard !hasRule else {
            host.monitors.catalog.featureGroups = placements.keys.sorted()
            clients.start()
            watcher.proceed()
            observe()
            if let splits {
                splits.change(prefix.bytes.text, from: prefix.partitionCount)
            } else {
                race()
            }
            return disturb()
        }
        schedule(after: Self.pollNanoseconds) { self.createPrefix() }
        guard let leader = cluster.leader(of: .control), leader.isAwake(at: now),
            let process = leader.process, let image = leader.metadata, image.haveAllStarted,
            image.isPlacementEnabled
        else { return }
        let missing = prefix.partitions.map(\.keyspaceName).filter {
            image.keyspace(named: $0) == nil
        }
        for name in missing {
            cluster.propose(.placedKeyspaceCreated(name, PlacementPolicy(replicas: 3)))
        }
        guard missing.isEmpty else { return }
        for partition in partitions { placements[partition.group] = partition.replicas.sorted() }
        let rule = """
            {"prefix":"\(prefix.bytes.text)","mode":"durable","keyspace":"",\
            "partitions":\(prefix.partitionCount),"id":"\(String(prefix.id, radix: 16))"}
            """
        let request = PutRequest(
            key: ByteSlice("prefixes/" + prefix.bytes.text),
            value: ByteSlice(rule)
        )
        let rules = SystemKeyspace(.cache, on: process.localNode)
        process.tasks.spawn { [self] in
            let response = try? await rules.write(as: .maintenance(in: .default), from: "") {
                try await $0.call(request)
            }
            if response != nil { hasRule = true }
        }
    }

    /// Marks finished moves, and the transactions that their coordinators have left open.
    private func observe() {
        guard clientsAreActive else { return }
        schedule(after: Self.pollNanoseconds) { self.observe() }
        for partition in partitions {
            let (group, replicas) = (partition.group, partition.replicas.sorted())
            if !partition.moves.areUnderWay,
                placements.updateValue(replicas, forKey: group) != replicas
            {
                hasMoved = true
                mark(.durablePartitionMoved)
            }
            guard let keyspace = cluster.leader(of: group)?.keyspace(group) else { continue }
            for row in keyspace.rowTable.transactions {
                let since = records[row.key] ?? now
                records[row.key] = since
                if now >= since + Self.staleNanoseconds { mark(.durableTransactionStale) }
            }
        }
    }

    /// Strikes during a burst of the clients; after the faults, it only sees to it that a partition moves.
    private func disturb() {
        guard isFaulty || clientsAreActive && !hasMoved else { return }
        let pause = min(random.heavyTailed(400_000_000), 2_000_000_000)
        schedule(after: clients.timeToBurst(after: pause)) { self.disturb() }
        guard let partition = partitions.randomElement(using: &random),
            let leader = cluster.leader(of: partition.group), leader.isAwake(at: now)
        else { return }
        let group = partition.group
        defer { disturbanceCount += 1 }
        switch isFaulty ? Self.disturbances[disturbanceCount % Self.disturbances.count] : .move {
        case .move:
            guard !partition.moves.areUnderWay else { return }
            let targets = cluster.nodes.shuffled(using: &random).prefix(3).map(\.id)
            let move = ReplicaMove(
                group: group,
                changes: partition.moves.changes,
                from: partition.replicas,
                to: targets
            )
            cluster.propose(.movesStarted([move]))
        case .transfer: transfer(partition, from: leader)
        case .kill:
            // The node returns soon, so it need not leave a majority.
            let node = random.pick(cluster.awakeNodes)
            mark(.killed)
            host.crash(node, losesPower: random.happens(permille: 500))
            host.start(node, after: random.between(UInt64(1_000_000)...500_000_000))
        case .pause:
            // Its round times out, and may be committed by the next leader.
            log("node \(leader.id), which leads group \(group), is paused")
            leader.pausedUntil =
                now + random.between(options.electionTime...options.requestTimeout * 3 / 2)
        }
    }

    /// Begins a race just before a burst, when the replicas have caught up and no round is under way.
    private func race() {
        guard isFaulty else { return }
        let period = options.clientPause
        schedule(after: 10 * period - (now + period / 4) % period) { self.race() }
        let (kind, partitions) = (random.below(8), partitions)
        let index = kind < 2 ? 1 : random.below(prefix.partitionCount)
        guard partitions.count == prefix.partitionCount, case let group = partitions[index].group,
            let leader = cluster.leader(of: group), leader.isAwake(at: now)
        else { return }
        let races = DurableRaces(host: host, clients: clients)
        switch kind {
        case 0..<2: races.listBeforeCommitArrives(at: leader, of: group)
        case 2..<4:
            transfer(partitions[index], from: leader)
            races.useFormerLeader(leader, of: group, partition: index, writes: kind == 2)
        case 4 where random.happens(permille: 500):
            races.delayAcknowledgements(to: leader, partition: index)
        default: races.readAroundExpiry(at: leader, partition: index)
        }
    }

    private func transfer(_ partition: ReplicatedGroup, from leader: SimulatedNode) {
        let group = partition.group
        let successor = random.pick(partition.replicas.filter { $0 != leader.id })
        log("node \(leader.id) is to transfer group \(group) to node \(successor)")
        leader.process?.owner(of: group).call {
            $0.transferLeadership(of: group, to: successor, for: DirectCaller.anonymous.waiter())
        }
    }

    private func collectionID(in metadata: [UInt8]) throws(Violation) -> [UInt8] {
        guard metadata[8] != 0 else { return [] }
        var reader = ByteReader(ByteSlice(Array(metadata.dropFirst(9))))
        do throws(DecodeError) {
            for _ in 0..<(metadata[8] < 0x80 ? 1 : 3) { _ = try reader.varint() }
            if metadata[8] >= 0x80 { _ = try reader.lengthPrefixed() }
            return try reader.slice(reader.remaining).array
        } catch {
            throw Violation(.valueDurability, "the metadata \(metadata) is invalid")
        }
    }

    /// A row of a transaction or move, of a deleted collection, or of a key that has yet to expire.
    ///
    /// It reads the rows as docs/design/durable.md describes them.
    private func leftover(in table: RowTable) throws(Violation) -> Row? {
        let rows = table.rows(at: 0..<Int.max)
        var owners: [[UInt8]] = []
        for row in rows where row.key.hasPrefix("m") {
            guard let metadata = try? table.value(of: row).array else {
                throw Violation(.valueDurability, "the row \(row.key.array) is not in memory")
            }
            let key = ByteSlice([UInt8(ascii: "k")] + row.key.array.dropFirst())
            guard metadata.prefix(8).allSatisfy({ $0 == 0 }), table.row(key) != nil else {
                return row
            }
            let id = try collectionID(in: metadata)
            if !id.isEmpty { owners.append([UInt8(ascii: "e")] + id) }
        }
        return rows.first { row in
            !"hkmqrvx".utf8.contains(row.key[0])
                && !owners.contains { row.key.array.starts(with: $0) }
        }
    }
}

extension SimulationOptions {
    /// More nodes than a partition has replicas; its safety assumes nothing of their clocks.
    init(durableSeed seed: UInt64) {
        self.init(shortCoreSeed: seed, nodes: [4, 4, 5], seconds: 8...11)
        features = [DurableWorkload.self]
        (clientPause, faultPause, shardsMax) = (50_000_000, 1_500_000_000, 3)
        // Two nodes that stay broken could be a partition's majority.
        (sparesMajority, leavesSomeBroken) = (true, false)
        // The general transfers must succeed, which those of a moving group need not.
        faults.removeAll { $0 == .transfers }
        shard.raft.electionTicks = min(shard.raft.electionTicks, 10)
        shard.requestTimeoutTicks = seed.isMultiple(of: 3) ? 60 : 20
        // With so many syncs, this fault keeps a node down most of the time.
        if !seed.isMultiple(of: 4) { faults.removeAll { $0 == .powerLossBeforeSync } }
        if !seed.isMultiple(of: 5) { network = .calm }
        // Other faults interrupt most of the staged races, so these runs have only the workload's own.
        if seed % 4 == 2 { (faults, network) = ([], .calm) }
    }

    /// Keeps a partition's `m` rows in memory, as production does, and evicts the clients' values.
    mutating func fitValueFilesToRows() {
        shard.values.inlineBytesMax = 80
        shard.values.filesFromBytes = min(shard.values.filesFromBytes, 500)
        // A partition multiplies this delay.
        shard.values.cleaningDelayTicks = 1
    }
}
