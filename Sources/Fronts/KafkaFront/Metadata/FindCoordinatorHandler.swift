internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime

/// Serves FindCoordinator on the home shard.
struct FindCoordinatorHandler: RequestHandler {
    unowned let context: HandlerContext

    /// The request waits while a coordinator elects its leader.
    ///
    /// librdkafka may drop a request whose coordinator was unavailable, and its caller then waits forever.
    func findCoordinator(_ request: FindCoordinatorRequest, _ call: Call) {
        if shard.metadata?.coordinators.isEmpty ?? true {
            shard.propose(.coordinatorsFounded)
            context.requestTurn()
        }
        let mayWait = request.keys(call.version).count <= Limits.coordinatorsAwaitedMax
        let isReady = { !mayWait || isEachCoordinatorKnown(request, call) }
        context.deferred.run(
            when: isReady,
            by: now + Limits.deferralNanoseconds,
            for: call.scope.holder
        ) {
            context.resume(call) { answer(request, $0) }
        }
    }

    private func isEachCoordinatorKnown(_ request: FindCoordinatorRequest, _ call: Call) -> Bool {
        request.keys(call.version).allSatisfy { coordinatingBroker(of: $0, call) != nil }
    }

    private func coordinatingBroker(of key: ByteSlice, _ call: Call) -> BrokerIndex.Endpoint? {
        brokers.endpoint(of: coordinators.leader(for: call.scope.storedID(key)), on: call.listener)
    }

    private func unavailability(ofCoordinatorFor key: ByteSlice, _ call: Call) -> String {
        guard let broker = brokers.broker(of: coordinators.leader(for: call.scope.storedID(key)))
        else {
            return "the coordinator has no leader yet: retry"
        }
        return "the coordinator, broker \(broker.id.number), has no listener named "
            + "'\(call.listener)': configure this listener on every node"
    }

    private func answer(_ request: FindCoordinatorRequest, _ call: Call) {
        let found = request.keys(call.version).map { key in
            guard request.keyType == 0 || request.keyType == 1 else {
                return FindCoordinatorResponse.Coordinator(
                    key: key,
                    nodeID: -1,
                    port: -1,
                    errorCode: .invalidRequest,
                    errorMessage: "unsupported key type: expected group (0) or transaction (1)"
                )
            }
            let resource = ACLResource(request.keyType == 0 ? .group : .transactionalID, key)
            guard authorizer(call).authorize(.describe, resource) else {
                return FindCoordinatorResponse.Coordinator(
                    key: key,
                    nodeID: -1,
                    port: -1,
                    errorCode: resource.type.denial,
                    errorMessage: AdminError.denied(.describe, resource).message
                )
            }
            let broker = coordinatingBroker(of: key, call)
            return FindCoordinatorResponse.Coordinator(
                key: key,
                nodeID: broker?.id.number ?? -1,
                host: broker?.host ?? "",
                port: broker?.port ?? -1,
                errorCode: broker == nil ? .coordinatorNotAvailable : .none,
                errorMessage: broker == nil ? unavailability(ofCoordinatorFor: key, call) : nil
            )
        }
        guard call.version < 4, let only = found.first else {
            return reply(FindCoordinatorResponse(coordinators: found), to: call)
        }
        let response = FindCoordinatorResponse(
            errorCode: only.errorCode,
            errorMessage: only.errorMessage,
            nodeID: only.nodeID,
            host: only.host,
            port: only.port
        )
        reply(response, to: call)
    }
}

extension FindCoordinatorRequest {
    fileprivate func keys(_ version: Int16) -> [ByteSlice] {
        version >= 4 ? coordinatorKeys : [key]
    }
}
