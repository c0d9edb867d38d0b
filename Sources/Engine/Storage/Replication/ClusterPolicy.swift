public import MartletModel
public import MartletRaftCore

/// What the engine needs to know about the cluster, and what it reports about its replicas.
public protocol ClusterPolicy: AnyObject {
    /// Whether every node can apply the command.
    func support(for payload: ByteSlice) -> CommandSupport

    /// Whether this node's version can apply the command.
    func canApply(_ payload: ByteSlice) -> Bool

    /// Whether a peer has sent no heartbeat for an election timeout.
    func isSilent(_ node: NodeID) -> Bool

    /// Whether the group's members are those that the cluster wants; if not, it must stay awake.
    func hasDesiredMembers(_ replica: Replica) -> Bool

    /// Called at each tick while the replica is awake.
    func tick(_ replica: Replica)

    func leadershipChanged(in replica: Replica, from previous: Leadership)

    /// Called with the configuration that a replica opens with, and with each later committed one.
    func configurationCommitted(
        _ configuration: GroupConfiguration,
        in replica: Replica,
        isInitial: Bool
    )

    func didRepair(_ replica: Replica)

    /// Called after the replica has left the table.
    func didClose(_ replica: Replica)

    /// Reports the outcome of a request made for `Waiter.internalRequest(number)`.
    func internalRequestCompleted(_ number: UInt64, _ outcome: ReplicationOutcome)
}

/// Whether a command may enter the log during a rolling upgrade.
public enum CommandSupport: Sendable {
    case supported

    /// This node does not know all nodes' versions yet.
    case undetermined

    /// The cluster is below the previous release's level, until all its members have registered again.
    case awaitingUpgrade

    case unsupported
}

/// The policy of an engine without a control plane: fixed members, all of one version.
final class FixedCluster: ClusterPolicy {
    func support(for payload: ByteSlice) -> CommandSupport { .supported }
    func canApply(_ payload: ByteSlice) -> Bool { true }
    func isSilent(_ node: NodeID) -> Bool { false }

    /// Nothing would report a lost leader to quiescent followers, so groups stay awake.
    func hasDesiredMembers(_ replica: Replica) -> Bool { false }

    func tick(_ replica: Replica) {}
    func leadershipChanged(in replica: Replica, from previous: Leadership) {}
    func configurationCommitted(_: GroupConfiguration, in replica: Replica, isInitial: Bool) {}
    func didRepair(_ replica: Replica) {}
    func didClose(_ replica: Replica) {}
    func internalRequestCompleted(_ number: UInt64, _ outcome: ReplicationOutcome) {}
}
