public import MartletModel

/// The caller's identifier for a request that awaits its response.
public struct CoordinatorWaiter: Identifier {
    public let number: UInt64
    public init(_ number: UInt64) { self.number = number }
}

/// Identifies a proposal when its outcome is reported to the coordinator.
public struct CoordinatorTicket: Sendable, Hashable {
    /// The coordinator's Raft term; tickets from other terms are ignored.
    public var term: Term
    public var part: Part
    public var number: UInt64

    /// Which of a node's coordinators made it.
    public enum Part: Sendable {
        case groups
        case transactions
    }
}

/// An action that the caller must perform, in the order returned.
public enum CoordinatorEffect: Sendable, Equatable {
    case answer(CoordinatorWaiter, GroupAnswer)

    /// Proposes a command to the Raft log.
    ///
    /// The caller reports `committed` once it is applied locally, or `refused` if it failed or its
    /// outcome is unknown.
    case propose(CoordinatorCommand, CoordinatorTicket)
}
