internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Serves the APIs that find and abort hanging transactions (KIP-664).
///
/// Transactions are described on the coordinators' shards, and producers on the shards of their partitions.
struct TransactionAdminHandler: CoordinatorHandler {
    private typealias ProducerQuery = RequestedPartition<
        (index: Int32, topicError: KafkaErrorCode?)
    >

    unowned let context: HandlerContext

    func describeTransactions(_ request: DescribeTransactionsRequest, _ call: Call) {
        scatter(request.transactionalIDs.once, by: \.self, call) { owner, ids, completion in
            owner.coordinators.confirmLeadership(for: ids.map(call.scope.storedID)) { isConfirmed in
                completion(
                    ids.map { owner.describe(transaction: $0, isConfirmed: isConfirmed, call) }
                )
            }
        } completion: {
            reply(DescribeTransactionsResponse(transactions: $0), to: call)
        }
    }

    /// Unless `isConfirmed`, this node may have been replaced as its coordinator.
    private func describe(
        transaction name: ByteSlice,
        isConfirmed: Bool,
        _ call: Call
    ) -> DescribeTransactionsResponse.Transaction {
        var answer = DescribeTransactionsResponse.Transaction(
            errorCode: isConfirmed ? .coordinatorNotAvailable : .notCoordinator,
            transactionalID: name
        )
        guard authorizer(call).authorize(.describe, .transactionalID(name)) else {
            answer.errorCode = .transactionalIDAuthorizationFailed
            return answer
        }
        let id = call.scope.storedID(name)
        guard isConfirmed, let group = coordinators.coordinator(for: id) else { return answer }
        coordinators.submitUnconfirmed(.describe(transactionalID: id), to: group) { outcome in
            answer.errorCode = outcome.error.code
            if case .success(.describe(nil, let record?)) = outcome {
                answer.show(record, to: authorizer(call))
            }
        }
        return answer
    }

    /// Lists the transactions that this node coordinates; clients ask every broker.
    func listTransactions(_ request: ListTransactionsRequest, _ call: Call) {
        ListingGuard(context: context).check(call) { code in
            guard code == .none else {
                return reply(ListTransactionsResponse(errorCode: code), to: call)
            }
            onEachShard {
                $0.listOnThisShard(request, call)
            } completion: { (parts: [ListTransactionsResponse]) in
                var response = parts.first { $0.errorCode != .none } ?? parts[0]
                response.transactions = parts.flatMap(\.transactions)
                do throws(CoordinatorError) {
                    try response.keepTransactions(matching: request.transactionalIDPattern ?? "")
                } catch {
                    response = ListTransactionsResponse(errorCode: error.code)
                }
                reply(response, to: call)
            }
        }
    }

    private func listOnThisShard(
        _ request: ListTransactionsRequest,
        _ call: Call
    ) -> ListTransactionsResponse {
        let phases = request.stateFilters.map { name in
            TransactionPhase.allCases.first { $0.name == name }
        }
        var response = ListTransactionsResponse()
        // Kafka knows two more states, which no stored transaction is ever in.
        response.unknownStateFilters = zip(request.stateFilters, phases)
            .filter { $0.1 == nil }.map { $0.0 }
            .filter { $0 != "Dead" && $0 != "PrepareEpochFence" }
        let filter = TransactionFilter(
            phases: phases.compactMap { $0 }.once,
            producers: Set(request.producerIDFilters.map { ProducerID($0) }),
            durationMin: request.durationFilter
        )
        // Filters that name nothing known find nothing, which is not the same as no filter.
        let findsNothing = !phases.isEmpty && filter.phases.isEmpty
        for coordinator in coordinators.coordinators where !findsNothing {
            coordinators.submitUnconfirmed(.list(filter), to: coordinator) { outcome in
                if outcome.error == .coordinatorLoadInProgress {
                    response.errorCode = .coordinatorLoadInProgress
                }
                guard case .success(.list(let found)) = outcome else { return }
                response.transactions += found.compactMap {
                    guard let id = call.scope.visibleID($0.transactionalID, as: .transactionalID)
                    else { return nil }
                    return ListTransactionsResponse.Transaction(
                        transactionalID: id,
                        producerID: $0.producer.number,
                        transactionState: $0.phase.name
                    )
                }
            }
        }
        return response
    }

