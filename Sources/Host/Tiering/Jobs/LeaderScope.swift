internal import MartletGroups
internal import MartletModel
internal import MartletStreams

/// One term of this node's leadership of a partition, with which its jobs end.
struct LeaderScope {
    unowned let context: TieringContext
    let group: GroupID
    let term: Term
    let keys: RemoteKeys

    /// The partition's current state; nil once the term is over.
    var partition: Partition? {
        context.shard.servingTerm(group) == term ? context.shard.partition(group) : nil
    }

    /// A failure does not mean that the command will not be applied.
    func propose(_ command: RemoteLogCommand, then: @escaping Then<Void>) {
        guard partition != nil else { return then(.failure(.superseded)) }
        let waiter = context.host.waiter { result in
            guard case .streams(.partition(.success)) = result else {
                return then(.failure(.superseded))
            }
            then(.success(()))
        }
        context.shard.propose(.changeRemoteLog, body: command.encoded, to: group, for: waiter)
    }

    /// Proposes a command that deletes records, if the topic's policy is still `policy`.
    ///
    /// A node can lead a partition while its metadata is behind, so that is checked after a
    /// linearizable read.
    func propose(
        _ command: RemoteLogCommand,
        confirming policy: TieringPolicy,
        then: @escaping Then<Void>
    ) {
        context.host.syncMetadata { isCurrent in
            guard isCurrent, context.host.tieringPolicy(of: group) == policy else {
                return then(.failure(.superseded))
            }
            propose(command, then: then)
        }
    }
}

/// Returns a continuation that passes a value to `next`, and a failure on to `then`.
func onSuccess<Value, Final>(
    else then: @escaping Then<Final>,
    _ next: @escaping (Value) -> Void
) -> Then<Value> {
    { result in
        switch result {
        case .success(let value): next(value)
        case .failure(let error): then(.failure(error))
        }
    }
}
