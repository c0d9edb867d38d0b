public import MartletController
public import MartletModel
public import MartletStorage

/// Adds a type of state machine to every node, as one more Raft group on the home shard.
///
/// The group follows the cluster's members, and gets snapshots, repair and linearizable reads like any other.
public struct MachineRegistration: Sendable {
    /// Completes a command's waiter with `CompletionResult.custom`.
    public typealias Reply = (Waiter, any Sendable) -> Void

    /// Creates the machine, whose `snapshot()` must return an `EncodedSnapshot`.
    public typealias Factory =
        @Sendable (EncodedSnapshot, _ reply: @escaping Reply) -> any ReplicatedStateMachine

    public let group: GroupID
    let commands: [CommandKind]
    let level: FeatureLevel
    let make: Factory

    /// `group` is an unused reserved ID.
    ///
    /// `commands` are rejected until all nodes are at `level`.
    public init(
        group: GroupID,
        commands: [CommandKind],
        since level: FeatureLevel,
        make: @escaping Factory
    ) {
        precondition(
            group > .defaultKeyspace && group <= .lastReserved,
            "group \(group) is not free"
        )
        self.group = group
        self.commands = commands
        self.level = level
        self.make = make
    }
}
