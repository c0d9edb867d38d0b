internal import MartletController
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

    /// The topic's policy, without compaction while deletion is paused.
    var policy: TieringPolicy? {
        guard let image = context.shard.metadata, let topic = image.partition(of: group)?.topic
        else { return nil }
        var policy = context.host.tieringPolicy(of: group)
        if image.deletionPause(of: topic) != nil { policy?.compaction = nil }
        return policy
    }

    /// Repeats a step for minutes while the store is throttled or down, so that a job keeps its progress.
    ///
    /// Deletions do not use it, because their permission must be recent.
    func retrying<Value>(
        _ step: @escaping (@escaping Then<Value>) -> Void,
        then: @escaping Then<Value>
    ) {
        let (deadline, policy) = (context.now + TieringLimits.retryNanoseconds, policy)
        func attempt(pause: UInt64) {
            step { result in
                guard case .failure(let error) = result, case .unavailable(_, true) = error,
                    context.now < deadline
                else { return then(result) }
                context.report(error)
                context.wait(nanoseconds: pause) {
                    guard partition != nil, self.policy == policy else {
                        return then(.failure(.superseded))
                    }
                    attempt(pause: min(2 * pause, TieringLimits.pauseNanoseconds.upperBound))
                }
            }
        }
        attempt(pause: TieringLimits.pauseNanoseconds.lowerBound)
    }

    /// Calls `next` if the store is the cluster's and has the indexes of `segments`.
    ///
    /// An outdated copy of the store has the right ID, and differs only in its contents.
    func verify<Final>(
        _ segments: ArraySlice<RemoteSegment>,
        else done: @escaping Then<Final>,
        _ next: @escaping () -> Void
    ) {
        func find(_ rest: ArraySlice<RemoteSegment>) {
            guard let segment = rest.first else { return next() }
            let key = keys.key(of: segment.id, part: nil, in: group)
            retrying(
                { context.head(key, then: $0) },
                then: onSuccess(else: done) { object in
                    guard object == nil else { return find(rest.dropFirst()) }
                    let reason = "\(key) does not exist, so newer records stay on disk"
                    done(
                        .failure(.damaged(reason, records: context.records(of: segment, in: group)))
                    )
                }
            )
        }
        retrying(
            { context.identity.verify(keys, then: $0) },
            then: onSuccess(else: done) { _ in find(segments) }
        )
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
            guard isCurrent, self.policy == policy else {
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
