internal import MartletController
internal import MartletEnvironment
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Serves the APIs of idempotent and transactional producers on the coordinators' shards.
struct TransactionHandler: RequestHandler {
    unowned let context: HandlerContext

    func initProducerID(_ request: InitProducerIDRequest, _ call: Call) {
        guard let name = request.transactionalID else { return replyIdempotentProducer(to: call) }
        let answerError = { (code: KafkaErrorCode) -> Void in
            reply(InitProducerIDResponse(errorCode: code, producerEpoch: -1), to: call)
        }
        guard authorizer(call).authorize(.write, .transactionalID(name)) else {
            return answerError(.transactionalIDAuthorizationFailed)
        }
        let id = call.scope.storedID(name)
        guard (request.producerID < 0) == (request.producerEpoch < 0) else {
            return answerError(.invalidRequest)
        }
        let initialization = InitProducerRequest(
            transactionalID: id,
            timeout: request.transactionTimeoutMs,
            producer: ProducerID(request.producerID),
            epoch: ProducerEpoch(request.producerEpoch)
        )
        coordinators.submit(.initProducer(initialization), forTransaction: id) { outcome in
            guard case .success(.initProducer(let answer)) = outcome, answer.error == nil else {
                return answerError(outcome.error.code.ofProducer(call, fencedSince: 4))
            }
            let response = InitProducerIDResponse(
                producerID: answer.producer.number,
                producerEpoch: answer.epoch.number
            )
            coordinators.noteInitialized(
                ProducerIdentity(
                    transactionalID: id,
                    producer: answer.producer,
                    epoch: answer.epoch
                )
            )
            reply(response, to: call)
        }
    }

    /// Assigns one of 2^61 producer IDs at random, above those that coordinators assign.
    ///
    /// Partitions forget a producer after a day. With a million producers a day, the probability of any
    /// collision is below one in a million.
    private func replyIdempotentProducer(to call: Call) {
        guard
            call.scope.permissions.allows(.write, onAny: .topic)
                || authorizer(call).authorize(.idempotentWrite, .cluster)
        else {
            return reply(
                InitProducerIDResponse(errorCode: .clusterAuthorizationFailed, producerEpoch: -1),
                to: call
            )
        }
        let first = Limits.idempotentProducersFirst
        let response = InitProducerIDResponse(
            producerID: first + Int64(random.next() % UInt64(first)),
            producerEpoch: 0
        )
        reply(response, to: call)
    }

    func addPartitions(_ request: AddPartitionsToTxnRequest, _ call: Call) {
        let single = AddPartitionsToTxnRequest.Transaction(
            transactionalID: request.transactionalID,
            producerID: request.producerID,
            producerEpoch: request.producerEpoch,
            topics: request.topics
        )
        let transactions = call.version >= 4 ? request.transactions : [single]
        let collector = ResultCollector<[KafkaErrorCode]>(count: transactions.count) { codes in
            let results = zip(transactions, codes).map {
                AddPartitionsToTxnResponse.Transaction($0, $1)
            }
            let response =
                call.version >= 4
                ? AddPartitionsToTxnResponse(transactions: results)
                : AddPartitionsToTxnResponse(topics: results.first?.topics ?? [])
            reply(response, to: call)
        }
        for (slot, transaction) in transactions.enumerated() {
            add(transaction, call) { collector.set($0, at: slot) }
        }
    }

