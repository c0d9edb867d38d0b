internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletOperations

/// Runs the operations of an admin request on the home shard.
struct MetadataProposer: RequestHandler, OperationRunner {
    /// One item of a request: a record to propose, nil if there is nothing to do, or its rejection.
    typealias Change = Result<ClusterRecord?, AdminError>

    unowned let context: HandlerContext
    let call: Call

    var environment: FrontContext { context.environment }
    var topics: (any TopicHost)? { HomeTopics(context: context) }

    var trail: AuditTrail {
        AuditTrail(
            call.scope.identity,
            host: call.scope.host,
            api: .kafka,
            action: call.api.auditName
        )
    }

    /// Commits records that the handler has authorized, and reports an error or nil for each.
    func propose(_ changes: [Change], completion: @escaping ([AdminError?]) -> Void) {
        perform(each: changes) { change, _ in
            Plan<Void>(committing: try change.get())
        } completion: {
            completion($0.map(\.error))
        }
    }

    func authority() -> CallAuthority {
        CallAuthority(context.reauthorized(call).scope.permissions, host: call.scope.host)
    }

    func waiter(_ completion: @escaping (CompletionResult) -> Void) -> Waiter {
        context.waiter(completion)
    }

    func didPropose(for waiter: Waiter) { context.tracer.didProposeMetadata(call, for: waiter) }

    func awaitAllShards(_ completion: @escaping () -> Void) {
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

extension Result where Failure == OperationError {
    var error: AdminError? { if case .failure(let error) = self { error.kafka } else { nil } }
}

private struct HomeTopics: TopicHost {
    unowned let context: HandlerContext

    var tiering: TieringSettings? { context.shared.tiering }

    func collision(with storedName: ByteSlice) -> String? {
        context.metadata.topics.collision(with: storedName)
    }

    func checkImports(
        endedBy records: [ClusterRecord?],
        completion: @escaping ([AdminError?]) -> Void
    ) {
        ImportGuard(context: context).screen(records.map { .success($0) }) {
            completion($0.map(\.error))
        }
    }
}

extension HandlerContext {
    var topicHost: any TopicHost { HomeTopics(context: self) }
}
