internal import Bytes
internal import Controller
internal import Coordinators
internal import Groups
internal import KafkaWire
internal import Model
internal import Streams

// Transactions as administrators see them: who has one open, where it hangs, and how to end it (KIP-664).
extension KafkaFront {
    func describeTransactions(_ request: DescribeTransactionsRequest, _ call: Call) {
        let ids = request.transactionalIDs.once
        confirmOffices(of: ids) { [weak self] isSure in
            guard let self else { return }
            let transactions = ids.map { describe(transaction: $0, isSure: isSure) }
            reply(DescribeTransactionsResponse(transactions: transactions), to: call)
        }
    }

    /// Unless `isSure`, this node may have been replaced as its coordinator.
    private func describe(
        transaction id: ByteSlice,
        isSure: Bool
    ) -> DescribeTransactionsResponse.Transaction {
        var answer = DescribeTransactionsResponse.Transaction(
            errorCode: isSure ? .coordinatorNotAvailable : .notCoordinator,
            transactionalID: id
        )
        guard isSure, let group = coordinatorGroup(of: id) else { return answer }
        consult(group, .describe(transactionalID: id)) { outcome in
            answer.errorCode = outcome.error.code
            if case .success(.describe(nil, let record?)) = outcome { answer.show(record) }
        }
        return answer
    }

    /// Those that this node coordinates: whoever wants all of them asks every broker.
    func listTransactions(_ request: ListTransactionsRequest, _ call: Call) {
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
        for coordinator in shard.metadata?.coordinators ?? [] where !findsNothing {
            consult(coordinator.group, .list(filter)) { outcome in
                if outcome.error == .coordinatorLoadInProgress {
                    response.errorCode = .coordinatorLoadInProgress
                }
                guard case .success(.list(let found)) = outcome else { return }
                response.transactions += found.map {
                    ListTransactionsResponse.Transaction(
                        transactionalID: $0.transactionalID,
                        producerID: $0.producer.number,
                        transactionState: $0.phase.name
                    )
                }
            }
        }
        do throws(CoordinatorError) {
            try response.keepTransactions(matching: request.transactionalIDPattern ?? "")
        } catch {
            response = ListTransactionsResponse(errorCode: error.code)
        }
        reply(response, to: call)
    }

    func describeProducers(_ request: DescribeProducersRequest, _ call: Call) {
        refreshIndexes()
        var seen: Set<TopicPartition> = []
        let topics = request.topics.map { topic in
            let partitions = topic.partitions.filter {
                seen.insert(TopicPartition(topic: topic.name, partition: $0)).inserted
            }
            return DescribeProducersResponse.Topic(
                name: topic.name,
                partitions: partitions.map { producers(of: $0, topic.name) }
            )
        }
        reply(DescribeProducersResponse(topics: topics), to: call)
    }

    private func producers(
        of index: Int32,
        _ topic: ByteSlice
    ) -> DescribeProducersResponse.Partition {
        var answer = DescribeProducersResponse.Partition(index: index)
        do throws(FetchFault) {
            guard let entry = topics[topic] else { throw .code(missing(topic)) }
            let (_, partition) = try localReplica(index, of: entry, epoch: -1)
            answer.activeProducers = partition.activeProducers.map {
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
            answer.errorCode = error.code
        }
        return answer
    }

    /// Ends transactions that hang, by partition.
    ///
    /// Coordinators tell of their decisions in another way (`Decision`).
    func writeMarkers(_ request: WriteTxnMarkersRequest, _ call: Call) {
        refreshIndexes()
        let places = request.markers.flatMap { marker in
            marker.topics.flatMap { topic in
                topic.partitions.map {
                    (marker, TopicPartition(topic: topic.name, partition: $0))
                }
            }
        }
        let gathering = Gathering<KafkaErrorCode>(count: places.count) { [weak self] codes in
            self?.reply(WriteTxnMarkersResponse(request, codes), to: call)
        }
        for (number, (marker, place)) in places.enumerated() {
            write(self.marker(marker, for: place), to: place) { gathering.put($0, at: number) }
        }
    }

    private func marker(
        _ marker: WriteTxnMarkersRequest.Marker,
        for place: TopicPartition
    ) -> TransactionMarker {
        let producer = ProducerID(marker.producerID)
        let known = topics[place.topic]?.group(of: place.partition)
            .flatMap { shard.partition($0.group)?.producer(producer)?.coordinatorEpoch }
        return TransactionMarker(
            producerID: producer,
            producerEpoch: ProducerEpoch(marker.producerEpoch),
            verdict: marker.transactionResult ? .commit : .abort,
            // A later one would fence off the coordinator itself.
            coordinatorEpoch: min(marker.coordinatorEpoch, known ?? -1),
            timestamp: wallTime,
            isEpochOwn: false
        )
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
    fileprivate mutating func show(_ record: TransactionRecord) {
        transactionState = record.phase.name
        transactionTimeoutMs = record.timeout
        transactionStartTimeMs = record.startedAt
        producerID = record.producer.number
        producerEpoch = record.epoch.number
        for place in record.partitions {
            if topics.last?.name == place.topic {
                topics[topics.count - 1].partitions.append(place.partition)
            } else {
                topics.append(
                    DescribeTransactionsResponse.Topic(
                        name: place.topic,
                        partitions: [place.partition]
                    )
                )
            }
        }
    }
}

extension WriteTxnMarkersResponse {
    /// One code for each partition, in their order.
    fileprivate init(_ request: WriteTxnMarkersRequest, _ codes: [KafkaErrorCode]) {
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
