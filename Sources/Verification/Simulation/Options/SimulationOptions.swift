internal import MartletController
public import MartletGroups
internal import MartletKeyspace
internal import MartletRaftCore
internal import MartletStorage

/// Everything that a run varies, drawn from its seed, extremes included.
public struct SimulationOptions: Sendable {
    public var seed: UInt64
    public var nodes: Int

    /// How many of them begin as the cluster; the others are spares until they are added.
    public internal(set) var founders: Int

    /// Keyspaces besides the control group.
    public var keyspaces: Int
    public var clients: Int
    public var watchers: Int
    public var keys: Int
    public var faults: [FaultClass]
    public var faultSeconds: UInt64

    /// How long a client rests between calls, in nanoseconds.
    public var clientPause: UInt64

    /// After how long clients typically give a call up, in nanoseconds; nil if they wait for the
    /// server to give up first.
    var clientTimeout: UInt64?

    /// How often a client turns to another node though the last one answered.
    var clientMovesPermille: Int

    /// The longest rest of a watcher between two of its moves, in nanoseconds.
    var watcherPauseMax: UInt64

    /// How long between two records written without a client, in nanoseconds; zero: there are none.
    var recordPause: UInt64 = 0

    /// How long between two changes of the members, in nanoseconds; zero: there are none.
    var memberPause: UInt64 = 0

    /// Whether the limit of control voters is raised and lowered between membership changes.
    var variesVoterLimit = false

    /// Whether those changes are replacements, after which the old node never runs again.
    var replacesNodes = false
    /// Whether half of those changes bypass the etcd front and its health checks.
    var proposesMemberChanges = true
    /// The time between two operations of `PlacementWorkload`, in nanoseconds; zero: there are none.
    var placementPause: UInt64 = 0
    /// The same for `TenancyWorkload`.
    var tenancyPause: UInt64 = 0
    /// The number of clients of `LockServiceWorkload`.
    var lockClients = 0
    /// Whether `TenantsWorkload` runs.
    var hasTenants = false
    /// The features whose async code runs on the nodes.
    var features: [any SimulatedFeature.Type] = []
    /// Whether `NodeStart` injects faults, and nodes keep a marker file and journal watermarks.
    var disruptsStarts = false
    /// Whether `ForcedRecoveryPhase` replaces `RecoveryPhase`.
    var endsInForcedRecovery = false
    /// Set if `ScaleWorkload` replaces it.
    public internal(set) var scale: ScaleOptions?
    /// Whether the nodes encrypt their disks.
    var encrypts = false

    /// Whether the nodes trace their requests.
    var tracesRequests = false

    /// Each node's budget for keys; nil if their memory is not counted.
    var keyMemoryBytes: Int?
    /// The number of racks that the nodes are spread over; zero: they name none.
    var racks = 0
    /// The largest number of shards on a node.
    public var shardsMax = 4

    /// How long between two things that are done with keyspaces that come and go, in nanoseconds;
    /// zero: there are none.
    var keyspacePause: UInt64 = 0

    /// How long a lease may outlive its TTL, in nanoseconds; nil if faults may delay expiry.
    var leaseLatenessMax: UInt64?

    /// Kafka's side of the run, if it has one.
    var streams = StreamsOptions.none
    public var shard: ShardSettings
    public var journalFileBytes: Int
    public var snapshotChunkBytes: Int
    var snapshotSlotBytesMax = JournalSettings().slotBytesMax
    var journalSparesMax = JournalSettings().sparesMax
    var watchPace = WatchPace()
    /// Whether even small keyspaces use value files.
    var usesValueFiles = false
    var revertsKeys = false
    /// For how long all of a node's value reads fail, once, in nanoseconds.
    var valueOutage: UInt64?
    var valueFiles = ValueFileSettings()
    var network: SimulatedNetwork.Conditions
    var diskLatency: UInt64

    /// How much faster or slower than a true clock a node's may run, in parts per million.
    var clockDrift: UInt64

    /// What becomes of unsynced sectors when the power fails.
    var powerLoss = PowerLoss()

    /// Whether only a majority is healed in the end.
    var leavesSomeBroken = false

    /// Whether faults mostly leave a majority alive, so that much happens between them.
    var sparesMajority: Bool

    /// Whether some sieges let everything through, but late.
    var muffles = false

    /// Of the version that the founders begin with.
    var level = FeatureLevel.newest

    /// How long between faults, in nanoseconds.
    var faultPause: UInt64

    /// Whether `DamageSweep` runs.
    var damagesAllNodes = false

    public init(seed: UInt64) {
        self.init(seed: seed, exchangesDisks: Self.exchangesDisks(in: seed))
    }

