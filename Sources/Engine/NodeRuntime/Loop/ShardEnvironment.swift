public import MartletEnvironment
public import MartletGroups
public import MartletPeerWire

/// The outside world of one shard.
///
/// The runtime calls all of these on the shard's thread, and none of them may call back into it before
/// returning. They may retain the shard's mailbox, but not its runtime.
public struct ShardEnvironment {
    public var scheduler: any ShardScheduler
    public var storage: any ShardStorage

    /// Nil for a node without peers.
    public var network: (any Network)?
    public var clock: any Clock
    public var wallClock: any WallClock
    public var random: any RandomSource
    public var workers: any Workers
    public var codecWorkers: any Workers

    /// Without it, keyspaces keep all values in memory and apply every command on the shard.
    public var values: ValueEnvironment?
    public var observer: (any ShardObserver)?

    public init(
        scheduler: any ShardScheduler,
        storage: any ShardStorage,
        network: (any Network)?,
        clock: any Clock,
        wallClock: any WallClock,
        random: any RandomSource,
        workers: any Workers,
        codecWorkers: (any Workers)? = nil,
        values: ValueEnvironment? = nil,
        observer: (any ShardObserver)? = nil
    ) {
        self.scheduler = scheduler
        self.storage = storage
        self.network = network
        self.clock = clock
        self.wallClock = wallClock
        self.random = random
        self.workers = workers
        self.codecWorkers = codecWorkers ?? workers
        self.values = values
        self.observer = observer
    }
}

/// Runs a shard's turns.
public protocol ShardScheduler: AnyObject {
    /// Arranges one later call of ``ShardRuntime/runTurn()``; at most one is outstanding.
    ///
    /// If `afterIO` is true the shard has been busy for a while, and sockets must be polled first.
    func scheduleTurn(afterIO: Bool)

    /// Arranges one call of ``ShardRuntime/timerFired()`` after the delay; several may be outstanding.
    func startTimer(nanoseconds: UInt64)
}

/// Executes a shard's storage jobs, and posts their results to the shard's mailbox.
public protocol ShardStorage: AnyObject {
    /// Runs the jobs in order, after those submitted earlier; results are ``ShardInput/storage(_:)``.
    func submit(_ jobs: [JournalJob])

    /// Runs the jobs in order without delaying the journal; results are ``ShardInput/storage(_:)``.
    func submit(_ jobs: [SnapshotJob])

    /// Runs the read and posts ``ShardInput/records(_:)``; returns false if too many reads are queued.
    func submit(_ read: RecordRead) -> Bool

    /// Records on disk that the whole journal is durable, after the journal jobs submitted so far.
    func sealJournal()

    /// Posts ``ShardInput/diskSpace(availableBytes:)``, after the journal jobs submitted so far.
    func measureDiskSpace()
}

/// Watches a shard: the server logs and exports metrics, and the simulator checks invariants.
public protocol ShardObserver: AnyObject {
    /// Shows the effects of a turn before any of them is executed.
    func willExecute(_ effects: ShardEffects, of shard: Shard)

    /// Shows the same effects after the network, the storage and the fronts have received them.
    func didExecute(_ effects: ShardEffects, of shard: Shard)

    /// Is called on every tick, after the shard's and the fronts' timers and before the turn.
    func didTick(_ shard: Shard)

    func report(_ event: RuntimeEvent)

    /// Adds the driver's own metrics for this shard; equal samples are summed over the shards.
    func writeMetrics(of shard: Shard, into page: inout Exposition)
}

extension ShardObserver {
    public func willExecute(_ effects: ShardEffects, of shard: Shard) {}
    public func didExecute(_ effects: ShardEffects, of shard: Shard) {}
    public func didTick(_ shard: Shard) {}
    public func report(_ event: RuntimeEvent) {}
    public func writeMetrics(of shard: Shard, into page: inout Exposition) {}
}

/// Something that an operator should know, or that must stop the node.
public enum RuntimeEvent: Sendable, Equatable {
    case shard(ShardEvent)
    case peer(PeerEvent)
    case diskPressureChanged(DiskPressure, availableBytes: UInt64)

    /// The cluster no longer accepts nodes of this version, so the node must stop; reported once.
    case outdated

    /// This node has joined a cluster below the previous release's level, and is removing itself; reported once.
    case clusterTooOld

    /// The cluster has topics, but this node has no Kafka listener; reported once.
    case kafkaListenerMissing

    /// On the control leader: the named node has been down for the dead node timeout.
    case nodeDead(String)

    /// On the control leader: the reconciler has proposed moves, of which the most urgent has this reason.
    case movesStarted(count: Int, reason: String)

    /// This node has purged an item from the trash before its deadline.
    case purgedEarly(String, reason: String)
}