    func describeProducers(_ request: DescribeProducersRequest, _ call: Call) {
        var seen: Set<TopicPartition> = []
        let listed = request.topics.map { topic in
            let lookup = authorizer(call).topic(topic.name, for: .read)
            let entry = lookup.entry
            let code: KafkaErrorCode? =
                lookup.isDenied
                ? .topicAuthorizationFailed : entry == nil ? .missingTopic(topic.name) : nil
            let partitions = topic.partitions
                .filter { seen.insert(TopicPartition(topic: topic.name, partition: $0)).inserted }
                .map { ProducerQuery(fields: ($0, code), group: entry?.groupID(of: $0)) }
            return (name: topic.name, partitions: partitions)
        }
        context.router.scatter(listed.flatMap(\.partitions)) { owner, queries, completion in
            completion(queries.map(TransactionAdminHandler(context: owner.context).producers))
        } completion: { (partitions: [DescribeProducersResponse.Partition]) in
            let topics = partitions.grouped(by: listed, count: { $0.partitions.count }) {
                DescribeProducersResponse.Topic(name: $0.name, partitions: $1)
            }
            reply(DescribeProducersResponse(topics: topics), to: call)
        }
    }

    private func producers(_ query: ProducerQuery) -> DescribeProducersResponse.Partition {
        var response = DescribeProducersResponse.Partition(index: query.fields.index)
        do throws(PartitionError) {
            if let code = query.fields.topicError { throw PartitionError(code) }
            let replica = try LocalReplica(of: query.group, on: shard, mayFollow: true)
            response.activeProducers = replica.partition.activeProducers.map {
                DescribeProducersResponse.Producer(
                    producerID: $0.id.number,
                    producerEpoch: Int32($0.epoch.number),
                    lastSequence: $0.lastSequence,
                    lastTimestamp: $0.lastTimestamp,
                    coordinatorEpoch: $0.coordinatorEpoch,
                    currentTxnStartOffset: $0.transactionStart?.number ?? -1
                )
            }
        } catch {
            response.errorCode = error.code
        }
        return response
    }

    /// Ends hanging transactions for an administrator; coordinators send their markers as peer messages.
    func writeMarkers(_ request: WriteTxnMarkersRequest, _ call: Call) {
        let writes = request.markers.flatMap { wanted in
            let marker = TransactionMarker(
                producerID: ProducerID(wanted.producerID),
                producerEpoch: ProducerEpoch(wanted.producerEpoch),
                verdict: wanted.transactionResult ? .commit : .abort,
                coordinatorEpoch: wanted.coordinatorEpoch,
                timestamp: context.wallTime,
                isEpochOwn: false
            )
            return wanted.topics.flatMap { topic in
                let entry = authorizer(call).topic(named: topic.name)
                return topic.partitions.map {
                    MarkerWrite(marker: marker, group: entry?.groupID(of: $0), isFromClient: true)
                }
            }
        }
        MarkerWriter(context: context).write(writes) {
            let outcome: AuditEvent.Outcome = $0.allSatisfy { $0 == .none } ? .succeeded : .failed
            authorizer(call).record(outcome, "markers in \(writes.count) partitions")
            reply(WriteTxnMarkersResponse(request, $0), to: call)
        }
    }
}

extension ListTransactionsResponse {
    fileprivate mutating func keepTransactions(matching expression: String) throws(CoordinatorError)
    {
        guard !expression.isEmpty else { return }
        var pattern = try TransactionalIDPattern(ByteSlice(expression))
        var matching: [Transaction] = []
        for transaction in transactions where try pattern.matches(transaction.transactionalID) {
            matching.append(transaction)
        }
        transactions = matching
    }
}

extension DescribeTransactionsResponse.Transaction {
    fileprivate mutating func show(_ record: TransactionRecord, to caller: Authorizer) {
        transactionState = record.phase.name
        transactionTimeoutMs = record.timeout
        transactionStartTimeMs = record.startedAt
        producerID = record.producer.number
        producerEpoch = record.epoch.number
        for topicPartition in record.partitions {
            guard let name = caller.topicName(ofCoordinatorKey: topicPartition.topic),
                caller.allows(.describe, .topic(name))
            else { continue }
            if topics.last?.name == name {
                topics[topics.count - 1].partitions.append(topicPartition.partition)
            } else {
                topics.append(
                    DescribeTransactionsResponse.Topic(
                        name: name,
                        partitions: [topicPartition.partition]
                    )
                )
            }
        }
    }
}

extension WriteTxnMarkersResponse {
    /// One code for each partition, in their order.
    init(_ request: WriteTxnMarkersRequest, _ codes: [KafkaErrorCode]) {
        var codes = codes[...]
        let markers = request.markers.map { marker in
            Marker(
                producerID: marker.producerID,
                topics: marker.topics.map { topic in
                    Topic(
                        name: topic.name,
                        partitions: topic.partitions.map {
                            Partition(
                                index: $0,
                                errorCode: codes.popFirst() ?? .unknownServerError
                            )
                        }
                    )
                }
            )
        }
        self.init(markers: markers)
    }
}