    /// A run in which disks are exchanged, as they are in one seed of ten.
    init(exchangeSeed seed: UInt64) { self.init(seed: seed, exchangesDisks: true) }

    /// A run with users of a keyspace, whose clients must log in.
    public init(accessSeed seed: UInt64) {
        self.init(seed: seed, exchangesDisks: false)
        if !has(.access) { faults.append(.access) }
    }

    /// A run with topics, coordinators and Kafka's clients.
    public init(streamsSeed seed: UInt64) {
        self.init(seed: seed, exchangesDisks: false)
        addStreams()
    }

    private init(seed: UInt64, exchangesDisks: Bool) {
        var random = SeededGenerator(seed: seed, subsystem: "options")
        self.seed = seed
        nodes = random.pick([1, 3, 3, 3, 3, 3, 5, 5, 5])
        founders = nodes
        keyspaces = random.pick([1, 1, 2])
        clients = random.between(2...8)
        watchers = random.between(1...4)
        keys = random.between(2...12)
        faults = Self.faults(of: seed, exchangesDisks: exchangesDisks && nodes > 1)
        // The second keyspace keeps a journal other than the home shard's busy.
        if faults.contains(.journalRolledBack) { keyspaces = 2 }
        faultSeconds = random.between(UInt64(4)...30)
        clientPause = random.pick([1_000_000, 10_000_000, 50_000_000])
        journalFileBytes = random.pick([4_096, 16_384, 65_536, 1 << 20])
        snapshotChunkBytes = random.pick([1_000, 10_000, 256 * 1024])
        diskLatency = random.pick([50_000, 500_000, 3_000_000])
        faultPause = random.pick([50_000_000, 200_000_000, 600_000_000])
        clockDrift = faults.contains(.clockDrift) ? random.pick([100_000, 100_000, 500_000]) : 0
        shard = Self.shard(&random)
        // The fastest clock counts three ticks before the slowest leader's next: whoever then waits for three
        // loses his leader again and again.
        if clockDrift == 500_000 { shard.raft.electionTicks = max(5, shard.raft.electionTicks) }
        var scrubs = SeededGenerator(seed: seed, subsystem: "scrubs")
        shard.scrubBytesPerSecond = scrubs.pick([0, 100_000, 1 << 20, 10 << 20])
        shard.scrubPauseTicks = scrubs.pick([20, 60, 200])
        network = Self.network(faults, &random)
        if faults.contains(.bitRot), random.happens(permille: 500) {
            // Files that stay, for the bits in them to rot.
            journalFileBytes = 4_096
            shard.snapshotEntries = 200_000
            shard.snapshotBytes = 256 << 20
        }
        sparesMajority = random.happens(permille: 750)
        let electionTime = shard.tickNanoseconds * UInt64(shard.raft.electionTicks)
        clientTimeout = random.pick([nil, electionTime / 4, electionTime, electionTime * 2])
        clientMovesPermille = random.pick([1_000, 1_000, 200, 20])
        watcherPauseMax = random.pick([800_000_000, 800_000_000, 100_000_000])
        powerLoss = PowerLoss(
            tearsParts: faults.contains(.tornParts),
            leavesGarbage: faults.contains(.garbageSectors)
        )
        if faults.contains(.keyspaces) {
            var random = SeededGenerator(seed: seed, subsystem: "passing keyspaces")
            keyspacePause = random.pick([0, 0, 20_000_000, 100_000_000, 400_000_000])
        }
        var sieges = SeededGenerator(seed: seed, subsystem: "sieges")
        muffles = sieges.happens(permille: 300)
        leavesSomeBroken = random.happens(permille: 400)
        shard.appendStallTicks = random.pick([2, 10, 40, 400])
        if faults.contains(.quota), random.happens(permille: 400) {
            shard.quotaBytes = random.pick([2_000, 10_000, 60_000])
        }
        if random.happens(permille: 30) { stretch(&random) }
        if faults.contains(.compaction) { shard.historyRetention = historyRetention() }
        if faults.contains(.versions) {
            var random = SeededGenerator(seed: seed, subsystem: "versions")
            level = random.pick([.previousRelease, .previousRelease, .previousRelease, .newest])
        }
        drawTunables()
    }

    /// Who goes by a clock that leaps cannot tell how old a revision is.
    private func historyRetention() -> HistoryRetention? {
        var random = SeededGenerator(seed: seed, subsystem: "history")
        let period = random.between(UInt64(200_000_000)...5_000_000_000)
        return random.pick([
            nil, nil, nil, .revisions(random.between(1...100)),
            faults.contains(.clockLeaps) ? nil : .period(nanoseconds: period),
        ])
    }

