/// Why a replica stopped leading; the raw values appear in logs and metrics.
public enum StepDownReason: String, Sendable, CaseIterable {
    /// No majority answered for an election timeout.
    case quorumLost = "quorum_lost"

    /// Another replica started a later term without being asked to.
    case election

    /// An administrator asked for the transfer.
    case requested

    case preferredLeader = "preferred_leader"

    /// The replica is leaving its group.
    case membership

    case shutdown
    case diskFull = "disk_full"
    case diskStalled = "disk_stalled"
    case diskSlow = "disk_slow"
    case cpuStarved = "cpu_starved"

    /// The replica cannot read some of its records or values.
    case damaged
}
