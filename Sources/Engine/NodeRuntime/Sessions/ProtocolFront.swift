public import MartletGroups
public import MartletModel

/// One client protocol on one shard: its sessions, and the requests that it runs on the shard's groups.
///
/// A node has one instance of each front type per shard, and the instances talk to each other through a
/// ``Router``. All methods are called on the shard's thread.
public protocol ProtocolFront: AnyObject, SendableMetatype {
    /// The number of sessions that a graceful shutdown waits for.
    var connectionCount: Int { get }

    /// Runs timers; it is called once per tick, after the shard's own tick.
    func advance(to now: Instant)

    /// Takes the front's part of a turn: completions, watches, advanced and dropped groups.
    ///
    /// It is called after every turn, even an empty one, and must ignore what belongs to other fronts.
    func deliver(_ effects: ShardEffects)

    /// Sends buffered responses; it is called after each batch of routed messages, peer notes or worker results.
    func flush()

    /// Stops accepting requests, and closes each session once its pending requests are answered.
    func beginShutdown()

    /// Fails the requests that are still pending, shortly before the node closes their connections.
    func finishShutdown()

    /// Releases the callbacks that still wait on a shard that has stopped, since they retain the front.
    func close()

    /// Writes this shard's metrics.
    ///
    /// Samples with the same name and labels are summed over the shards, so a node-wide value must be
    /// written on the home shard only.
    func writeMetrics(into page: inout Exposition)

    /// This shard's counters per partition or keyspace, which are summed over the shards.
    var traffic: TrafficTable { get }
}

extension ProtocolFront {
    public func finishShutdown() {}

    public func close() {}

    public func writeMetrics(into page: inout Exposition) {}

    public var traffic: TrafficTable { TrafficTable() }
}

/// Creates a front; it is called once on each shard's thread.
///
/// State that the instances share, such as a ``SharedBudget``, is captured by the closure.
public typealias FrontFactory = @Sendable (FrontContext) -> any ProtocolFront
