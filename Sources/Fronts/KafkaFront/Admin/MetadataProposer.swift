internal import Controller
internal import Groups
internal import Model
internal import Sessions

/// Proposes the control records of an admin request; it runs on the home shard.
struct MetadataProposer: RequestHandler {
    /// One item of a request: a record to propose, nil if there is nothing to do, or its rejection.
    typealias Change = Result<ClusterRecord?, AdminError>

    unowned let context: HandlerContext

    /// Reports an error or nil for each change, once every shard of this node has applied them.
    ///
    /// The client can therefore use a new topic or user at once, on any connection to this node.
    func propose(_ changes: [Change], completion: @escaping ([AdminError?]) -> Void) {
        let hasRecords = changes.contains { (try? $0.get()) != nil }
        let results = ResultCollector<AdminError?>(count: changes.count) { errors in
            guard hasRecords, errors.contains(where: { $0 == nil }) else {
                return completion(errors)
            }
            awaitAllShards { completion(errors) }
        }
        for (slot, change) in changes.enumerated() {
            switch change {
            case .success(nil): results.set(nil, at: slot)
            case .success(let record?):
                let waiter = context.waiter { results.set($0.adminError, at: slot) }
                shard.propose(record, for: waiter)
            case .failure(let error): results.set(error, at: slot)
            }
        }
        // Creating the coordinators along with the first topic saves its consumers the wait.
        if hasRecords, shard.metadata?.coordinators.isEmpty == true {
            shard.propose(.coordinatorsFounded)
        }
    }

    private func awaitAllShards(_ completion: @escaping () -> Void) {
        let count = context.router.shardCount
        let results = ResultCollector<Void>(count: count) { _ in completion() }
        for number in 0..<count {
            context.router.call(ShardID(number)) { front, completion in
                front.context.catchUpWithHome { completion(()) }
            } completion: {
                results.set($0, at: number)
            }
        }
    }
}

extension CompletionResult {
    fileprivate var adminError: AdminError? {
        switch self {
        case .metadataChanged(let delta): delta.adminError
        case .refused(let refusal): AdminError(proposal: refusal)
        default: nil
        }
    }
}
