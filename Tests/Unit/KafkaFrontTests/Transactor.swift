import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

@testable import MartletKafkaFront

/// A transactional producer by hand: it says what a client would, in the versions that it is told.
struct Transactor {
    /// Of old clients, which say what they will write to; or of those that need not (KIP-890).
    enum Age {
        case old
        case new
    }

    let id: ByteSlice
    let age: Age
    var producer: Int64 = -1
    var epoch: Int16 = -1
    var sequences: [String: Int32] = [:]

    init(_ id: ByteSlice = "x", _ age: Age = .new) {
        self.id = id
        self.age = age
    }

    var initProducer: InitProducerIDRequest {
        InitProducerIDRequest(transactionalID: id, transactionTimeoutMs: 60_000)
    }

    mutating func become(_ answer: InitProducerIDResponse) {
        producer = answer.producerID
        epoch = answer.producerEpoch
        sequences = [:]
    }

    func add(_ topic: String, _ partitions: [Int32] = [0]) -> AddPartitionsToTxnRequest {
        AddPartitionsToTxnRequest(
            transactionalID: id,
            producerID: producer,
            producerEpoch: epoch,
            topics: [
                AddPartitionsToTxnRequest.Topic(name: ByteSlice(topic), partitions: partitions)
            ]
        )
    }

    func add(group: ByteSlice) -> AddOffsetsToTxnRequest {
        AddOffsetsToTxnRequest(
            transactionalID: id,
            producerID: producer,
            producerEpoch: epoch,
            groupID: group
        )
    }

    mutating func produce(
        _ value: String,
        to topic: String,
        partition: Int32 = 0
    ) -> ProduceRequest {
        let place = "\(topic) \(partition)"
        let sequence = sequences[place, default: 0]
        sequences[place] = sequence + 1
        var builder = BatchBuilder(
            attributes: BatchAttributes(isTransactional: true),
            producerID: ProducerID(producer),
            producerEpoch: ProducerEpoch(epoch),
            baseSequence: sequence
        )
        builder.add(key: nil, value: ByteSlice(value), timestamp: Broker.wallTime)
        return ProduceRequest(
            builder.batch,
            to: ByteSlice(topic),
            partition: partition,
            transactionalID: id
        )
    }

    var produceVersion: Int16 { age == .old ? 9 : 12 }
    var offsetsVersion: Int16 { age == .old ? 3 : 5 }
    var endVersion: Int16 { age == .old ? 3 : 5 }

    func end(_ isCommitted: Bool) -> EndTxnRequest {
        EndTxnRequest(
            transactionalID: id,
            producerID: producer,
            producerEpoch: epoch,
            committed: isCommitted
        )
    }

    /// With an epoch to each transaction the next one begins.
    mutating func goOn(_ answer: EndTxnResponse) {
        guard age == .new else { return }
        producer = answer.producerID
        epoch = answer.producerEpoch
        sequences = [:]
    }

    func commitOffset(
        _ offset: Int64,
        of topic: String,
        for group: ByteSlice
    ) -> TxnOffsetCommitRequest {
        TxnOffsetCommitRequest(
            transactionalID: id,
            groupID: group,
            producerID: producer,
            producerEpoch: epoch,
            topics: [
                TxnOffsetCommitRequest.Topic(
                    name: ByteSlice(topic),
                    partitions: [
                        TxnOffsetCommitRequest.Partition(index: 0, committedOffset: offset)
                    ]
                )
            ]
        )
    }
}

extension OffsetFetchRequest {
    /// Of the topic's first partition.
    init(stableOffsetOf topic: ByteSlice, for group: ByteSlice) {
        self.init(
            groups: [Group(groupID: group, topics: [Topic(name: topic, partitions: [0])])],
            requireStable: true
        )
    }
}

// A conversation with a cluster of one.
extension Transactor {
    mutating func begin(_ client: Client) throws {
        let answer: InitProducerIDResponse = try client.ask(initProducer, version: 4)
        try #require(answer.errorCode == .none)
        become(answer)
    }

    /// What became of a record; old clients tell the coordinator first.
    mutating func write(
        _ value: String,
        to topic: String = "orders",
        _ client: Client
    ) throws -> KafkaErrorCode {
        if age == .old {
            let added: AddPartitionsToTxnResponse = try client.ask(add(topic), version: 3)
            let code = try #require(added.topics.first?.partitions.first?.errorCode)
            guard code == .none else { return code }
        }
        return try send(produce(value, to: topic), client)
    }

    func send(_ request: ProduceRequest, _ client: Client) throws -> KafkaErrorCode {
        let answer: ProduceResponse = try client.ask(request, version: produceVersion)
        return try #require(answer.topics.first?.partitions.first?.errorCode)
    }

    @discardableResult
    mutating func end(_ isCommitted: Bool, _ client: Client) throws -> KafkaErrorCode {
        let answer: EndTxnResponse = try client.ask(end(isCommitted), version: endVersion)
        if answer.errorCode == .none { goOn(answer) }
        return answer.errorCode
    }
}

/// The values that a reader of one partition finds, and what was aborted among them.
struct Reading: Equatable {
    var values: [String] = []
    var aborted: [Int64] = []
    var lastStableOffset: Int64 = -1
    var highWatermark: Int64 = -1

    /// The values that are left when a consumer has dropped those of aborted transactions.
    var committed: [String] = []

    /// Without the markers.
    init(_ response: FetchResponse) throws {
        let partition = try #require(response.topics.first?.partitions.first)
        try #require(partition.errorCode == .none)
        lastStableOffset = partition.lastStableOffset
        aborted = (partition.abortedTransactions ?? []).map(\.firstOffset)
        highWatermark = partition.highWatermark
        var aborting: Set<ProducerID> = []
        var rest = try #require(partition.records).joined
        while let count = RecordBatch.byteCount(atStartOf: rest) {
            let batch = try RecordBatch(rest[0..<count])
            let header = batch.header
            if aborted.contains(header.baseOffset.number) { aborting.insert(header.producerID) }
            if header.attributes.isControl { aborting.remove(header.producerID) }
            var reader = try #require(batch.records)
            while !header.attributes.isControl, let record = try reader.next() {
                let value = "\(record.value ?? "-")"
                values.append(value)
                if !aborting.contains(header.producerID) { committed.append(value) }
            }
            rest = rest[count..<rest.count]
        }
    }

    static func request(
        _ topic: String,
        _ partition: Int32 = 0,
        isCommitted: Bool = true
    ) -> FetchRequest {
        FetchRequest(
            maxWaitMs: 0,
            minBytes: 1,
            isolationLevel: isCommitted ? 1 : 0,
            topics: [
                FetchRequest.Topic(
                    name: ByteSlice(topic),
                    partitions: [
                        FetchRequest.Partition(index: partition, partitionMaxBytes: 1 << 20)
                    ]
                )
            ]
        )
    }
}