    /// A code for each partition.
    private func add(
        _ transaction: AddPartitionsToTxnRequest.Transaction,
        _ call: Call,
        _ completion: @escaping ([KafkaErrorCode]) -> Void
    ) {
        let authorizer = authorizer(call)
        let places = transaction.topics.flatMap { topic in
            let name = authorizer.coordinatorKey(ofTopic: topic.name)
            return topic.partitions.map { TopicPartition(topic: name, partition: $0) }
        }
        guard authorizer.authorize(.write, .transactionalID(transaction.transactionalID)) else {
            return completion(places.map { _ in .transactionalIDAuthorizationFailed })
        }
        let errors = transaction.topics.flatMap { topic in
            let lookup = authorizer.topic(topic.name, for: .write)
            // The transaction's marker would take an offset in a partition that awaits its import.
            let readOnly: KafkaErrorCode? =
                lookup.entry?.settings.importSource == nil ? nil : .policyViolation
            return topic.partitions.map { lookup.error(ofPartition: $0) ?? readOnly }
        }
        guard
            errors.allSatisfy({
                $0 == nil || transaction.verifyOnly && $0 == .unknownTopicOrPartition
            })
        else {
            return completion(errors.map { $0 ?? .operationNotAttempted })
        }
        let peerRequest = TransactionPeerRequest(
            kind: transaction.verifyOnly ? .verify : .add,
            identity: ProducerIdentity(
                transactionalID: call.scope.storedID(transaction.transactionalID),
                producer: ProducerID(transaction.producerID),
                epoch: ProducerEpoch(transaction.producerEpoch)
            ),
            raisesEpoch: call.version >= 5,
            partitions: places
        )
        let groups = transaction.verifyOnly ? [] : places.compactMap(context.group)
        let reserver = ProducerReserver(context: context)
        reserver.reserve(ProducerID(transaction.producerID), in: groups) { reservation in
            guard let reservation else {
                // Unlike KAFKA_STORAGE_ERROR, this code makes every client retry this request.
                return completion(places.map { _ in .coordinatorLoadInProgress })
            }
            coordinators.peers.serve(peerRequest) { response in
                if !response.codes.contains(.none) { reserver.cancel(reservation) }
                completion(response.codes.map { $0.ofProducer(call, fencedSince: 2) })
            }
        }
    }

    func addOffsets(_ request: AddOffsetsToTxnRequest, _ call: Call) {
        let add = AddToTransactionRequest(
            identity: ProducerIdentity(
                transactionalID: call.scope.storedID(request.transactionalID),
                producer: ProducerID(request.producerID),
                epoch: ProducerEpoch(request.producerEpoch)
            ),
            groups: [call.scope.storedID(request.groupID)],
            raisesEpoch: false
        )
        coordinators.submit(.add(add), forTransaction: add.identity.transactionalID) { outcome in
            let code = outcome.error.code.ofProducer(call, fencedSince: 2)
            reply(AddOffsetsToTxnResponse(errorCode: code), to: call)
        }
    }

    func endTransaction(_ request: EndTxnRequest, _ call: Call) {
        let end = EndTransactionRequest(
            identity: ProducerIdentity(
                transactionalID: call.scope.storedID(request.transactionalID),
                producer: ProducerID(request.producerID),
                epoch: ProducerEpoch(request.producerEpoch)
            ),
            isCommitted: request.committed,
            raisesEpoch: call.version >= 5
        )
        // A client that is still waiting for the response reconnects and retries.
        guard !coordinators.isStale(end, on: call.client.id) else {
            return context.disconnect(call)
        }
        coordinators.submit(.end(end), forTransaction: end.identity.transactionalID) { outcome in
            var response = EndTxnResponse()
            if case .success(.end(let answer)) = outcome, answer.error == nil {
                response.producerID = answer.producer.number
                response.producerEpoch = answer.epoch.number
            } else {
                response.errorCode = outcome.error.code.ofProducer(call, fencedSince: 2)
            }
            reply(response, to: call)
        }
    }

    /// Serves TxnOffsetCommit, whose offsets take effect when their transaction commits.
    func commitOffsets(_ request: TxnOffsetCommitRequest, _ call: Call) {
        let group = call.scope.storedID(request.groupID)
        let denied = Set(
            request.topics.map(\.name).filter { !authorizer(call).authorize(.read, .topic($0)) }
        )
        let fail = { (code: KafkaErrorCode) in
            reply(
                request.response { denied.contains($0.topic) ? .topicAuthorizationFailed : code },
                to: call
            )
        }
        guard denied.isEmpty || request.topics.contains(where: { !denied.contains($0.name) }) else {
            return fail(.topicAuthorizationFailed)
        }
        if let error = coordinators.unavailability(for: group) { return fail(error.code) }
        let peerRequest = TransactionPeerRequest(
            // From version 5 on the group joins the transaction by this very request.
            kind: call.version >= 5 ? .add : .verify,
            identity: ProducerIdentity(
                transactionalID: call.scope.storedID(request.transactionalID),
                producer: ProducerID(request.producerID),
                epoch: ProducerEpoch(request.producerEpoch)
            ),
            raisesEpoch: call.version >= 5,
            groups: [group]
        )
        coordinators.peers.sendToCoordinator(peerRequest) { response in
            let code = (response.codes.first ?? .unknownServerError).ofOffsets(call.version)
            guard code == .none else { return fail(code) }
            if let error = commit(request, except: denied, response.stamp, call) {
                fail(error.code)
            }
        }
    }

