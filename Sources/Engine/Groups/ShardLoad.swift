/// What a shard's driver has measured of its thread during the last tick.
public struct ShardLoad: Sendable {
    /// The share of the time, from 0 to 1, for which the thread ran on a CPU.
    public var cpuShare = 0.0

    /// Whether late ticks are due to the shard's own work, which would follow its leaderships to any node.
    var isWorking: Bool { cpuShare >= 0.2 }
}
