public import MartletModel

/// The state that all components of one shard's engine share: identity, time, replicas and output.
public final class ReplicationContext {
    public let node: NodeID

    /// The number of times that the node has started, which makes sequence numbers unique.
    public let boots: UInt64

    public let settings: ReplicationSettings
    public let replicas = ReplicaTable()

    /// The latest time that the driver has reported; it never decreases.
    public internal(set) var now = Instant.zero
    public internal(set) var tick = Tick.zero
    public var counters = ShardCounters()

    /// Whether the shard has stopped for good.
    ///
    /// It then writes nothing more to its journal.
    public private(set) var isStopped = false

    let output: any ReplicationOutput
    private let fixedCluster = FixedCluster()

    /// The owner of the engine sets this before it opens a replica, and keeps the object alive.
    public unowned var cluster: any ClusterPolicy

    init(node: NodeID, boots: UInt64, settings: ReplicationSettings, output: any ReplicationOutput)
    {
        precondition(settings.tickNanoseconds > 0, "the tick length must be positive")
        self.node = node
        self.boots = boots
        self.settings = settings
        self.output = output
        cluster = fixedCluster
    }

    public var replicaID: ReplicaID { ReplicaID(node.number) }

    /// Whether the shard has more groups than may elect at once.
    var isPaced: Bool { replicas.count > settings.electionsInFlightMax }

    /// The deadline of a request that starts now.
    public var requestDeadline: Tick { tick + settings.requestTimeoutTicks }

    /// The earliest time of a tick, or of the next one if it has passed; ticks can be late but never early.
    public func earliestTime(of target: Tick) -> Instant {
        // The current tick may be almost over.
        now + (max(target, tick.next).number - tick.next.number) * settings.tickNanoseconds
    }

    public func report(_ event: ShardEvent) { output.report(event) }

    public func refuse(_ waiter: Waiter, _ refusal: Refusal) { complete(waiter, .refused(refusal)) }

    public func complete(_ waiter: Waiter, _ outcome: ReplicationOutcome) {
        guard waiter.isInternal else { return output.complete(waiter, with: outcome) }
        if waiter != .none { cluster.internalRequestCompleted(waiter.request, outcome) }
    }

    /// Stops the shard and reports the reason, unless it has stopped already.
    public func stop(_ event: ShardEvent) {
        guard !isStopped else { return }
        isStopped = true
        report(event)
    }
}
