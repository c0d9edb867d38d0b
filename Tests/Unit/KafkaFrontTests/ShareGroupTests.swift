import MartletController
import MartletGroups
import MartletKafkaWire
import MartletModel
import MartletNodeRuntime
import MartletStreams
import Testing

@testable import MartletKafkaFront

/// Share groups as clients see them.
@Suite(.shards(1, 3)) struct ShareGroupTests {
    private struct Queue {
        let broker: Broker
        let admin: Client

        init(
            on broker: Broker = Broker(),
            partitions: Int32 = 1,
            topic: [String: String] = [:],
            _ settings: [String: String] = [:]
        ) throws {
            self.broker = broker
            broker.shard.propose(.coordinatorsFounded)
            try broker.create("jobs", partitions: partitions, topic)
            admin = Client(broker)
            if !settings.isEmpty { try #require(try admin.configure(settings) == .none) }
        }

        /// Writes one batch.
        func produce(_ count: Int, partition: Int32 = 0, size: Int = 1, age: Int64 = 0) throws {
            var builder = BatchBuilder()
            for number in 0..<count {
                let value = ByteSlice(String(repeating: "\(number % 10)", count: size))
                builder.add(key: "key", value: value, timestamp: Broker.wallTime - age)
            }
            let request = ProduceRequest(builder.batch, to: "jobs", partition: partition)
            let response: ProduceResponse = try admin.ask(request, version: 9)
            try #require(response.errorCodes == [])
        }

        /// Lets the dead-letter writer and its workers run.
        func pass(milliseconds: Int) {
            for _ in 0..<milliseconds / 100 {
                broker.pass(milliseconds: 100)
                admin.runWorkers()
            }
        }

        func addPartition() throws {
            let request = CreatePartitionsRequest(
                topics: [.init(name: "jobs", count: 2, assignments: nil)]
            )
            let response: CreatePartitionsResponse = try admin.ask(request, version: 3)
            try #require(response.errorCodes == [])
            broker.pass(milliseconds: 500)
        }

        func stored(_ index: Int = 0) throws -> Partition {
            let id = try #require(broker.shard.metadata?.topic(named: "jobs")).partitions[index]
                .group
            return try #require(broker.owner(of: id).partition(id))
        }

        func deleteGroup() throws -> [KafkaErrorCode] {
            (try admin.ask(DeleteGroupsRequest(groups: ["workers"]), version: 2)
                as DeleteGroupsResponse)
                .errorCodes
        }

        func reset(to offset: Int64) throws -> [KafkaErrorCode] {
            let topic = AlterShareGroupOffsetsRequest.Topic(
                name: "jobs",
                partitions: [.init(index: 0, startOffset: offset)]
            )
            let request = AlterShareGroupOffsetsRequest(groupID: "workers", topics: [topic])
            return (try admin.ask(request, version: 0) as AlterShareGroupOffsetsResponse).errorCodes
        }
    }

    @Test func membersGetDisjointRecordsAndDecideOnEach() throws {
        let queue = try Queue()
        let (a, b) = (try ShareClient(queue.broker), try ShareClient(queue.broker, "b"))
        try queue.produce(5)
        try queue.produce(5)
        #expect(try a.fetch(3) == ["0-2#1"])
        #expect(try b.fetch(3, isExact: false) == ["3-9#1"])
        #expect(try a.acknowledge(0...3, .accept) == .invalidRecordState)
        #expect(try a.acknowledge(0...2, .accept, .release, .reject) == .none)
        #expect(try a.acknowledge(0...0, .accept) == .invalidRecordState)
        #expect(try b.fetch() == ["1-1#2"])
        queue.pass(milliseconds: 200)
        #expect(try queue.admin.progress() == [1, 8])
    }

    @Test func aHalfRestoredTopicDeliversNothing() throws {
        let queue = try Queue()
        let member = try ShareClient(queue.broker)
        try queue.produce(1)
        let source = TopicSetting(name: "import.source", value: "backup:replace:1:1")
        for isRestoring in [true, false] {
            let (added, removed) = isRestoring ? ([source], [String]()) : ([], [source.name])
            queue.broker.shard.propose(
                .topicConfigured(topic: "jobs", settings: added, removed: removed)
            )
            queue.pass(milliseconds: 500)
            #expect(try member.fetch() == (isRestoring ? [] : ["0-0#1"]))
        }
    }

    @Test func aMemberThatPollsRarelyAndNeverWaitsGetsRecords() throws {
        let queue = try Queue()
        let member = try ShareClient(queue.broker)
        try queue.produce(1)
        queue.broker.pass(milliseconds: 5_000)
        #expect(try member.fetch() == ["0-0#1"])
    }

    @Test func aWaitingFetchWakesForNewAndReleasedRecords() throws {
        let queue = try Queue(partitions: 3)
        let (a, b) = (try ShareClient(queue.broker), try ShareClient(queue.broker, "b"))
        try a.client.send(a.request(wait: 10_000), version: 2)
        #expect(try a.client.answer(version: 2) as ShareFetchResponse? == nil)
        try queue.produce(2)
        #expect((try a.client.answer(version: 2) as ShareFetchResponse?)?.ranges == ["0-1#1"])
        try b.client.send(b.request(wait: 10_000), version: 2)
        a.client.channel.disconnect()
        a.client.settle()
        #expect((try b.client.answer(version: 2) as ShareFetchResponse?)?.ranges == ["0-1#2"])
    }

    @Test func oneBudgetCoversAllPartitionsAndNoneStarves() throws {
        let queue = try Queue(partitions: 3)
        let member = try ShareClient(queue.broker)
        for partition: Int32 in 0..<3 { try queue.produce(10, partition: partition) }
        for _ in 0..<3 { #expect(try member.fetch(4) == ["0-3#1"]) }
        #expect(try member.fetch(8).sorted() == ["4-5#1", "4-9#1"])
    }

    @Test func locksExpireUnlessTheyAreRenewed() throws {
        let queue = try Queue(["share.record.lock.duration.ms": "1000"])
        let (a, b) = (try ShareClient(queue.broker), try ShareClient(queue.broker, "b"))
        try queue.produce(2)
        #expect(try a.fetch() == ["0-1#1"])
        queue.pass(milliseconds: 700)
        #expect(try a.acknowledge(1...1, .renew) == .none)
        try b.client.send(b.request(wait: 10_000), version: 2)
        queue.pass(milliseconds: 600)
        #expect((try b.client.answer(version: 2) as ShareFetchResponse?)?.ranges == ["0-0#2"])
        #expect(try a.acknowledge(0...0, .accept) == .invalidRecordState)
        #expect(try a.acknowledge(1...1, .accept) == .none)
    }

    @Test func aSlowRecordTakesOnlyItsOwnLock() throws {
        let queue = try Queue(["share.partition.max.record.locks": "3"])
        let member = try ShareClient(queue.broker)
        try queue.produce(10)
        #expect(try member.fetch(isExact: false) == ["0-2#1"])
        #expect(try member.fetch() == [])
        try member.acknowledge(1...2, .accept)
        #expect(try member.fetch() == ["3-4#1"])
    }

    @Test func aLastAttemptIsDeliveredAlone() throws {
        let queue = try Queue(["share.delivery.count.limit": "3"])
        let member = try ShareClient(queue.broker)
        try queue.produce(2)
        for count in 1...2 {
            #expect(try member.fetch() == ["0-1#\(count)"])
            try member.acknowledge(0...1, .release)
        }
        #expect(try member.fetch() == ["0-0#3"])
        try member.acknowledge(0...0, .release)
        #expect(try member.fetch() == ["1-1#3"])
    }

    @Test func deadLettersWaitForTheirTopicAndHoldBackRetention() throws {
        let queue = try Queue(
            topic: ["retention.ms": "2000"],
            ["errors.deadletterqueue.topic.name": "dead"]
        )
        let member = try ShareClient(queue.broker)
        try queue.produce(3)
        #expect(try member.fetch() == ["0-2#1"])
        try member.acknowledge(0...2, .accept, .reject, .accept)
        queue.broker.node.clock.milliseconds += 60_000
        queue.pass(milliseconds: 6_000)
        #expect(try queue.admin.progress() == [1, 1])
        try queue.broker.create("dead")
        queue.pass(milliseconds: 500)
        #expect(try queue.admin.committedValues(of: "dead") == ["1"])
        #expect(try queue.admin.progress() == [3, 0])
    }

    @Test func deletedRecordsAreSkipped() throws {
        let queue = try Queue()
        let member = try ShareClient(queue.broker)
        try queue.produce(6)
        #expect(try member.fetch(2) == ["0-1#1"])
        let deletion = DeleteRecordsRequest.Topic(
            name: "jobs",
            partitions: [.init(index: 0, offset: 4)]
        )
        let _: DeleteRecordsResponse = try queue.admin.ask(
            DeleteRecordsRequest(topics: [deletion], timeoutMs: 1_000),
            version: 2
        )
        #expect(try member.acknowledge(0...1, .accept, .release) == .none)
        #expect(try member.fetch() == ["4-5#1"])
    }

    @Test func aBacklogAndItsDeadLettersAreReadFromDisk() throws {
        let broker = Broker(recordMemoryBytes: 64 << 10, disk: try BrokerDisk())
        let queue = try Queue(on: broker, ["errors.deadletterqueue.topic.name": "dead"])
        try broker.create("dead")
        let member = try ShareClient(broker)
        for number in 0..<200 {
            try queue.produce(1, size: 1_000)
            if number % 10 == 0 { broker.pass(milliseconds: 50) }
        }
        let id = try #require(broker.shard.metadata?.topic(named: "jobs")?.partitions.first?.group)
        try #require(broker.owner(of: id).partition(id)?.memoryStartOffset ?? .zero > Offset(20))
        #expect(try member.fetch(10) == ["0-9#1"])
        #expect(try member.fetch(10) == ["10-19#1"])
        #expect(broker.owner(of: id).counters.recordReads == 1)
        try member.acknowledge(5...5, .reject)
        queue.pass(milliseconds: 300)
        #expect(try queue.admin.committedValues(of: "dead").map(\.count) == [1_000])
    }

    @Test func theSubscriptionSetsTheStartOffset() throws {
        let queue = try Queue()
        try queue.produce(2, age: 7_200_000)
        try queue.produce(3, age: 60_000)
        for (strategy, start) in [("earliest", 0), ("latest", 5), ("by_duration:PT1H", 2)] {
            try queue.admin.configure(group: strategy, ["share.auto.offset.reset": strategy])
            _ = try ShareClient(queue.broker, group: ByteSlice(strategy))
            #expect(try queue.admin.progress(of: ByteSlice(strategy))?.first == Int64(start))
        }
    }

    @Test(arguments: [nil, "latest", "by_duration:PT1H"])
    func anAddedPartitionIsDeliveredFromItsStart(strategy: String?) throws {
        let queue = try Queue(strategy.map { ["share.auto.offset.reset": $0] } ?? [:])
        _ = try ShareClient(queue.broker)
        try queue.addPartition()
        try queue.produce(3, partition: 1, age: 7_200_000)
        #expect(try queue.admin.progress(partition: 1) == [0, 3])
        let member = try ShareClient(queue.broker, "b")
        #expect(try member.fetchSoon() == ["0-2#1"])
    }

    @Test(arguments: [false, true])
    func latestSkipsNothingAfterTheSubscription(isTopicNew: Bool) throws {
        let queue = try Queue(["share.auto.offset.reset": "latest"])
        let topic: ByteSlice = isTopicNew ? "later" : "jobs"
        let join = ShareGroupHeartbeatRequest(
            groupID: "workers",
            memberID: "early",
            subscribedTopicNames: [topic]
        )
        #expect(
            (try queue.admin.ask(join, version: 1) as ShareGroupHeartbeatResponse).errorCodes == []
        )
        if isTopicNew { try queue.broker.create(topic.text) }
        #expect(try queue.admin.write("job", to: topic) == .none)
        #expect(try ShareClient(queue.broker, topic: topic).fetchSoon() == ["0-0#1"])
    }

    @Test func aGroupWithoutMembersStartsInAnAddedPartition() throws {
        let queue = try Queue()
        #expect(try queue.reset(to: 0) == [])
        try queue.addPartition()
        queue.broker.pass(milliseconds: 11_000)
        #expect(try queue.stored(1).shareGroupIDs.count == 1)
        #expect(try queue.deleteGroup() == [])
        #expect(try queue.stored(1).shareGroupIDs == [])
    }

    @Test func aGroupWithoutMembersStartsInARecreatedTopic() throws {
        let queue = try Queue()
        #expect(try queue.reset(to: 0) == [])
        let _: DeleteTopicsResponse = try queue.admin.ask(
            DeleteTopicsRequest(topicNames: ["jobs"]),
            version: 5
        )
        try queue.broker.create("jobs")
        try queue.produce(2)
        queue.broker.pass(milliseconds: 11_000)
        #expect(try queue.stored().shareGroupIDs.count == 1)
        #expect(try queue.admin.progress() == [0, 2])
        #expect(try queue.deleteGroup() == [])
        #expect(try queue.stored().shareGroupIDs == [])
    }

    @Test func abortedRecordsAreNoJobs() throws {
        let queue = try Queue()
        let member = try ShareClient(queue.broker)
        var producer = Transactor()
        try producer.begin(queue.admin)
        for commits in [false, true] {
            #expect(try producer.write("job", to: "jobs", queue.admin) == .none)
            #expect(try member.fetch() == [])
            #expect(try producer.end(commits, queue.admin) == .none)
        }
        #expect(try member.fetchSoon() == ["2-2#1"])
    }

    @Test func failingRecordsTakeSlowTurnsAndHoldUpNoOthers() throws {
        let queue = try Queue()
        let member = try ShareClient(queue.broker)
        try queue.produce(2)
        for count in 1...5 {
            #expect(try member.fetch() == ["0-1#\(count)"])
            try member.acknowledge(0...1, .release)
        }
        for (offset, count): (Int64, Int) in [(0, 6), (1, 6), (0, 7)] {
            queue.pass(milliseconds: 300)
            #expect(try member.fetch() == ["\(offset)-\(offset)#\(count)"])
            try member.acknowledge(offset...offset, .release)
            #expect(try member.fetch() == [])
        }
        try queue.produce(3)
        queue.pass(milliseconds: 300)
        #expect(try member.fetch() == ["2-4#1"])
        #expect(try member.fetch() == ["1-1#7"])
        try member.acknowledge(1...4, .accept)
        #expect(try member.fetch() == ["0-0#8"])
    }

    @Test func aDeadLetterTopicEndsARecordAfterFiveDeliveries() throws {
        let queue = try Queue(["errors.deadletterqueue.topic.name": "dead"])
        try queue.broker.create("dead")
        let member = try ShareClient(queue.broker)
        try queue.produce(1)
        for count in 1...5 {
            #expect(try member.fetch() == ["0-0#\(count)"])
            try member.acknowledge(0...0, .release)
        }
        queue.pass(milliseconds: 500)
        #expect(try queue.admin.committedValues(of: "dead") == ["0"])
        #expect(try member.fetch() == [])
    }

    @Test(arguments: [false, true])
    func onlyAChosenRetentionDeletesABacklog(isChosen: Bool) throws {
        let queue = try Queue(topic: isChosen ? ["retention.ms": "604800000"] : [:])
        try #require(
            try queue.broker.configure(["log.retention.check.interval.ms": "1000"]) == .none
        )
        for _ in 0..<3 { try queue.produce(1, age: 8 * 86_400_000) }
        #expect(try queue.reset(to: 1) == [])
        queue.pass(milliseconds: 6_000)
        #expect(try queue.stored().logStartOffset == Offset(isChosen ? 3 : 1))
        #expect(try queue.deleteGroup() == [])
        queue.pass(milliseconds: 3_000)
        #expect(try queue.stored().logStartOffset == Offset(3))
    }

    @Test(arguments: [false, true])
    func retentionWaitsForAGroupThatNeverFetched(hasLeft: Bool) throws {
        let queue = try Queue()
        for epoch: Int32 in hasLeft ? [0, -1] : [0] {
            let beat = ShareGroupHeartbeatRequest(
                groupID: "workers",
                memberID: "a",
                memberEpoch: epoch,
                subscribedTopicNames: epoch == 0 ? ["jobs"] : nil
            )
            let response: ShareGroupHeartbeatResponse = try queue.admin.ask(beat, version: 1)
            try #require(response.errorCodes == [])
        }
        try queue.addPartition()
        #expect(try queue.stored().shareGroupIDs.count == 1)
        for index: Int32 in 0...1 { try queue.produce(1, partition: index, age: 8 * 86_400_000) }
        queue.broker.pass(milliseconds: 11_000)
        try #require(
            try queue.broker.configure(["log.retention.check.interval.ms": "1000"]) == .none
        )
        queue.pass(milliseconds: 8_000)
        #expect(try (0...1).map { try queue.stored($0).logStartOffset } == [.zero, .zero])
        #expect(try ShareClient(queue.broker).fetch() == ["0-0#1", "0-0#1"])
    }

    @Test func progressChangesOnlyWhileTheGroupIsEmpty() throws {
        let queue = try Queue()
        let member = try ShareClient(queue.broker)
        try queue.produce(5)
        #expect(try queue.reset(to: 3) == [.nonEmptyGroup])
        #expect(try queue.deleteGroup() == [.nonEmptyGroup])
        queue.broker.pass(milliseconds: 47_000)
        #expect(try member.heartbeat(epoch: 1).errorCode == .unknownMemberID)
        #expect(try queue.reset(to: 6) == [.offsetOutOfRange])
        #expect(try queue.reset(to: 3) == [])
        #expect(try queue.admin.progress() == [3, 2])
        #expect(try queue.deleteGroup() == [])
        #expect(try queue.deleteGroup() == [.groupIDNotFound])
        // A former member does not bring the progress back.
        _ = try member.send(member.request())
        queue.pass(milliseconds: 500)
        #expect(try member.send(member.request()).errorCodes == [.unknownTopicOrPartition])
        #expect(try queue.admin.progress() == nil)
    }

    @Test func aRecreatedTopicStartsOver() throws {
        let queue = try Queue()
        let member = try ShareClient(queue.broker)
        let _: DeleteTopicsResponse = try queue.admin.ask(
            DeleteTopicsRequest(topicNames: ["jobs"]),
            version: 5
        )
        #expect(try member.send(member.request()).errorCodes == [.unknownTopicID])
        try queue.broker.create("jobs", partitions: 2)
        let assigned = try member.heartbeat(epoch: 1).assignment?.topicPartitions
        #expect(
            assigned?.map(\.partitions) == [[0, 1]] && assigned?.first?.topicID != member.topicID
        )
        try queue.produce(2)
        #expect(try queue.admin.progress() == [0, 2])
    }

    @Test func aGroupIDHasOneType() throws {
        let queue = try Queue()
        let member = try ShareClient(queue.broker)
        let commit: OffsetCommitResponse = try queue.admin.ask(
            OffsetCommitRequest(1, of: "jobs", for: member.group),
            version: 8
        )
        #expect(commit.errorCodes == [.groupIDNotFound])
        try queue.admin.commit(1, of: "jobs", for: "classic")
        let join = ShareGroupHeartbeatRequest(
            groupID: "classic",
            memberID: "a",
            subscribedTopicNames: ["jobs"]
        )
        #expect(
            (try queue.admin.ask(join, version: 1) as ShareGroupHeartbeatResponse).errorCodes == [
                .groupIDNotFound
            ]
        )
        let listed: ListGroupsResponse = try queue.admin.ask(
            ListGroupsRequest(typesFilter: ["Share"]),
            version: 5
        )
        #expect(listed.groups.map { "\($0.groupID) \($0.groupState)" } == ["workers Stable"])
    }

    @Test func invalidRequestsChangeNothing() throws {
        let queue = try Queue()
        let member = try ShareClient(queue.broker)
        try queue.produce(3)
        #expect(try member.fetch() == ["0-2#1"])
        #expect(try member.acknowledge(0...2, .accept, .accept) == .invalidRequest)
        #expect(try member.acknowledge(-1...2, .accept) == .invalidRequest)
        #expect(try member.acknowledge(0...Int64.max, .accept) == .invalidRequest)
        var request = member.request()
        request.shareSessionEpoch += 1
        #expect(try member.send(request).errorCode == .invalidShareSessionEpoch)
        request.memberID = "stranger"
        #expect(try member.send(request).errorCode == .shareSessionNotFound)
        request.memberID = ByteSlice(String(repeating: "m", count: 129))
        #expect(try member.send(request).errorCode == .invalidRequest)
        #expect(try queue.admin.progress() == [0, 3])
        for (name, value) in [
            ("share.auto.offset.reset", "by_duration:P"),
            ("share.auto.offset.reset", "by_duration:PT-1S"),
            ("share.delivery.count.limit", "0"),
            ("errors.deadletterqueue.topic.name", "__martlet_audit"),
            ("errors.deadletterqueue.topic.name", "acme/dead"),
            ("share.isolation.level", "serializable"),
        ] {
            #expect(try queue.admin.configure([name: value]) == .invalidConfig, "\(name)=\(value)")
        }
    }

    @Test func aConnectionHasALimitedNumberOfSessions() throws {
        let queue = try Queue()
        let limit =
            MartletKafkaFront.Limits.shareSessionsPerConnectionMax * queue.broker.fronts.count
        let codes = try (0...limit).map { number in
            let request = ShareFetchRequest(groupID: "workers", memberID: ByteSlice("\(number)"))
            return (try queue.admin.ask(request, version: 1) as ShareFetchResponse).errorCode
        }
        #expect(Set(codes) == [.none, .shareSessionLimitReached])
        queue.admin.channel.disconnect()
        queue.admin.settle()
        #expect(queue.broker.fronts.allSatisfy { $0.shareRequests.sessionCount == 0 })
    }

    @Test func tenantsWithTheSameNamesHaveTheirOwnQueues() throws {
        let broker = Broker(tenants: ["acme", "rival"])
        var members: [ShareClient] = []
        for login in ["acme/admin", "rival/admin"] {
            for topic: ByteSlice in ["jobs", "dead"] { try broker.create(topic, as: login) }
            try broker.client(login).configure(["errors.deadletterqueue.topic.name": "dead"])
            members.append(try ShareClient(broker, client: broker.client(login)))
        }
        let (acme, rival) = (members[0], members[1])
        #expect(try acme.client.write("secret", to: "jobs") == .none)
        var stolen = rival.request()
        stolen.topics[0].topicID = acme.topicID
        #expect(try rival.send(stolen).errorCodes == [.unknownTopicID])
        #expect(try acme.fetch() == ["0-0#1"])
        try acme.acknowledge(0...0, .reject)
        acme.client.runWorkers()
        #expect(try acme.client.committedValues(of: "dead") == ["secret"])
        #expect(try rival.client.committedValues(of: "dead") == [])
    }
}
