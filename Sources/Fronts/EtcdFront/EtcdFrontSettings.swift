/// What an operator may tune.
public struct EtcdFrontSettings: Sendable {
    /// How long a watch with `progress_notify` stays without word; etcd's default.
    ///
    /// Up to a tenth is added by chance, so that a client's watches do not all report at once.
    public var progressNanoseconds: UInt64 = 600_000_000_000

    /// How long a stream that asked for a leader bears to be without: three election timeouts.
    public var leaderlessNanoseconds: UInt64 = 3_000_000_000

    /// The shortest lease TTL that this node grants; the keyspace itself grants at least 2 s.
    public var leaseSecondsMin: Int64 = 1

    public var limits = RequestLimits()

    public init() {}

    /// Lengthens the timeouts that must outlast an election, by etcd's rules.
    public mutating func allow(electionMilliseconds: Int) {
        leaderlessNanoseconds = max(
            leaderlessNanoseconds,
            3 * UInt64(electionMilliseconds) * 1_000_000
        )
        let seconds = (3 * electionMilliseconds / 2 + 999) / 1_000
        leaseSecondsMin = max(leaseSecondsMin, Int64(seconds))
    }
}
