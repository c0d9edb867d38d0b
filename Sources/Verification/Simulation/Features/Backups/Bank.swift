internal import MartletCacheFront
internal import MartletClientCore
internal import MartletController
internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletFormats
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// Transfers between accounts in several partitions of a durable prefix, whose balances add up to zero.
final class Bank: SimulationComponent {
    static let prefix = "bank:"
    static let accountPrefix = prefix + "account:"
    private static let accountCount = 9
    private static let partitions: [DurablePartition] = (0..<3).map {
        DurablePartition(prefixID: 1, index: $0)
    }

    let context: SimulationContext
    private let network: ClientNetwork
    private let ledger: WriteLedger
    private var random: SeededGenerator

    /// By node index, the cache of the latest process.
    private var caches: [Int: CacheNode] = [:]
    private var hasRule = false
    private var transferCount = 0

    init(_ network: ClientNetwork, ledger: WriteLedger) {
        context = network.context
        self.network = network
        self.ledger = ledger
        random = SeededGenerator(seed: context.options.seed, subsystem: "bank")
    }

    func front(of node: SimulatedNode) -> FrontFactory {
        let cache = CacheNode.simulated(on: node, in: context, seed: random.next())
        caches[node.index] = cache
        return cache.front
    }

    func started(_ node: SimulatedNode, _ process: NodeProcess) {
        guard let cache = caches[node.index] else { return }
        let keyspaces = SystemKeyspaces(on: process.localNode)
        cache.start(with: keyspaces)
        process.tasks.whenRunEnds {
            await cache.stop()
            await keyspaces.stop()
        }
    }

    /// Creates the partitions and then the rule.
    func open() async throws {
        while !hasRule {
            try await Runtime.sleep(for: .milliseconds(100))
            guard let leader = network.cluster.leader(of: .control), leader.isAwake(at: now),
                let process = leader.process, let image = leader.metadata, image.haveAllStarted,
                image.isPlacementEnabled
            else { continue }
            let missing = Self.partitions.map(\.keyspaceName).filter {
                image.keyspace(named: $0) == nil
            }
            for name in missing {
                process.home.call {
                    $0.propose(.placedKeyspaceCreated(name, PlacementPolicy(replicas: 3)))
                }
            }
            if missing.isEmpty { storeRule(on: process) }
        }
    }

    private func storeRule(on process: NodeProcess) {
        let rule = """
            {"prefix":"\(Self.prefix)","mode":"durable","keyspace":"",\
            "partitions":\(Self.partitions.count),"id":"1"}
            """
        let request = PutRequest(key: ByteSlice("prefixes/" + Self.prefix), value: ByteSlice(rule))
        let rules = SystemKeyspace(.cache, on: process.localNode)
        process.tasks.spawn { [self] in
            let response = try? await rules.write(as: .maintenance(in: .default), from: "") {
                try await $0.call(request)
            }
            if response != nil { hasRule = true }
        }
    }

    /// Each transfer also sets a key of its own, by which the ledger finds it in a backup.
    func transfer() async throws {
        let client = RESPClient(network)
        while true {
            try await Runtime.sleep(for: .milliseconds(random.between(1...40)))
            guard client.connect() else { continue }
            transferCount += 1
            let (receipt, amount) = ("\(Self.prefix)\(transferCount)", "\(random.between(1...999))")
            let accounts = (0..<2).map { _ in
                "\(Self.accountPrefix)\(random.below(Self.accountCount))"
            }
            let commands: [[String]] = [
                ["MULTI"], ["DECRBY", accounts[0], amount], ["INCRBY", accounts[1], amount],
                ["SET", receipt, amount], ["EXEC"],
            ]
            let began = now
            let replies: [Reply]? = try await reply {
                client.send(pipeline: commands, completion: $0)
            }
            guard let results = replies?.last?.elements, results.count == 3,
                !results.contains(where: \.isError)
            else { continue }
            ledger.writes.append(.init(item: .transfer(receipt), began: began, acknowledged: now))
            guard isFaulty else { return client.close() }
        }
    }
}
