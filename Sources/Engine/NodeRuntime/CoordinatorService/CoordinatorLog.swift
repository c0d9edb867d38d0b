internal import MartletGroups
internal import MartletModel
internal import MartletStreams

/// The Raft group of one coordinator.
struct CoordinatorLog {
    let group: GroupID
    let shard: Shard
    unowned let host: any CoordinatorHost

    /// The applied state, or nil if this node has no replica.
    var state: CoordinatorState? { shard.coordinator(group) }

    var time: GroupTime { shard.groupTime(group) }

    /// The term in which this node leads the group and has applied all earlier entries.
    var servingTerm: Term? { shard.servingTerm(group) }

    var isLeader: Bool { shard.status(group)?.isLeader == true }

    /// The error for a request that this node cannot serve now.
    var unavailability: CoordinatorError { isLeader ? .coordinatorLoadInProgress : .notCoordinator }

    /// Proposes a command; if `completion` gets false, the command may still be applied later.
    func propose(_ command: CoordinatorCommand, completion: @escaping (_ isApplied: Bool) -> Void) {
        let waiter = host.waiter { result in
            if case .streams(.coordinated) = result { completion(true) } else { completion(false) }
        }
        shard.propose(.coordinate, body: command.bytes, to: group, for: waiter)
    }

    /// Performs a linearizable read, which fails on a leader that was replaced without noticing.
    func confirm(_ completion: @escaping (Bool) -> Void) {
        shard.read(group, for: host.waiter { completion($0.isReadable) })
    }
}

extension CompletionResult {
    var isReadable: Bool { if case .readable = self { true } else { false } }
}