    static func exchangesDisks(in seed: UInt64) -> Bool {
        var random = SeededGenerator(seed: seed, subsystem: "exchanges")
        return random.happens(permille: 100)
    }

    /// Each by a generator of its own: a new class leaves the others as they were.
    private static func faults(of seed: UInt64, exchangesDisks: Bool) -> [FaultClass] {
        FaultClass.allCases.filter { fault in
            guard exchangesDisks || !FaultClass.exchanges.contains(fault) else { return false }
            var random = SeededGenerator(seed: seed, subsystem: "class \(fault.rawValue)")
            return !random.happens(permille: fault.absencePermille)
        }
    }

    /// Minutes instead of seconds, so that what is minutes late still finds somebody.
    private mutating func stretch(_ random: inout SeededGenerator) {
        faultSeconds = random.between(UInt64(120)...300)
        clientPause = 100_000_000
        faultPause = 600_000_000
        shard.tickNanoseconds = 100_000_000
        if network.replayPermille > 0 { network.replayDelayMax = 240_000_000_000 }
    }

    /// The core alone: Raft, journals and disks of up to nine nodes, for minutes, with records instead
    /// of clients.
    public init(coreSeed seed: UInt64) {
        self.init(coreSeed: seed, exchangesDisks: Self.exchangesDisks(in: seed))
    }

    init(coreSeed seed: UInt64, exchangesDisks: Bool) {
        self.init(seed: seed, exchangesDisks: exchangesDisks)
        var random = SeededGenerator(seed: seed, subsystem: "core")
        nodes = random.pick([3, 5, 5, 7, 9])
        founders = nodes
        keyspaces = 0
        keyspacePause = 0
        streams = .none
        clients = 0
        watchers = 0
        faultSeconds = random.between(UInt64(60)...600)
        recordPause = random.pick([100_000_000, 300_000_000, 2_000_000_000])
        faultPause = random.pick([200_000_000, 1_000_000_000, 5_000_000_000])
        journalFileBytes = random.pick([4_096, 16_384, 65_536])
        // An hour has fewer events then; etcd's heartbeats come as seldom.
        shard.tickNanoseconds = 100_000_000
    }

    /// The longest that a disk takes for one write, in nanoseconds.
    static let diskLatencyMax: UInt64 = 30_000_000_000

    /// The shortest time in which a follower that hears nothing stands for election.
    var electionTime: UInt64 { shard.tickNanoseconds * UInt64(shard.raft.electionTicks) }

    private static func shard(_ random: inout SeededGenerator) -> ShardSettings {
        var shard = ShardSettings()
        shard.tickNanoseconds = random.pick([10_000_000, 50_000_000, 50_000_000, 100_000_000])
        shard.requestTimeoutTicks = random.pick([20, 60, 140])
        shard.readRetryTicks = random.between(1...12)
        shard.snapshotStallTicks = random.pick([5, 20, 100])
        shard.snapshotEntries = random.pick([3, 10, 40, 200, 200_000])
        shard.snapshotBytes = random.pick([500, 20_000, 256 << 20])
        shard.advanceTimeTicks = random.pick([1, 10, 100])
        shard.storageRetryTicks = random.between(1...20)
        shard.batchDelayNanoseconds = random.pick([0, 2_000_000, 2_000_000, 8_000_000])
        shard.raft.electionTicks = random.pick([3, 5, 10, 10, 20])
        shard.raft.inflightAppendsMax = random.pick([1, 2, 16, 256])
        shard.raft.inflightBytesMax = random.pick([1, 4_096, 16 << 20])
        shard.raft.appendBytesMax = random.pick([1, 300, 4_096, 1 << 20])
        shard.raft.uncommittedBytesMax = random.pick([1_000, 100_000, 64 << 20])
        shard.raft.applyBytesMax = random.pick([1, 500, 4 << 20])
        shard.raft.catchUpEntries = random.pick([0, 1, 10, 5_000])
        shard.raft.quiesceTicks = random.pick([0, 1, 5, 20])
        if random.happens(permille: 300) {
            // Whoever is away for a moment needs a snapshot.
            shard.snapshotEntries = 3
            shard.raft.catchUpEntries = 0
        }
        return shard
    }

