internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// Both sides of the requests between transaction coordinators, partition leaders and group coordinators.
public struct TransactionPeers {
    public typealias Completion = (TransactionPeerResponse) -> Void

    unowned let service: CoordinatorService

    /// Sends a request to the coordinator of its transactional ID, on this node or another.
    public func sendToCoordinator(
        _ request: TransactionPeerRequest,
        completion: @escaping Completion
    ) {
        let id = request.identity.transactionalID
        let work: CoordinatorService.Work<TransactionPeerResponse> = { owner, reply in
            guard let node = owner.leader(for: id) else {
                return reply(TransactionPeerResponse(.coordinatorNotAvailable, to: request))
            }
            owner.peers.send(request, to: node, completion: reply)
        }
        service.host.call(service.owner(of: id), work, completion: completion)
    }

    func send(_ request: TransactionPeerRequest, to node: NodeID, completion: @escaping Completion)
    {
        service.host.peers.call(request, at: node) {
            completion($0 ?? TransactionPeerResponse(.networkException, to: request))
        }
    }

    /// Executes a request on the shards of this node that it concerns.
    public func serve(_ request: TransactionPeerRequest, completion: @escaping Completion) {
        let owner = service.owner(of: request.identity.transactionalID)
        switch request.kind {
        case .add: service.host.call(owner, { $0.peers.add(request, $1) }, completion: completion)
        case .verify:
            service.host.call(owner, { $0.peers.verify(request, $1) }, completion: completion)
        case .commit, .abort: writeMarkers(request, completion)
        }
    }

    private func add(_ request: TransactionPeerRequest, _ completion: @escaping Completion) {
        let addition = AddToTransactionRequest(
            identity: request.identity,
            partitions: request.partitions,
            groups: request.groups,
            raisesEpoch: request.raisesEpoch
        )
        let id = request.identity.transactionalID
        service.submit(.add(addition), forTransaction: id) { outcome in
            var response = TransactionPeerResponse(outcome.error.code, to: request)
            response.stamp = currentStamp(of: id)
            completion(response)
        }
    }

    private func verify(_ request: TransactionPeerRequest, _ completion: @escaping Completion) {
        let id = request.identity.transactionalID
        var checks: [(request: TransactionRequest, codeCount: Int)] = request.groups.map {
            (.verifyOffsets(request.identity, group: $0), 1)
        }
        if !request.partitions.isEmpty {
            let check = TransactionRequest.verify(request.identity, request.partitions)
            checks.insert((check, request.partitions.count), at: 0)
        }
        let results = ResultCollector<[KafkaErrorCode]>(count: checks.count) {
            completion(TransactionPeerResponse(Array($0.joined()), stamp: currentStamp(of: id)))
        }
        for (slot, check) in checks.enumerated() {
            service.submit(check.request, forTransaction: id) { outcome in
                if case .success(.verify(let verified)) = outcome {
                    results.set(verified.map(\.error.code), at: slot)
                } else {
                    let codes = Array(repeating: outcome.error.code, count: check.codeCount)
                    results.set(codes, at: slot)
                }
            }
        }
    }

    private func currentStamp(of id: ByteSlice) -> TransactionStamp {
        guard let group = service.coordinator(for: id) else { return .none }
        return service.shard.coordinator(group)?.transaction(id)?.stamp ?? .none
    }

    private func writeMarkers(_ request: TransactionPeerRequest, _ completion: @escaping Completion)
    {
        let isCommitted = request.kind == .commit
        let results = ResultCollector<[KafkaErrorCode]>(count: 1 + request.groups.count) {
            completion(TransactionPeerResponse(Array($0.joined())))
        }
        let marker = TransactionMarker(
            producerID: request.identity.producer,
            producerEpoch: request.identity.epoch,
            verdict: isCommitted ? .commit : .abort,
            coordinatorEpoch: request.coordinatorEpoch,
            timestamp: request.decidedAt ?? service.host.wallTime,
            isEpochOwn: request.raisesEpoch,
            stamp: request.stamp.number
        )
        service.host.write(marker, to: request.partitions) { results.set($0, at: 0) }
        let offsets = OffsetsMarker(
            producer: request.identity.producer,
            epoch: request.identity.epoch,
            isCommitted: isCommitted,
            stamp: request.stamp
        )
        for (slot, group) in zip(1..., request.groups) {
            service.host.call(service.owner(of: group)) { owner, reply in
                let error = owner.submit(.endOffsets(group: group, offsets), forGroup: group) {
                    if case .endOffsets(let error) = $0 { reply(error.code) }
                }
                if let error { reply(error.code) }
            } completion: { (code: KafkaErrorCode) in
                results.set([code], at: slot)
            }
        }
    }
}
