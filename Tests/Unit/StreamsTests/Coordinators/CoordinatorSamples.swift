import MartletModel

@testable import MartletStreams

/// A command of each kind, with all its fields; the fuzzer begins with them, too.
enum CoordinatorSamples {
    static let place = TopicPartition(topic: "t", partition: 3)

    static let commands: [CoordinatorCommand] = [
        .commitOffsets(
            group: "g",
            [
                OffsetCommit(
                    place: place,
                    offset: Offset(1 << 40),
                    leaderEpoch: LeaderEpoch(4),
                    metadata: "note"
                ),
                OffsetCommit(
                    place: TopicPartition(topic: .empty, partition: -1),
                    offset: Offset(-1)
                ),
            ]
        ),
        .storeGroup("g", record(members: 3)),
        .storeGroup("h", record(members: 0)),
        .deleteOffsets(group: "g", [place]),
        .expireOffsets(group: "g", [place], retention: 7 * 86_400_000),
        .deleteGroups(["g", .empty]),
        .pendOffsets(
            group: "g",
            OffsetsInTransaction(
                producer: ProducerID(9),
                epoch: ProducerEpoch(2),
                commits: [OffsetCommit(place: place, offset: Offset(3), metadata: "pending")],
                stamp: TransactionStamp(4)
            )
        ),
        .endOffsets(
            group: "h",
            OffsetsMarker(
                producer: ProducerID(8),
                epoch: ProducerEpoch(1),
                isCommitted: true,
                stamp: TransactionStamp(5)
            )
        ),
        .changeConsumers(group: "consumers", consumers),
        .takeProducers(count: 1_000),
        .storeTransaction("x", transaction),
        .forgetTransaction("x", retention: 5), .forgetProducers([ProducerID(8)], retention: 5),
        .advanceTime,
        .changeConsumers(
            group: "consumers",
            ConsumerGroupChange(epoch: 6, assignmentEpoch: 6, changed: [], removed: ["b"])
        ),
    ]

    static var consumers: ConsumerGroupChange {
        var member = ConsumerMember(id: "a")
        member.instance = "i"
        member.rack = "r"
        member.clientID = "client"
        member.rebalanceTimeout = 30_000
        member.subscription = ["t", "u"]
        member.assignor = "range"
        member.epoch = 4
        member.formerEpoch = 3
        member.assigned = [place]
        member.revoked = [place]
        member.target = [place, place]
        return ConsumerGroupChange(
            epoch: 5,
            assignmentEpoch: 4,
            topics: [CatalogTopic(name: "t", id: "T", partitionCount: 4)],
            changed: [member, ConsumerMember(id: "b")],
            removed: ["c"]
        )
    }

    static var transaction: TransactionRecord {
        var record = TransactionRecord(producer: ProducerID(9), timeout: 60_000)
        record.version = 1
        record.epoch = ProducerEpoch(2)
        record.formerProducer = ProducerID(7)
        record.formerEpoch = ProducerEpoch(1)
        record.nextProducer = ProducerID(10)
        record.phase = .prepareCommit
        record.raisesEpoch = true
        record.partitions = [place]
        record.groups = ["g"]
        record.startedAt = 1_700_000_000_000
        record.startTime = GroupTime(3)
        record.time = GroupTime(4)
        return record
    }

    static func record(members count: Int) -> GroupRecord {
        GroupRecord(
            protocolType: "consumer",
            generation: GroupGeneration(7),
            protocolName: count == 0 ? nil : "range",
            leader: count == 0 ? nil : "m0",
            members: (0..<count).map { number in
                GroupMemberRecord(
                    id: ByteSlice("m\(number)"),
                    instance: number == 1 ? "i1" : nil,
                    clientID: "client",
                    clientHost: "/127.0.0.1",
                    sessionTimeout: 45_000,
                    rebalanceTimeout: 300_000,
                    subscription: ByteSlice([UInt8](repeating: 7, count: 300)),
                    assignment: "a"
                )
            }
        )
    }

    static func chunks(of state: CoordinatorState) -> [ByteSlice] {
        var chunks = CoordinatorChunks(state)
        var all: [ByteSlice] = []
        while let chunk = chunks.next() { all.append(chunk) }
        return all
    }
}
