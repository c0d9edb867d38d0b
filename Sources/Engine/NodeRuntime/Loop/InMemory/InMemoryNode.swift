internal import MartletController
public import MartletEnvironment
public import MartletGroups
public import MartletModel
internal import MartletRaftCore

/// A whole node on the calling thread, with a manual clock and no disk, for tests of fronts.
///
/// Nothing runs until the test calls ``settle()``, ``tick()`` or ``advance(milliseconds:)``.
public final class InMemoryNode {
    private final class Scheduler: ShardScheduler {
        var isTurnDue = false

        func scheduleTurn(afterIO: Bool) { isTurnDue = true }

        /// The manual clock moves only in ticks, and each of them runs a turn.
        func startTimer(nanoseconds: UInt64) {}
    }

    private final class Link: Network, ShardObserver {
        var send: (ByteSlices, NodeID) -> Void = { _, _ in }
        var events: [RuntimeEvent] = []

        func send(_ frame: ByteSlices, to node: NodeID) { send(frame, node) }
        func report(_ event: RuntimeEvent) { events.append(event) }
    }

    public let runtime: NodeRuntime

    /// The shard runtimes and their storage, indexed by shard.
    public let shards: [ShardRuntime]
    public let storage: [InMemoryStorage]
    public let clock = ManualClock()
    public let workers = ManualWorkers()
    private let schedulers: [Scheduler]
    private let link = Link()

    /// Creates a node of a new cluster whose voters are `settings.initialMembers`.
    ///
    /// With `openValues` its keyspaces use value files, and read them on ``workers``.
    public init(
        _ settings: RuntimeSettings,
        shardCount: Int = 1,
        shardSettings: ShardSettings = ShardSettings(),
        random: any RandomSource,
        openValues: ValueEnvironment.Opener? = nil,
        fronts: [FrontFactory]
    ) {
        let runtime = NodeRuntime(settings, shardCount: shardCount, fronts: fronts) { _ in }
        self.runtime = runtime
        schedulers = (0..<shardCount).map { _ in Scheduler() }
        storage = runtime.mailboxes.map { InMemoryStorage($0) }
        var shards: [ShardRuntime] = []
        for (number, shard) in Self.makeShards(runtime, shardSettings).enumerated() {
            let environment = ShardEnvironment(
                scheduler: schedulers[number],
                storage: storage[number],
                network: link,
                clock: clock,
                wallClock: clock,
                random: random,
                workers: workers,
                values: openValues.map { [workers] in
                    ValueEnvironment(readers: workers, appliers: workers, open: $0)
                },
                observer: link
            )
            shards.append(ShardRuntime(shard, of: runtime, environment: environment))
        }
        self.shards = shards
    }

    /// The home shard.
    public var home: Shard { shards[ShardID.home.number].shard }

    /// Everything that the shards have reported, oldest first.
    public var events: [RuntimeEvent] { link.events }

    /// Receives the frames for other nodes; pass them to their ``NodeRuntime/receive(_:from:isVerified:)``.
    public var send: (_ frame: ByteSlices, _ target: NodeID) -> Void {
        get { link.send }
        set { link.send = newValue }
    }

    /// Whether ``settle()`` would find something to do.
    public var hasWork: Bool { shards.indices.contains(where: hasWork(on:)) }

    public func front<Front: ProtocolFront>(_ type: Front.Type, on shard: ShardID = .home) -> Front
    {
        shards[shard.number].front(type)
    }

    /// Runs one turn on each shard that has work, and returns whether any had.
    @discardableResult
    public func step() -> Bool {
        var didWork = false
        for number in shards.indices where hasWork(on: number) {
            schedulers[number].isTurnDue = false
            shards[number].runTurn()
            didWork = true
        }
        return didWork
    }

    /// Runs turns until no shard has work; worker jobs wait for ``ManualWorkers/runAll()``.
    public func settle() {
        while step() {}
    }

    /// Advances the clock by one tick and ticks every shard, without settling.
    public func tick() {
        clock.now = clock.now + home.tickNanoseconds
        for shard in shards { shard.tick() }
    }

    /// Ticks and settles until the time has passed; at least one tick passes.
    public func advance(milliseconds: Int) {
        for _ in 0..<max(1, UInt64(milliseconds) * 1_000_000 / home.tickNanoseconds) {
            tick()
            settle()
        }
    }

    private func hasWork(on number: Int) -> Bool {
        schedulers[number].isTurnDue || shards[number].shard.hasWork
            || !runtime.mailboxes[number].isEmpty
    }

    private static func makeShards(_ runtime: NodeRuntime, _ settings: ShardSettings) -> [Shard] {
        let node = runtime.settings.record.id
        let voters = runtime.settings.initialMembers.map(\.id)
        let configuration = GroupConfiguration(voters: voters.map { ReplicaID($0.number) })
        let seeds = GroupSeed.ofNewCluster(configuration, machines: settings.machines)
        let map = ShardMap(count: runtime.shardCount)
        let resources = NodeResources(settings, shardCount: map.count)
        return map.shards.map { id in
            Shard(
                node: node,
                peers: voters,
                boots: 1,
                settings: settings,
                recovered: id == .home ? seeds.map { RecoveredReplica(new: $0) } : [],
                seed: node.number &+ UInt64(id.number) << 32,
                id: id,
                map: map,
                resources: resources
            )
        }
    }
}

extension RuntimeSettings {
    /// The settings of `node` in a new cluster of `members`, with made-up names and addresses.
    public static func inMemory(_ node: NodeID, of members: [NodeID]) -> RuntimeSettings {
        let listed = members.map {
            ClusterMember(
                id: $0,
                name: "node-\($0)",
                peerURLs: ["http://127.0.0.1:2380"],
                clientURLs: []
            )
        }
        let record = NodeRecord(
            id: node,
            name: "node-\(node)",
            peerAddress: "",
            clientURLs: ["http://127.0.0.1:2379"]
        )
        return RuntimeSettings(
            cluster: ClusterID(0xc1),
            record: record,
            initialMembers: listed,
            foundsCluster: true
        )
    }
}