    /// Commits the offsets once the group is known to be part of the transaction.
    ///
    /// It responds unless it returns an error.
    private func commit(
        _ request: TxnOffsetCommitRequest,
        except denied: Set<ByteSlice>,
        _ stamp: TransactionStamp,
        _ call: Call
    ) -> CoordinatorError? {
        let scope = call.scope
        var entriesByName: [ByteSlice: TopicIndex.Entry] = [:]
        for topic in request.topics where !denied.contains(topic.name) {
            entriesByName[topic.name] = authorizer(call).topic(named: topic.name)
        }
        let group = scope.storedID(request.groupID)
        let commit = TransactionalCommitRequest(
            identity: MemberIdentity(
                group: group,
                member: request.memberID,
                instance: request.groupInstanceID,
                generation: GroupGeneration(request.generationID)
            ),
            offsets: OffsetsInTransaction(
                producer: ProducerID(request.producerID),
                epoch: ProducerEpoch(request.producerEpoch),
                commits: request.commits(to: entriesByName),
                stamp: stamp
            )
        )
        return coordinators.submit(.commitInTransaction(commit), forGroup: group) {
            answer in
            guard case .commitOffsets(let results) = answer else { return }
            let codes = results.codesByPartition
            let response = request.response {
                guard !denied.contains($0.topic) else { return .topicAuthorizationFailed }
                let place = TopicPartition(
                    topic: entriesByName[$0.topic]?.coordinatorKey ?? .empty,
                    partition: $0.partition
                )
                return codes[place] ?? .unknownTopicOrPartition
            }
            reply(response, to: call)
        }
    }
}

extension TxnOffsetCommitRequest {
    /// The commits for the existing partitions of `known`, which is keyed by the request's names.
    fileprivate func commits(to known: [ByteSlice: TopicIndex.Entry]) -> [OffsetCommit] {
        topics.flatMap { topic -> [OffsetCommit] in
            guard let entry = known[topic.name] else { return [] }
            let name = entry.coordinatorKey
            return topic.partitions.filter { entry.group(of: $0.index) != nil }.map { partition in
                OffsetCommit(
                    place: TopicPartition(topic: name, partition: partition.index),
                    offset: Offset(partition.committedOffset),
                    leaderEpoch: LeaderEpoch(partition.committedLeaderEpoch),
                    metadata: partition.committedMetadata ?? .empty
                )
            }
        }
    }

    func response(
        _ code: (TopicPartition) -> KafkaErrorCode
    ) -> TxnOffsetCommitResponse {
        TxnOffsetCommitResponse(
            topics: topics.map { topic in
                TxnOffsetCommitResponse.Topic(
                    name: topic.name,
                    partitions: topic.partitions.map { partition in
                        let place = TopicPartition(topic: topic.name, partition: partition.index)
                        return TxnOffsetCommitResponse.Partition(
                            index: partition.index,
                            errorCode: code(place)
                        )
                    }
                )
            }
        )
    }
}

extension AddPartitionsToTxnResponse.Transaction {
    /// One code for each partition, in their order.
    fileprivate init(
        _ request: AddPartitionsToTxnRequest.Transaction,
        _ codes: [KafkaErrorCode]
    ) {
        self.init(transactionalID: request.transactionalID)
        var codes = codes[...]
        for topic in request.topics {
            let partitions = topic.partitions.map {
                AddPartitionsToTxnResponse.Partition(
                    index: $0,
                    errorCode: codes.popFirst() ?? .unknownServerError
                )
            }
            topics.append(
                AddPartitionsToTxnResponse.Topic(name: topic.name, partitions: partitions)
            )
        }
    }
}

extension KafkaErrorCode {
    /// PRODUCER_FENCED came with KIP-360 and KIP-588; older clients know INVALID_PRODUCER_EPOCH.
    fileprivate func ofProducer(_ call: Call, fencedSince version: Int16) -> KafkaErrorCode {
        self == .producerFenced && call.version < version ? .invalidProducerEpoch : self
    }

    /// Translates an error of the transaction coordinator for a request to the group coordinator.
    fileprivate func ofOffsets(_ version: Int16) -> KafkaErrorCode {
        switch self {
        case .producerFenced: .invalidProducerEpoch
        case .transactionAbortable: version > 3 ? self : .invalidTxnState
        case .concurrentTransactions where version >= 5: self
        // Makes clients try again, and not look for another coordinator of the group.
        case .concurrentTransactions, .networkException, .coordinatorLoadInProgress,
            .coordinatorNotAvailable, .notCoordinator:
            version < 2 ? .coordinatorNotAvailable : .coordinatorLoadInProgress
        default: self
        }
    }
}