    private static func network(
        _ faults: [FaultClass],
        _ random: inout SeededGenerator
    ) -> SimulatedNetwork.Conditions {
        var network = SimulatedNetwork.Conditions.calm
        network.delayMax = .max
        network.typicalDelay = random.pick([100_000, 500_000, 2_000_000])
        if faults.contains(.slowNetwork) {
            network.typicalDelay = random.pick([10_000_000, 50_000_000])
        }
        if faults.contains(.loss) { network.lossPermille = random.between(1...300) }
        if faults.contains(.duplicates) { network.duplicatePermille = random.between(1...500) }
        if faults.contains(.replays) {
            network.replayPermille = random.between(1...100)
            network.replayDelayMax = random.pick([100_000_000, 2_000_000_000, 60_000_000_000])
        }
        network.isOrdered = !faults.contains(.disorder)
        if faults.contains(.heavyTails) {
            network.tailPermille = random.between(1...10)
            network.tailDelayMax = random.pick([1_000_000_000, 10_000_000_000, 60_000_000_000])
        }
        if faults.contains(.narrowLinks), random.happens(permille: 400) {
            network.bytesPerSecond = random.pick([1_000, 20_000, 200_000, 2_000_000])
        }
        if faults.contains(.garbledFrames) { network.garbledPermille = random.between(1...50) }
        return network
    }

    var clockRates: ClosedRange<UInt64> { 1_000_000 - clockDrift...1_000_000 + clockDrift }

    var changesMembers: Bool { memberPause > 0 || placementPause > 0 }

    /// The number of shards on a node, which differs between nodes.
    func shardCount(ofNode index: Int) -> Int {
        var random = SeededGenerator(seed: seed, subsystem: "shards", number: index)
        return min(shardsMax, random.pick([1, 1, 2, 2, 3, 4]))
    }

    /// The time after which a node fails a request, in nanoseconds.
    var requestTimeout: UInt64 { shard.tickNanoseconds * UInt64(shard.requestTimeoutTicks) }

    /// The shard settings of a binary of the given level.
    func shard(at level: FeatureLevel) -> ShardSettings {
        var settings = shard
        settings.level = level
        if !usesValueFiles { settings.values.filesFromBytes = .max }
        return settings
    }

    func has(_ fault: FaultClass) -> Bool { faults.contains(fault) }
}

extension SimulationOptions: CustomStringConvertible {
    public var description: String {
        let raft = shard.raft
        return """
            seed \(seed): \(nodes) nodes with \((0..<nodes).map(shardCount)) shards, \(keyspaces) keyspaces, \(clients) clients, \
            \(watchers) watchers, \(keys) keys, \(faultSeconds) s of \
            \(faults.map(\.rawValue).joined(separator: " "))
              clients: rest \(clientPause / 1_000_000) ms, patience \
            \(clientTimeout.map { "\($0 / 1_000_000) ms" } ?? "the server's"), \
            \(clientMovesPermille) ‰ move; watchers rest up to \(watcherPauseMax / 1_000_000) ms; \
            majority spared \(sparesMajority)
              network: delay \(network.typicalDelay / 1_000) µs, loss \(network.lossPermille) ‰, \
            duplicates \(network.duplicatePermille) ‰, replays \(network.replayPermille) ‰ up to \
            \(network.replayDelayMax / 1_000_000) ms, ordered \(network.isOrdered)
              disk: latency \(diskLatency / 1_000) µs, journal files \(journalFileBytes) bytes, \
            snapshot chunks \(snapshotChunkBytes) bytes; clock drift \(clockDrift / 1_000) ‰
              shard: tick \(shard.tickNanoseconds / 1_000_000) ms, timeout \
            \(shard.requestTimeoutTicks), read retry \(shard.readRetryTicks), snapshot stall \
            \(shard.snapshotStallTicks), snapshots every \(shard.snapshotEntries) entries or \
            \(shard.snapshotBytes) bytes, time every \(shard.advanceTimeTicks)
              power loss tears parts \(powerLoss.tearsParts), leaves garbage \(powerLoss.leavesGarbage); \
            tail \(network.tailPermille) ‰ up to \(network.tailDelayMax / 1_000_000) ms, \
            \(network.bytesPerSecond.map { "\($0)" } ?? "any number of") bytes/s, garbled \
            \(network.garbledPermille) ‰; stall \(shard.appendStallTicks), quota \
            \(shard.quotaBytes.map { "\($0)" } ?? "none"), some stay broken \(leavesSomeBroken)
              raft: election \(raft.electionTicks), inflight \(raft.inflightAppendsMax) appends or \
            \(raft.inflightBytesMax) bytes, append \(raft.appendBytesMax), uncommitted \
            \(raft.uncommittedBytesMax), apply \(raft.applyBytesMax), catch-up \(raft.catchUpEntries), \
            quiesces after \(raft.quiesceTicks), heartbeats every \(raft.heartbeatTicks), \
            \(raft.readsWaitingMax) reads wait; disks lag by \(shard.appendLagTicks); \
            \(shard.snapshotBytesPerSecond) bytes/s of snapshots
              storage: \(storageDescription)
            """
    }
}
