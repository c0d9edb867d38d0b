import MartletCheckers
import MartletGroups
import MartletKafkaWire
import MartletModel
import Testing

/// A producer whose transactions have a record in each partition and an offset; it aborts every third.
///
/// It asks whom any node takes for the leader, and again until it has succeeded. A request that it has
/// given up stays under way.
final class Teller {
    private enum Step {
        case add
        case write(ProduceRequest, partition: Int)
        case addGroup
        case commitOffset
        case end(isCommitted: Bool)
    }

    private static let patienceTicks = 12

    /// Any other would end a real client's transaction, for which there is no reason here.
    private static let retriable: [KafkaErrorCode] = [
        .notLeaderOrFollower, .notEnoughReplicas, .requestTimedOut, .notCoordinator,
        .coordinatorNotAvailable, .coordinatorLoadInProgress, .concurrentTransactions,
    ]

    let name: String
    let coordinator: GroupID
    let groupCoordinator: GroupID

    /// The values of the transactions that it was told are committed.
    private(set) var committed: [String] = []
    private var committedOffset: Int64 = -1

    private let cluster: BrokerCluster
    private let consumerGroup: ByteSlice
    private var producer: Transactor
    private var transactionCount: Int64 = 0
    private var steps: [Step] = []
    private var call: (client: Client, ticks: Int)?

    init(_ name: String, _ age: Transactor.Age, in cluster: BrokerCluster) throws {
        self.name = name
        self.cluster = cluster
        producer = Transactor(ByteSlice(name), age)
        coordinator = try cluster.group(coordinating: producer.id)
        consumerGroup = ByteSlice("readers of \(name)")
        groupCoordinator = try cluster.group(coordinating: consumerGroup)
        let leader = try #require(cluster.leader(of: coordinator))
        producer.become(try cluster.ask(leader, producer.initProducer, version: 4))
    }

    var isIdle: Bool { steps.isEmpty }

    private var value: String { "\(name) \(transactionCount)" }

    func begin() {
        transactionCount += 1
        if producer.age == .old { steps.append(.add) }
        for partition in 0..<3 {
            let request = producer.produce(value, to: "orders", partition: Int32(partition))
            steps.append(.write(request, partition: partition))
        }
        steps += producer.age == .old ? [.addGroup, .commitOffset] : [.commitOffset]
        steps.append(.end(isCommitted: transactionCount % 3 != 0))
    }

    /// What it does in one tick.
    func act(_ random: inout SeededNumbers) throws {
        try listen()
        guard call == nil, let step = steps.first,
            let asked = cluster.brokers.randomElement(using: &random),
            let leader = asked.shard.leader(of: try group(of: step))
        else { return }
        let client = Client(cluster[leader.node])
        switch step {
        case .add: try client.send(producer.add("orders", [0, 1, 2]), version: 3)
        case .write(let request, _): try client.send(request, version: producer.produceVersion)
        case .addGroup: try client.send(producer.add(group: consumerGroup), version: 3)
        case .commitOffset:
            let request = producer.commitOffset(transactionCount, of: "orders", for: consumerGroup)
            try client.send(request, version: producer.offsetsVersion)
        case .end(let isCommitted):
            try client.send(producer.end(isCommitted), version: producer.endVersion)
        }
        call = (client, 0)
    }

    /// Whether its consumer group has the offset of its last commit, and none that is undecided.
    func findsItsOffset() throws -> Bool {
        guard let leader = cluster.leader(of: groupCoordinator) else { return false }
        let request = OffsetFetchRequest(stableOffsetOf: "orders", for: consumerGroup)
        let answer: OffsetFetchResponse = try cluster.ask(leader, request, version: 8)
        guard let found = answer.groups.first?.topics.first?.partitions.first else { return false }
        return found.errorCode == .none && found.committedOffset == committedOffset
    }

    private func group(of step: Step) throws -> GroupID {
        switch step {
        case .write(_, let partition): try cluster.group(ofPartition: partition)
        case .commitOffset: groupCoordinator
        case .add, .addGroup, .end: coordinator
        }
    }

    private func listen() throws {
        guard let (client, ticks) = call, let step = steps.first else { return }
        guard let code = try answer(to: step, client) else {
            call = client.isOpen && ticks < Self.patienceTicks ? (client, ticks + 1) : nil
            return
        }
        call = nil
        if code == .none {
            steps.removeFirst()
        } else if !Self.retriable.contains(code) {
            Issue.record("\(code) in transaction \(value), \(steps.count) steps before its end")
        }
    }

    private func answer(to step: Step, _ client: Client) throws -> KafkaErrorCode? {
        switch step {
        case .add:
            let answer: AddPartitionsToTxnResponse? = try client.answer(version: 3)
            return answer?.topics.first?.partitions.first?.errorCode
        case .write:
            let answer: ProduceResponse? = try client.answer(version: producer.produceVersion)
            return answer?.topics.first?.partitions.first?.errorCode
        case .addGroup:
            let answer: AddOffsetsToTxnResponse? = try client.answer(version: 3)
            return answer?.errorCode
        case .commitOffset:
            let answer: TxnOffsetCommitResponse? = try client.answer(
                version: producer.offsetsVersion
            )
            return answer?.topics.first?.partitions.first?.errorCode
        case .end(let isCommitted):
            let answer: EndTxnResponse? = try client.answer(version: producer.endVersion)
            guard let answer, answer.errorCode == .none else { return answer?.errorCode }
            producer.goOn(answer)
            if isCommitted {
                committed.append(value)
                committedOffset = transactionCount
            }
            return answer.errorCode
        }
    }
}
