internal import MartletEnvironment
internal import MartletEtcdWire
internal import MartletKafkaWire
internal import MartletModel
internal import MartletStreams

/// The applications whose keys and transactions are backed up; each ends with a success after the faults.
final class LedgerWriters: SimulationComponent {
    private typealias Producer = (id: Int64, epoch: Int16)

    let context: SimulationContext
    private let network: ClientNetwork
    private let ledger: WriteLedger

    init(_ network: ClientNetwork, ledger: WriteLedger) {
        context = network.context
        self.network = network
        self.ledger = ledger
    }

    func putKeys(as name: String) async throws {
        let etcd = EtcdClient(network, name: name)
        for number in 0... {
            try await Runtime.sleep(for: .milliseconds(Runtime.random(in: 1...120)))
            let key = ByteSlice("\(name)/\(number)")
            let (node, began) = (network.cluster.anyReachableNode, now)
            let response = try await etcd.response(to: PutRequest(key: key, value: key), from: node)
            guard let revision = response?.header?.revision else { continue }
            record(.put(key, revision: revision), since: began)
            guard isFaulty else { return }
        }
    }

    func produceEvents() async throws {
        let kafka = KafkaClient(network, name: "event producer")
        for number in 0... {
            try await Runtime.sleep(for: .milliseconds(Runtime.random(in: 1...40)))
            var builder = BatchBuilder()
            let timestamp = Runtime.random(in: 0...2 * context.wallMilliseconds)
            builder.add(key: nil, value: ByteSlice("\(number)"), timestamp: timestamp)
            let partition = TopicPartition(
                topic: ByteSlice(WriteLedger.eventTopic),
                partition: Int32(number % WriteLedger.partitionCount)
            )
            let began = now
            let answer = try await kafka.answer(
                to: .produce(partition, builder.batch, transactionalID: nil)
            )
            guard case .produced(let result) = answer, result.errorCode == .none else { continue }
            record(.event(number), since: began)
            guard isFaulty else { return }
        }
    }

    private func record(_ item: WriteLedger.Write.Item, since began: UInt64) {
        ledger.writes.append(WriteLedger.Write(item: item, began: began, acknowledged: now))
    }

    /// The group's name is also the transactional ID.
    func runTransactions(of group: ByteSlice) async throws {
        let kafka = KafkaClient(network, name: "producer \(group)")
        var producer: Producer?
        while true {
            try await Runtime.sleep(for: .milliseconds(Runtime.random(in: 1...60)))
            if let current = producer {
                producer = try await transact(as: current, of: group, kafka)
                if producer != nil, !isFaulty { return }
            } else {
                let request = InitProducerIDRequest(
                    transactionalID: group,
                    transactionTimeoutMs: 3_000
                )
                let key = CoordinatorKey(name: group, isTransactional: true)
                producer = try await kafka.response(to: request, at: key).map {
                    ($0.producerID, $0.producerEpoch)
                }
            }
        }
    }

    /// Returns the producer's next epoch, or nil if it leaves the transaction open and must start again.
    private func transact(
        as producer: Producer,
        of group: ByteSlice,
        _ kafka: KafkaClient
    ) async throws -> Producer? {
        let (number, topic) = (ledger.transactions.count, ByteSlice(WriteLedger.topic))
        ledger.transactions.append(WriteLedger.Transaction(group: group))
        var builder = BatchBuilder(
            attributes: BatchAttributes(isTransactional: true),
            producerID: ProducerID(producer.id),
            producerEpoch: ProducerEpoch(producer.epoch),
            baseSequence: 0
        )
        builder.add(key: nil, value: ByteSlice("\(number)"), timestamp: context.wallMilliseconds)
        for index in 0..<Int32(WriteLedger.partitionCount) {
            let partition = TopicPartition(topic: topic, partition: index)
            let answer = try await kafka.answer(
                to: .produce(partition, builder.batch, transactionalID: group)
            )
            guard case .produced(let result) = answer, result.errorCode == .none else { return nil }
            ledger.transactions[number].offsets.append(result.baseOffset)
            // Meanwhile, later transactions commit behind an open one.
            if Runtime.random(in: 0..<10) == 0 { try await Runtime.sleep(for: .milliseconds(200)) }
        }
        let offset = ledger.transactions[number].offsets[0]
        let commit = TxnOffsetCommitRequest(
            transactionalID: group,
            groupID: group,
            producerID: producer.id,
            producerEpoch: producer.epoch,
            topics: [.init(name: topic, partitions: [.init(index: 0, committedOffset: offset)])]
        )
        guard try await kafka.response(to: commit, at: CoordinatorKey(name: group)) != nil else {
            return nil
        }
        let commits = Runtime.random(in: 0..<4) > 0
        ledger.transactions[number].isCommitRequested = commits
        let end = EndTxnRequest(
            transactionalID: group,
            producerID: producer.id,
            producerEpoch: producer.epoch,
            committed: commits
        )
        let (key, began) = (CoordinatorKey(name: group, isTransactional: true), now)
        guard let ended = try await kafka.response(to: end, at: key) else { return nil }
        if commits { record(.transaction(number), since: began) }
        mark(commits ? .transactionCommitted : .transactionAborted)
        return (ended.producerID, ended.producerEpoch)
    }
}
