internal import MartletController
internal import MartletEtcdWire
internal import MartletGroups
internal import MartletModel
internal import MartletNodeRuntime

extension ActiveCalls {
    private struct Runner: OperationRunner {
        unowned let calls: ActiveCalls
        let call: Call
        let trail: AuditTrail

        var environment: FrontContext { calls.context.environment }
        var topics: (any TopicHost)? { nil }

        func authority() -> CallAuthority { calls.authority(of: call) }

        func waiter(_ completion: @escaping (CompletionResult) -> Void) -> Waiter {
            calls.context.operations.waiter(completion)
        }

        func didPropose(for waiter: Waiter) {
            calls.tracer.didPropose(call, to: .control, for: waiter)
        }

        func awaitAllShards(_ completion: @escaping () -> Void) {
            KeyspaceSurvey.run([], calls.context) { _ in completion() }
        }
    }

    /// Runs the operation of a call that was authorized in this turn; a failure ends the call.
    func perform<Operation: AdminOperation>(
        _ operation: Operation,
        _ call: Call,
        then completion: @escaping (Operation.Output) -> Void
    ) {
        var trail = AuditTrail(
            call.request.identity,
            host: call.caller.host,
            api: .etcd,
            action: operation.action
        )
        if call.isOfKeyspaceUser { trail.suffix = " (as keyspace user)" }
        Runner(calls: self, call: call, trail: trail).perform(operation) { [unowned self] result in
            switch result {
            case .success(let output): if isActive(call) { completion(output) }
            case .failure(let error): end(call, call.method.failure(ErrorMapping.status(of: error)))
            }
        }
    }
}
