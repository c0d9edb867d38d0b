public import MartletController
public import MartletKeyspace
public import MartletStorage

/// The answer to a request.
public struct Completion: Sendable {
    public var waiter: Waiter
    public var result: CompletionResult

    public init(waiter: Waiter, result: CompletionResult) {
        self.waiter = waiter
        self.result = result
    }
}

/// The outcome of a request.
///
/// A command's outcome means that a majority has synced it and this node has applied it, unless the
/// request asked for `Durability.replicated`.
public enum CompletionResult: Sendable {
    case applied(Result<KeyspaceResponse, KeyspaceError>)

    /// A linearizable read may now be served from this node's replica.
    case readable

    /// The delta may say that the controller rejected the record.
    case metadataChanged(MetadataDelta)

    case streams(StreamOutcome)

    /// The outcome from a machine that a `MachineRegistration` added.
    case custom(any Sendable)

    /// This node follows the replica that was to lead.
    case leadershipTransferred

    case refused(Refusal)
}
