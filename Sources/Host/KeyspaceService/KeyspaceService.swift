public import MartletKeyspace
public import MartletModel
public import MartletReplication

/// Collects the effects of a shard's keyspaces.
///
/// No method may call back into the shard.
public protocol KeyspaceOutput: AnyObject {
    var watchDeliveries: [WatchDelivery] { get set }

    func complete(_ waiter: Waiter, with result: Result<KeyspaceResponse, KeyspaceError>)
}

public struct KeyspaceSettings: Sendable {
    /// The size at which a keyspace raises the `NOSPACE` alarm; nil for no limit.
    public var quotaBytes: Int?

    /// The history that each keyspace keeps; nil for all of it, until a client compacts.
    public var historyRetention: HistoryRetention?

    /// The interval at which the leader of a keyspace with leases logs the time.
    public var advanceTimeTicks: Int

    public init(quotaBytes: Int?, historyRetention: HistoryRetention?, advanceTimeTicks: Int) {
        self.quotaBytes = quotaBytes
        self.historyRetention = historyRetention
        self.advanceTimeTicks = advanceTimeTicks
    }
}

/// Runs the keyspaces of one shard: commands, watches, lease expiry, quotas and automatic compaction.
public final class KeyspaceService {
    let engine: ReplicationEngine
    let settings: KeyspaceSettings
    let output: any KeyspaceOutput
    private var machines = ReplicaStates<KeyspaceMachine>()

    /// The progress of the round in which every keyspace's history is checked once.
    private var historyRound = (beganAt: Tick.zero, nextSlot: 0)

    public init(_ engine: ReplicationEngine, settings: KeyspaceSettings, output: any KeyspaceOutput)
    {
        self.engine = engine
        self.settings = settings
        self.output = output
    }

    public func makeMachine(_ keyspace: Keyspace) -> any ReplicatedStateMachine {
        KeyspaceMachine(keyspace, service: self)
    }

    /// Nil unless the group is a keyspace on this shard.
    public subscript(group: GroupID) -> KeyspaceMachine? {
        engine.replicas[group].flatMap { machines[$0] }
    }

    /// Checks the history of a few keyspaces, without waking those that are quiescent.
    ///
    /// Call it at each tick once the node knows that all nodes support `expireHistory`, or do not.
    public func tickHistory() {
        guard let retention = settings.historyRetention else { return }
        let (tick, count) = (engine.context.tick, engine.replicas.slotCount)
        let policy = HistoryPolicy(
            retention,
            tickNanoseconds: engine.context.settings.tickNanoseconds
        )
        let passed = Int(tick.number - historyRound.beganAt.number)
        while historyRound.nextSlot < min(count, count * passed / policy.roundTicks) {
            if let replica = engine.replicas[slot: historyRound.nextSlot] {
                machines[replica]?.expireHistory(policy, in: replica)
            }
            historyRound.nextSlot += 1
        }
        if passed >= policy.roundTicks { historyRound = (tick, 0) }
    }

    func register(_ machine: KeyspaceMachine?, for replica: Replica) { machines[replica] = machine }
}
