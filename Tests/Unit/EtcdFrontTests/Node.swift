import Glibc
import MartletController
import MartletEnvironment
import MartletEtcdWire
import MartletGroups
import MartletKeyspace
import MartletModel
import MartletNodeRuntime
import MartletPeerWire
import MartletRaftCore
import Synchronization

@testable import MartletEtcdFront
@testable import MartletStorage

/// A node with the etcd front on the real runtime, in memory and on a manual clock.
final class Node {
    /// `MARTLET_TEST_SHARDS=3` makes the clients of all tests reach their keyspaces through a hop.
    static let defaultShardCount =
        getenv("MARTLET_TEST_SHARDS").flatMap { Int(String(cString: $0)) } ?? 1

    let memory: InMemoryNode
    let overrides = HostOverrides()

    /// While true, `turn` leaves worker jobs waiting.
    var areWorkersPaused = false

    init(
        settings: EtcdFrontSettings = EtcdFrontSettings(),
        isAlone: Bool = true,
        isStarting: Bool = false,
        quotaBytes: Int? = nil,
        shardCount: Int = Node.defaultShardCount,
        tokens: (any TokenVerifier)? = nil,
        values: ValueSettings = ValueSettings(),
        openValues: ValueEnvironment.Opener? = nil
    ) {
        var shardSettings = ShardSettings()
        shardSettings.quotaBytes = quotaBytes
        shardSettings.values = values
        let id = NodeID(0x5eed)
        var runtime = RuntimeSettings.inMemory(
            id,
            of: isAlone ? [id] : [id, NodeID(0x5eee), NodeID(0x5eef)]
        )
        runtime.registersNode = false
        runtime.tokens = tokens
        let factory = EtcdFront.factory(settings)
        memory = InMemoryNode(
            runtime,
            shardCount: shardCount,
            shardSettings: shardSettings,
            random: FixedRandom(),
            openValues: openValues,
            fronts: [{ [overrides] in factory(overrides.applied(to: $0)) }]
        )
        guard isAlone else {
            // The node has lost its leader, unless it has just started and never had one.
            if !isStarting { assumeCaughtUp() }
            pass(milliseconds: 100)
            return
        }
        while shard.status(.defaultKeyspace)?.isLeader != true { pass(milliseconds: 50) }
        pass(milliseconds: 50)
    }

    /// A member of a `ForwardingCluster`, which carries its frames and advances its clock.
    init(_ id: NodeID, of members: [NodeID], shardCount: Int) {
        var settings = EtcdFrontSettings()
        settings.passwordIterations = 1
        let factory = EtcdFront.factory(settings)
        memory = InMemoryNode(
            .inMemory(id, of: members),
            shardCount: shardCount,
            random: FixedRandom(),
            fronts: [{ [overrides] in factory(overrides.applied(to: $0)) }]
        )
    }

    /// The home shard and its front.
    var shard: Shard { memory.home }
    var home: EtcdFront { memory.front(EtcdFront.self) }

    /// The fronts of all shards; clients connect to the last one unless they choose.
    var fronts: [EtcdFront] { memory.shards.map { $0.front(EtcdFront.self) } }
    var front: EtcdFront { fronts[fronts.count - 1] }

    var workers: ManualWorkers { memory.workers }

    /// How many appends the home shard's disk still completes; the rest wait.
    var appendsLeft: Int {
        get { memory.storage[0].appendsLeft }
        set { memory.storage[0].appendsLeft = newValue }
    }

    var watches: WatchHub? { shard.keyspace(.defaultKeyspace)?.watches }

    var keyspace: Keyspace? { shard.keyspace(.defaultKeyspace)?.keyspace }

    var lastIndex: LogIndex? { shard.status(.defaultKeyspace)?.lastIndex }

    /// Completes the append that the disk held back.
    func finishAppend() { memory.storage[0].completeHeldAppend() }

    func pass(milliseconds: Int) { memory.advance(milliseconds: milliseconds) }

    /// Runs turns and worker jobs until there is nothing left to do.
    func turn() {
        repeat { memory.settle() } while !areWorkersPaused && workers.runNext()
    }

    func beginShutdown() {
        for front in fronts { front.beginShutdown() }
        turn()
    }

    func finishShutdown() { for front in fronts { front.finishShutdown() } }

    /// Commands that no client waits for; applied by the next turn.
    func grant(_ request: LeaseGrantRequest) { propose(.leaseGrant, request.encoded) }

    func put(_ request: PutRequest) { propose(.put, request.encoded) }

    private func propose(_ kind: CommandKind, _ body: ByteSlice) {
        shard.propose(kind, body: body, to: .defaultKeyspace, for: Waiter(client: .max, request: 0))
    }

    /// Proposes the cluster's members, as a first leader does.
    func found() {
        shard.propose(
            .membersFounded([MemberRecord(id: shard.node, peerURLs: ["http://127.0.0.1:2380"])])
        )
        turn()
    }

    /// Proposes the node's record, without which a member of a founded cluster is not ready.
    func register() {
        shard.propose(
            .nodeRegistered(RuntimeSettings.inMemory(shard.node, of: [shard.node]).record)
        )
        turn()
        pass(milliseconds: 50)
    }

    /// Makes the fronts see this node as a learner.
    func becomeLearner() {
        overrides.isLearner.store(true, ordering: .relaxed)
        pass(milliseconds: 50)
    }

    /// As if a leader had confirmed the replicas, and had then been lost.
    func assumeCaughtUp() {
        for replica in shard.engine.replicas { shard.engine.readiness.didCatchUp(replica) }
    }

    /// As if the node had been complete before it started.
    func assumeComplete() {
        for replica in shard.engine.replicas { replica.catchUp.completeIndex = .zero }
    }

    func disconnectPeers() { overrides.arePeersConnected.store(false, ordering: .relaxed) }

    /// Another node says that it leads the group.
    func hear(leader: NodeID, of group: GroupID = .defaultKeyspace) {
        let heartbeat = Message(
            source: ReplicaID(leader.number),
            target: ReplicaID(shard.node.number),
            term: Term(100),
            body: .heartbeat(Heartbeat(commitIndex: .zero, round: nil))
        )
        var writer = PeerFrameWriter(source: leader)
        writer.append(.raft(group, heartbeat))
        shard.receive(writer.finish().joined, from: leader)
        turn()
    }
}

/// The facts about other nodes that a single node cannot produce by itself.
final class HostOverrides: Sendable {
    private final class Host: FrontHost {
        let base: any FrontHost
        let overrides: HostOverrides

        init(_ base: any FrontHost, _ overrides: HostOverrides) {
            self.base = base
            self.overrides = overrides
        }

        var members: [ClusterMember] {
            var members = base.members
            if overrides.isLearner.load(ordering: .relaxed) { members[0].isLearner = true }
            return members
        }

        func isConnected(to node: NodeID) -> Bool {
            overrides.arePeersConnected.load(ordering: .relaxed)
        }

        func requestTurn() { base.requestTurn() }

        func collectMetrics(for audience: MetricsAudience, _ completion: @escaping (String) -> Void)
        {
            base.collectMetrics(for: audience, completion)
        }

        func collectTraffic(_ completion: @escaping (TrafficReport) -> Void) {
            base.collectTraffic(completion)
        }
    }

    let isLearner = Atomic(false)
    let arePeersConnected = Atomic(true)

    func applied(to context: FrontContext) -> FrontContext {
        var context = context
        context.host = Host(context.host, self)
        return context
    }
}

/// Always returns the middle of the range.
final class FixedRandom: RandomSource {
    func next() -> UInt64 { 1 << 63 | 0x2a }
}
