internal import MartletBytes
internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletSessions

/// Proposes the control records of an admin request; it runs on the home shard.
struct MetadataProposer: RequestHandler {
    /// One item of a request: a record to propose, nil if there is nothing to do, or its rejection.
    typealias Change = Result<ClusterRecord?, AdminError>

    typealias Outcome = Result<MetadataDelta, AdminError>

    unowned let context: HandlerContext

    /// The request that the audit log attributes the changes to.
    let call: Call

    /// Like ``apply(_:completion:)``, with an error or nil for each change.
    func propose(_ changes: [Change], completion: @escaping ([AdminError?]) -> Void) {
        apply(changes) { completion($0.map(\.error)) }
    }

    /// Reports the outcome of each change, once every shard of this node has applied them.
    ///
    /// The client can therefore use a new topic or user at once, on any connection to this node.
    func apply(_ changes: [Change], completion: @escaping ([Outcome]) -> Void) {
        let hasRecords = changes.contains { (try? $0.get()) != nil }
        let results = ResultCollector<Outcome>(count: changes.count) { outcomes in
            guard hasRecords, outcomes.contains(where: { $0.error == nil }) else {
                return completion(outcomes)
            }
            awaitAllShards { completion(outcomes) }
        }
        for (slot, change) in changes.enumerated() {
            switch change {
            case .success(nil): results.set(.success(.unchanged), at: slot)
            case .success(let record?):
                let waiter = context.waiter {
                    let outcome = $0.adminOutcome
                    authorizer(call).record(
                        outcome.error == nil ? .succeeded : .failed,
                        record.auditSubject
                    )
                    results.set(outcome, at: slot)
                }
                shard.propose(record, for: waiter)
                context.tracer.didProposeMetadata(call, for: waiter)
            case .failure(let error): results.set(.failure(error), at: slot)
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

extension Result where Failure == AdminError {
    var error: AdminError? { if case .failure(let error) = self { error } else { nil } }
}

extension CompletionResult {
    fileprivate var adminOutcome: MetadataProposer.Outcome {
        switch self {
        case .metadataChanged(let delta): delta.adminError.map { .failure($0) } ?? .success(delta)
        case .refused(let refusal): .failure(AdminError(proposal: refusal))
        default: .success(.unchanged)
        }
    }
}

extension ClusterRecord {
    /// What a record of the Kafka front changes; it includes no credential.
    fileprivate var auditSubject: String {
        func list(_ settings: [TopicSetting], _ removed: [String]) -> String {
            (settings.map { "\($0.name)=\($0.value)" } + removed.map { "-" + $0 }).joined(
                separator: " "
            )
        }
        switch self {
        case .topicCreated(let creation): return "topic \(creation.name)"
        case .topicDropped(let topic): return "topic \(topic)"
        case .partitionsAdded(let topic, let count, _): return "topic \(topic): \(count) partitions"
        case .topicConfigured(let topic, let settings, let removed):
            return "topic \(topic): \(list(settings, removed))"
        case .groupConfigured(let config, let removed):
            return "group \(config.group): \(list(config.settings, removed))"
        case .partitionMoved(let topic, let partition, _):
            return "topic \(topic) partition \(partition)"
        case .userChanged(let change): return "user \(change.name)"
        case .tenancyChanged(.aclsCreated(_, let acls)):
            return acls.map {
                "\($0.isAllowed ? "allow" : "deny") \($0.principal) from \($0.host) to \($0.operation) "
                    + "\($0.pattern) \($0.type) \($0.name)"
            }.joined(separator: "; ")
        case .tenancyChanged(.aclsDeleted(_, let filters)):
            return filters.map {
                "ACLs of \($0.principal ?? "any principal") on \($0.name ?? "any resource")"
            }
            .joined(separator: "; ")
        case .tenancyChanged(.quotasSet(_, let user?, let quotas, let removed)):
            let settings = quotas.kinds.map {
                TopicSetting(name: $0.name, value: "\(quotas[$0] ?? 0)")
            }
            return
                "quotas of \(user.isEmpty ? "every user" : "user " + user): \(list(settings, removed.map(\.name)))"
        default: return "cluster settings"
        }
    }
}
