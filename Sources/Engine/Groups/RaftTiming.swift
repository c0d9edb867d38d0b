internal import MartletRaftCore
internal import MartletStorage

/// `--heartbeat-interval` and `--election-timeout` in ticks.
///
/// The length of a tick does not depend on them, so every other interval that is counted in ticks
/// keeps its duration. Rounding makes heartbeats more frequent and elections later, except that a
/// heartbeat takes at least one tick.
public struct RaftTiming: Sendable, Equatable {
    let heartbeatTicks: Int
    let electionTicks: Int

    private static let tickMilliseconds = Int(ShardSettings().tickNanoseconds / 1_000_000)

    /// etcd requires the same ratio.
    private static let heartbeatsPerElectionMin = 5

    /// Without an election timeout, it is as many heartbeat intervals as by default.
    public init(heartbeatMilliseconds: Int?, electionMilliseconds: Int?) {
        let (defaults, tick) = (RaftSettings(), Self.tickMilliseconds)
        let heartbeat = heartbeatMilliseconds.map { max(1, $0 / tick) } ?? defaults.heartbeatTicks
        let election =
            electionMilliseconds.map { ($0 + tick - 1) / tick }
            ?? heartbeat * defaults.electionTicks / defaults.heartbeatTicks
        heartbeatTicks = heartbeat
        electionTicks = max(election, Self.heartbeatsPerElectionMin * heartbeat)
    }

    public var heartbeatMilliseconds: Int { heartbeatTicks * Self.tickMilliseconds }

    public var electionMilliseconds: Int { electionTicks * Self.tickMilliseconds }
}

extension ShardSettings {
    /// Sets Raft's timing, and lengthens the timeouts that assume a faster network or disk than it does.
    public mutating func apply(_ timing: RaftTiming) { replication.apply(timing) }
}

extension ReplicationSettings {
    /// What a request may take besides two election timeouts: 5 seconds, as in etcd.
    private static let requestWorkTicks = 100

    fileprivate mutating func apply(_ timing: RaftTiming) {
        let election = timing.electionTicks
        raft.heartbeatTicks = timing.heartbeatTicks
        raft.electionTicks = election
        requestTimeoutTicks = max(requestTimeoutTicks, Self.requestWorkTicks + 2 * election)
        readRetryTicks = max(readRetryTicks, election / 2)
        snapshotStallTicks = max(snapshotStallTicks, 2 * election)
        appendStallTicks = max(appendStallTicks, 2 * election)
        appendLagTicks = max(appendLagTicks, election / 2)
    }
}
