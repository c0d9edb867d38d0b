import MartletController
import MartletGroups
import MartletKafkaFront
import MartletKafkaWire
import MartletModel
import MartletStreams
import Testing

@testable import MartletStorage

/// Whom consumers read from: the leader, even one that has just been elected, or a replica in their own rack
/// (KIP-392).
@Suite(.shards(1, 3)) struct ReplicaReadTests {
    private let cluster = BrokerCluster()
    private let group: GroupID
    private let leader: Broker
    private let follower: Broker

    /// A topic with a replica on every node, and one record.
    init() throws {
        let topic = CreateTopicsRequest.Topic(name: "near", numPartitions: 1, replicationFactor: 3)
        let created: CreateTopicsResponse = try cluster.ask(
            cluster.brokers[0],
            CreateTopicsRequest(topics: [topic]),
            version: 7
        )
        try #require(created.topics.first?.errorCode == KafkaErrorCode.none)
        cluster.pass(milliseconds: 2_000)
        let record = cluster.brokers[0].shard.metadata?.topic(named: "near")
        group = try #require(record?.partitions.first?.group)
        let leader = try #require(cluster.leader(of: group))
        self.leader = leader
        follower = try #require(cluster.brokers.first { $0 !== leader })
        try Self.produce(to: leader, cluster)
        cluster.pass(milliseconds: 500)
    }

    private static var record: ProduceRequest {
        var batch = BatchBuilder()
        batch.add(key: nil, value: "a", timestamp: Broker.wallTime)
        return ProduceRequest(batch.batch, to: "near")
    }

    private static func produce(to leader: Broker, _ cluster: BrokerCluster) throws {
        let produced: ProduceResponse = try cluster.ask(leader, record, version: 9)
        try #require(produced.topics.first?.partitions.first?.errorCode == KafkaErrorCode.none)
    }

    /// Another record, of which only the leader knows that it is committed.
    private func produceUnheard() throws {
        try Client(leader).send(Self.record, version: 9)
        cluster.settle { leader.owner(of: group).partition(group)?.highWatermark == Offset(2) }
        for broker in cluster.brokers {
            let end = broker.owner(of: group).partition(group)?.highWatermark
            try #require(end == Offset(broker === leader ? 2 : 1))
        }
    }

    private func fetch(
        from broker: Broker,
        offset: Int64 = 0,
        rack: String
    ) throws -> FetchResponse.Partition {
        let request = request(offset: offset, rack: rack)
        let response: FetchResponse = try cluster.ask(broker, request, version: 11)
        return try #require(response.topics.first?.partitions.first)
    }

    private func request(offset: Int64, rack: String = "") -> FetchRequest {
        let partition = FetchRequest.Partition(
            index: 0,
            fetchOffset: offset,
            partitionMaxBytes: 1 << 20
        )
        return FetchRequest(
            maxWaitMs: 100,
            minBytes: 1,
            topics: [FetchRequest.Topic(name: "near", partitions: [partition])],
            rackID: rack
        )
    }

    private func number(of broker: Broker) -> Int32? {
        broker.shard.metadata?.node(broker.shard.node)?.broker.number
    }

    @Test func theLeaderSendsAConsumerToItsRack() throws {
        let sent = try fetch(from: leader, rack: follower.rack)
        #expect(sent.preferredReadReplica == number(of: follower))
        #expect(sent.records?.isEmpty == true)
        let here = try fetch(from: follower, rack: follower.rack)
        #expect(here.errorCode == .none)
        #expect(here.records?.isEmpty == false)
        #expect(here.highWatermark == 1)
    }

    @Test func aFetchThatExpiresWhileTheNodeCatchesUpFailsAndRevealsNoOffsets() throws {
        let client = Client(leader)
        var waiting = request(offset: 1)
        waiting.maxWaitMs = 300
        let correlation = try client.send(waiting, version: 11)
        cluster.settle()
        let control = try #require(leader.shard.engine.replicas[.control])
        leader.shard.engine.readiness.didFallBehind(control)
        control.catchUp.mayBeDeposed = true
        control.catchUp.target = (LogIndex(1_000_000), .zero)
        cluster.pass(milliseconds: 500)
        try #require(leader.shard.readiness == .catchingUp)
        let response: FetchResponse? = try client.answer(version: 11, correlation: correlation)
        let partition = try #require(response?.topics.first?.partitions.first)
        #expect(partition.errorCode == .notLeaderOrFollower)
        #expect(partition.highWatermark == -1)
    }

    @Test func othersReadFromTheLeader() throws {
        for rack in ["", leader.rack, "nowhere"] {
            let found = try fetch(from: leader, rack: rack)
            #expect(found.preferredReadReplica == -1)
            #expect(found.records?.isEmpty == false)
        }
        #expect(try fetch(from: follower, rack: "").errorCode == .notLeaderOrFollower)
    }

    /// librdkafka may be left with the former leader when its own replica has become the next.
    @Test func aFollowerSendsAConsumerOfTheLeadersRackThere() throws {
        let sent = try fetch(from: follower, rack: leader.rack)
        #expect(sent.errorCode == .none)
        #expect(sent.preferredReadReplica == number(of: leader))
        #expect(sent.records?.isEmpty == true)
    }

    @Test func aFollowerServesConsumersOfOtherRacksToThePartitionsEnd() throws {
        try produceUnheard()
        let third = try #require(cluster.brokers.first { $0 !== leader && $0 !== follower })
        for rack in [third.rack, "nowhere"] {
            let found = try fetch(from: follower, offset: 1, rack: rack)
            #expect(found.errorCode == .none)
            #expect(found.preferredReadReplica == -1)
            #expect(found.records?.isEmpty == false)
            #expect(found.highWatermark == 2)
        }
    }

    @Test func aFollowerDoesNotTakeItsOwnEndForThePartitions() throws {
        try produceUnheard()
        let found = try fetch(from: follower, offset: 1, rack: follower.rack)
        #expect(found.errorCode == .none)
        #expect(found.records?.isEmpty == false)
        #expect(found.highWatermark == 2)
    }

    @Test func beyondTheEndIsNothing() throws {
        for broker in [leader, follower] {
            let beyond = try fetch(from: broker, offset: 5, rack: broker.rack)
            #expect(beyond.errorCode == .offsetOutOfRange)
        }
    }

    @Test func whoHearsNoLeaderSendsItsConsumersBack() throws {
        cluster.isolate(follower.shard.node)
        cluster.pass(milliseconds: 5_000)
        #expect(try fetch(from: follower, rack: follower.rack).errorCode == .notLeaderOrFollower)
        #expect(try fetch(from: leader, rack: follower.rack).preferredReadReplica == -1)
    }

    /// What the last leader has acknowledged it may have without knowing that it is committed: a client that is
    /// told that there is nothing more would stop before it.
    @Test(arguments: [0, 1] as [Int64])
    func whoHasJustBeenElectedIsReadFromOnceItServes(offset: Int64) throws {
        try produceUnheard()
        let elected = try cluster.elect(group)
        #expect(elected.owner(of: group).partition(group)?.highWatermark == Offset(1))
        let client = Client(elected)
        try client.send(request(offset: offset), version: 11)
        for _ in 0..<3 {
            elected.passTick()
            elected.turn()
        }
        #expect(try client.answer(version: 11) as FetchResponse? == nil)
        cluster.rejoin(elected.shard.node)
        cluster.pass(milliseconds: 500)
        let answer: FetchResponse? = try client.answer(version: 11)
        let found = try #require(answer?.topics.first?.partitions.first)
        #expect(found.errorCode == .none)
        #expect(found.records?.isEmpty == false)
        #expect(found.highWatermark == 2)
    }

    /// One that was elected and can commit nothing lets its clients go when it gives up.
    @Test func whoIsElectedInVainSendsItsReadersAway() throws {
        let elected = try cluster.elect(group)
        let client = Client(elected)
        try client.send(request(offset: 0), version: 11)
        while elected.owner(of: group).status(group)?.isLeader == true {
            elected.pass(milliseconds: 50)
        }
        elected.pass(milliseconds: 200)
        let answer: FetchResponse? = try client.answer(version: 11)
        #expect(answer?.topics.first?.partitions.first?.errorCode == .notLeaderOrFollower)
    }

    /// Told that another leads, clients would look for that one; and librdkafka 2.16 may hang for ever
    /// (confluentinc/librdkafka#5476).
    @Test func whoAsksAnElectedLeaderForOffsetsWaitsUntilItServes() throws {
        let elected = try cluster.elect(group)
        let epochs = OffsetForLeaderEpochRequest(topics: [
            .init(name: "near", partitions: [.init(index: 0, leaderEpoch: 1)])
        ])
        let ends = ListOffsetsRequest(topics: [
            .init(name: "near", partitions: [.init(index: 0, timestamp: -1)])
        ])
        let clients = [Client(elected), Client(elected)]
        try clients[0].send(epochs, version: 4)
        try clients[1].send(ends, version: 7)
        elected.turn()
        #expect(try clients[0].answer(version: 4) as OffsetForLeaderEpochResponse? == nil)
        #expect(try clients[1].answer(version: 7) as ListOffsetsResponse? == nil)
        cluster.rejoin(elected.shard.node)
        cluster.pass(milliseconds: 500)
        let epoch: OffsetForLeaderEpochResponse? = try clients[0].answer(version: 4)
        #expect(epoch?.topics.first?.partitions.first?.errorCode == KafkaErrorCode.none)
        let end: ListOffsetsResponse? = try clients[1].answer(version: 7)
        #expect(end?.topics.first?.partitions.first?.offset == 1)
    }

    /// By the epoch a client that has heard of the next leader knows these news for old (KIP-320).
    @Test func whoKnowsNoLeaderNamesTheEpochOfTheLast() throws {
        let term = try #require(leader.owner(of: group).servingTerm(group))
        cluster.isolate(leader.shard.node)
        cluster.pass(milliseconds: 3_000)
        let answer: MetadataResponse = try cluster.ask(
            leader,
            MetadataRequest(topics: nil),
            version: 12
        )
        let partition = try #require(answer.topics.first?.partitions.first)
        #expect(partition.errorCode == .leaderNotAvailable)
        #expect(partition.leaderEpoch == Int32(term.number))
    }
}
