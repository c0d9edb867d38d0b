import MartletModel
import Testing

@testable import MartletStreams

/// KIP-848.
@Suite struct ConsumerTests {
    static let catalog = TopicCatalog(
        version: 1,
        [
            CatalogTopic(name: "t", id: "T", partitionCount: 4),
            CatalogTopic(name: "u", id: "U", partitionCount: 2),
        ]
    )

    static func places(_ topic: ByteSlice, _ partitions: [Int32]) -> [TopicPartition] {
        partitions.map { TopicPartition(topic: topic, partition: $0) }
    }

    private func beat(
        _ test: TestCoordinator,
        _ member: ByteSlice,
        _ epoch: Int32,
        owned: [TopicPartition]? = nil,
        instance: ByteSlice? = nil,
        topics: [ByteSlice]? = nil,
        pattern: ByteSlice? = nil,
        assignor: ByteSlice? = nil,
        catalog: TopicCatalog = catalog
    ) throws -> ConsumerHeartbeatAnswer {
        let isJoining = epoch == ConsumerEpoch.joining
        let request = ConsumerHeartbeatRequest(
            group: "g",
            member: member,
            epoch: epoch,
            instance: instance,
            clientID: "client",
            clientHost: "/127.0.0.1",
            rebalanceTimeout: isJoining ? 30_000 : -1,
            subscription: topics ?? (isJoining ? ["t"] : nil),
            pattern: pattern,
            assignor: assignor,
            owned: owned ?? (isJoining ? [] : nil),
            catalog: catalog
        )
        let waiter = test.ask(.consumerHeartbeat(request))
        test.commit()
        guard case .consumerHeartbeat(let answer) = test.answers[waiter] else {
            throw TestCoordinator.Mismatch(answer: try #require(test.answers[waiter]))
        }
        return answer
    }

    /// Two members that share a topic of four partitions.
    private func pair(_ test: TestCoordinator) throws {
        let alone = try beat(test, "a", 0)
        #expect(alone.assignment == Self.places("T", [0, 1, 2, 3]))
        _ = try beat(test, "b", 0)
        let less = try beat(test, "a", 1, owned: Self.places("T", [0, 1, 2, 3]))
        let kept = try #require(less.assignment)
        #expect(try beat(test, "a", 1, owned: kept).epoch == 2)
        #expect(try beat(test, "b", 2).assignment?.count == 2)
    }

    @Test func whoIsAloneGetsEverything() throws {
        let test = TestCoordinator()
        let answer = try beat(test, "a", 0)
        #expect(answer.error == nil)
        #expect(answer.epoch == 1)
        #expect(answer.heartbeatInterval == 5_000)
        #expect(answer.assignment == Self.places("T", [0, 1, 2, 3]))
        #expect(try beat(test, "a", 1).assignment == nil)
        #expect(test.state.group("g")?.consumers?.member("a")?.epoch == 1)
    }

    /// All of it may be in one entry of the log, and that goes to other nodes in one frame.
    @Test func aGroupWantsOnlySoMuch() throws {
        let test = TestCoordinator()
        let topics = (0..<32).map { ByteSlice([UInt8](repeating: $0, count: 32_000)) }
        for number in 0..<16 {
            #expect(try beat(test, ByteSlice("m\(number)"), 0, topics: topics).error == nil)
        }
        #expect(try beat(test, "last", 0, topics: topics).error == .groupMaxSizeReached)
        #expect(try beat(test, "small", 0).error == nil)
    }

    @Test func nobodyGetsWhatAnotherHasNotLetGo() throws {
        let test = TestCoordinator()
        _ = try beat(test, "a", 0)
        let newcomer = try beat(test, "b", 0)
        #expect(newcomer.epoch == 2)
        #expect(newcomer.assignment == [])
        let asked = try beat(test, "a", 1, owned: Self.places("T", [0, 1, 2, 3]))
        #expect(asked.epoch == 1)
        #expect(asked.assignment?.count == 2)
        #expect(try beat(test, "b", 2).assignment == nil)
        // A heartbeat that does not say what it holds lets nothing go.
        #expect(try beat(test, "a", 1).epoch == 1)
        #expect(try beat(test, "b", 2).assignment == nil)
        let done = try beat(test, "a", 1, owned: asked.assignment)
        #expect(done.epoch == 2)
        let given = try #require(try beat(test, "b", 2).assignment)
        #expect(given.count == 2)
        #expect(Set(given).isDisjoint(with: try #require(asked.assignment)))
    }

    @Test func whoDoesNotLetGoInTimeIsOut() throws {
        let test = TestCoordinator()
        _ = try beat(test, "a", 0)
        _ = try beat(test, "b", 0)
        _ = try beat(test, "a", 1, owned: Self.places("T", [0, 1, 2, 3]))
        for _ in 0..<2 {
            test.pass(14_999)
            #expect(try beat(test, "a", 1).error == nil)
            #expect(try beat(test, "b", 2).assignment == nil)
        }
        test.pass(3)
        #expect(try beat(test, "a", 1).error == .unknownMemberID)
        let heir = try beat(test, "b", 2)
        #expect(heir.epoch == 3)
        #expect(heir.assignment?.count == 4)
    }

    @Test func anExpressionStandsForTheTopicsThatThereAre() throws {
        let test = TestCoordinator()
        let first = try beat(test, "a", 0, topics: [], pattern: "[u-w]")
        #expect(first.assignment == Self.places("U", [0, 1]))
        let catalog = TopicCatalog(
            version: 2,
            ["t", "u", "v"].map {
                CatalogTopic(name: $0, id: ByteSlice($0.text.uppercased()), partitionCount: 1)
            }
        )
        let more = try beat(test, "a", 1, owned: first.assignment, catalog: catalog)
        #expect(more.assignment == Self.places("U", [0]))
        let settled = try beat(test, "a", 1, owned: more.assignment, catalog: catalog)
        #expect(settled.assignment == Self.places("U", [0]) + Self.places("V", [0]))
        let none = try beat(test, "a", 2, topics: ["t"], pattern: "", catalog: catalog)
        #expect(none.assignment == [])
        #expect(try beat(test, "b", 0, pattern: "(").error == .invalidRegularExpression)
    }

    /// A catalog whose every name makes such an expression begin anew.
    private static func catalog(_ count: Int, version: UInt64) -> TopicCatalog {
        let names = (0..<count).map { number in
            String((number * 40_503) & 0xffff | 0x10000, radix: 2).map { $0 == "1" ? "a" : "b" }
                .joined()
        }
        return TopicCatalog(
            version: version,
            Set(names).sorted().map {
                CatalogTopic(name: ByteSlice($0), id: ByteSlice($0), partitionCount: 1)
            }
        )
    }

    private static let hostile: ByteSlice = "(a|b)*a(a|b){400}|(a|b)*a(a|b){9}"

    /// Over ten thousand topics it would hold up the whole shard for seconds.
    @Test func anExpressionThatTakesTooLongIsRefused() throws {
        let test = TestCoordinator()
        let many = Self.catalog(10_000, version: 2)
        let answer = try beat(test, "a", 0, topics: [], pattern: Self.hostile, catalog: many)
        #expect(answer.error == .invalidRegularExpression)
        #expect(test.state.group("g") == nil)
        let sound = try beat(test, "b", 0, topics: [], pattern: ".*a(a|b){2}", catalog: many)
        #expect(sound.error == nil)
        #expect(try #require(sound.assignment).count > 1_000)
    }

    @Test func whoIsRefusedLeavesNoExpressionBehind() throws {
        let test = TestCoordinator()
        _ = try beat(test, "a", 0, topics: [], pattern: "t")
        for number in 0..<10 {
            let pattern = ByteSlice("t{\(number)}")
            #expect(try beat(test, "b", 7, pattern: pattern).error == .unknownMemberID)
            #expect(try beat(test, "a", 7, pattern: pattern).error == .fencedMemberEpoch)
        }
        #expect(test.coordinator.consumerGroups["g"]?.patterns.matches.count == 1)
    }

    /// Topics were created since: who sent it hears that, the others go on.
    @Test func anExpressionMayBecomeTooCostly() throws {
        let test = TestCoordinator()
        let few = Self.catalog(10, version: 2)
        let first = try beat(test, "a", 0, topics: [], pattern: Self.hostile, catalog: few)
        #expect(first.error == nil)
        var other = try beat(test, "b", 0, topics: [], pattern: "a.*", catalog: few)
        let many = Self.catalog(10_000, version: 3)
        #expect(try beat(test, "a", 1, catalog: many).error == .invalidRegularExpression)
        other = try beat(test, "b", other.epoch, catalog: many)
        #expect(other.error == nil)
        #expect(try #require(other.assignment).count > 9_000)
        test.pass(Int64(test.settings.consumerSessionTimeout) - 1)
        other = try beat(test, "b", other.epoch, catalog: many)
        test.pass(2)
        other = try beat(test, "b", other.epoch, catalog: many)
        #expect(other.assignment?.count == 10_000)
    }

    /// A new leader, which has seen none of the topics come, would else refuse what the former took.
    @Test func whatIsTooCostlyRestsOnTheTopicsAlone() throws {
        let test = TestCoordinator()
        // Half of its states are made for the first topics.
        let pattern: ByteSlice = "(a|b)*a(a|b){8}|((a|b)(y?){180})*z"
        let few = Self.catalog(60, version: 2)
        #expect(try beat(test, "a", 0, topics: [], pattern: pattern, catalog: few).error == nil)
        let many = Self.catalog(10_000, version: 3)
        #expect(try beat(test, "a", 1, catalog: many).error == .invalidRegularExpression)
    }

    /// What one heartbeat does not get done the next ones do; nobody loses anything meanwhile.
    @Test func manyExpressionsAreFollowedByTurns() throws {
        let test = TestCoordinator()
        let catalog = Self.catalog(500, version: 2)
        for number in 6..<14 {
            let pattern = ByteSlice("(a|b)*a(a|b){\(number)}")
            let id = ByteSlice("m\(number)")
            let answer = try beat(test, id, 0, topics: [], pattern: pattern, catalog: catalog)
            #expect(answer.error == nil)
        }
        func group() throws -> ConsumerGroupRecord {
            try #require(test.state.group("g")?.consumers)
        }
        let former = try group()
        test.changeLeader()
        var turns = 0
        while test.coordinator.consumerGroups["g"]?.catalogVersion == nil, turns < 8 {
            turns += 1
            let epoch = try #require(try group().member("m13")).epoch
            #expect(try beat(test, "m13", epoch, catalog: catalog).error == nil)
        }
        #expect((2..<8).contains(turns))
        let now = try group()
        #expect(now.epoch == former.epoch)
        #expect(former.memberIDs.allSatisfy { former.member($0)?.target == now.member($0)?.target })
    }

    @Test func whoIsNotHeardIsOut() throws {
        let test = TestCoordinator()
        try pair(test)
        test.pass(44_000)
        _ = try beat(test, "b", 2)
        test.pass(2_000)
        #expect(try beat(test, "a", 2).error == .unknownMemberID)
        #expect(try beat(test, "b", 2).assignment == Self.places("T", [0, 1, 2, 3]))
    }

    @Test func whoLeavesFreesItsPartitionsAtOnce() throws {
        let test = TestCoordinator()
        try pair(test)
        #expect(try beat(test, "a", -1).epoch == -1)
        #expect(try beat(test, "b", 2).assignment == Self.places("T", [0, 1, 2, 3]))
        _ = try beat(test, "b", -1)
        let waiter = test.ask(.describeConsumers(group: "g"))
        guard case .describeConsumers(let description) = test.answers[waiter] else {
            Issue.record("no answer")
            return
        }
        #expect(description.phase == .empty)
        #expect(test.state.group("g")?.emptySince != nil)
    }

    @Test func theWrongEpochIsFenced() throws {
        let test = TestCoordinator()
        try pair(test)
        #expect(try beat(test, "a", 5).error == .fencedMemberEpoch)
        #expect(try beat(test, "stranger", 2).error == .unknownMemberID)
        #expect(try beat(test, "b", 1).error == .fencedMemberEpoch)
        // It did not hear of epoch 2, and holds nothing that it must not.
        let behind = try beat(test, "a", 1, owned: [])
        #expect(behind.error == nil)
        #expect(behind.epoch == 2)
        #expect(behind.assignment?.count == 2)
        let holding = try beat(test, "a", 1, owned: Self.places("U", [0]))
        #expect(holding.error == .fencedMemberEpoch)
    }

    @Test func anAnswerWaitsForTheLog() throws {
        let test = TestCoordinator()
        let request = ConsumerHeartbeatRequest(
            group: "g",
            member: "a",
            epoch: 0,
            rebalanceTimeout: 30_000,
            subscription: ["t"],
            owned: [],
            catalog: Self.catalog
        )
        let first = test.ask(.consumerHeartbeat(request))
        var later = request
        later.epoch = 1
        later.subscription = nil
        let second = test.ask(.consumerHeartbeat(later))
        #expect(test.answers[first] == nil)
        #expect(test.answers[second] == nil)
        test.commit()
        #expect(test.answers[first] != nil)
        #expect(test.answers[second] != nil)
    }

    @Test func whatTheLogRefusesIsTriedAgain() throws {
        let test = TestCoordinator()
        try pair(test)
        let request = ConsumerHeartbeatRequest(
            group: "g",
            member: "c",
            epoch: 0,
            rebalanceTimeout: 30_000,
            subscription: ["t"],
            owned: [],
            catalog: Self.catalog
        )
        let waiter = test.ask(.consumerHeartbeat(request))
        test.refuse()
        guard case .consumerHeartbeat(let answer) = test.answers[waiter] else {
            Issue.record("no answer")
            return
        }
        #expect(answer.error == .coordinatorNotAvailable)
        #expect(try beat(test, "a", 2).error == nil)
        test.pass(46_000)
        #expect(try beat(test, "b", 2).error == .unknownMemberID)
    }

    @Test func theNextLeaderGoesOn() throws {
        let test = TestCoordinator()
        _ = try beat(test, "a", 0)
        _ = try beat(test, "b", 0)
        let asked = try beat(test, "a", 1, owned: Self.places("T", [0, 1, 2, 3]))
        test.changeLeader()
        #expect(try beat(test, "b", 2).assignment == nil)
        #expect(try beat(test, "a", 1, owned: asked.assignment).epoch == 2)
        #expect(try beat(test, "b", 2).assignment?.count == 2)
    }

    @Test func aTopicThatGrowsIsAssigned() throws {
        let test = TestCoordinator()
        _ = try beat(test, "a", 0)
        let grown = TopicCatalog(version: 2, [CatalogTopic(name: "t", id: "T", partitionCount: 6)])
        let answer = try beat(test, "a", 1, catalog: grown)
        #expect(answer.epoch == 2)
        #expect(answer.assignment == Self.places("T", [0, 1, 2, 3, 4, 5]))
    }

    @Test func anotherSubscriptionIsAnotherAssignment() throws {
        let test = TestCoordinator()
        _ = try beat(test, "a", 0)
        let asked = try beat(test, "a", 1, topics: ["u"])
        #expect(asked.assignment == [])
        let answer = try beat(test, "a", 1, owned: [])
        #expect(answer.assignment == Self.places("U", [0, 1]))
        #expect(answer.epoch == 2)
    }

    @Test func aStaticMemberComesBackToWhatItHad() throws {
        let test = TestCoordinator()
        _ = try beat(test, "a", 0, instance: "i")
        #expect(try beat(test, "a2", 0, instance: "i").error == .unreleasedInstanceID)
        #expect(try beat(test, "a", -2, instance: "i").epoch == -2)
        let back = try beat(test, "a2", 0, instance: "i")
        #expect(back.error == nil)
        #expect(back.assignment == Self.places("T", [0, 1, 2, 3]))
        #expect(back.epoch == 1)
        #expect(try beat(test, "a", 1, instance: "i").error == .fencedInstanceID)
        #expect(test.state.group("g")?.consumers?.memberIDs == ["a2"])
    }

    @Test func offsetsAreCommittedInTheRightEpochOnly() throws {
        let test = TestCoordinator()
        try pair(test)
        let waiter = test.commitOffset(5, by: "a", 2)
        test.commit()
        #expect(try test.committed(waiter) == nil)
        #expect(try test.committed(test.commitOffset(6, by: "a", 1)) == .staleMemberEpoch)
        #expect(try test.committed(test.commitOffset(6, by: "x", 2)) == .unknownMemberID)
        #expect(try test.committed(test.commitOffset(6)) == .unknownMemberID)
        let fetching = test.ask(
            .fetchOffsets(
                FetchOffsetsRequest(group: "g", places: nil, member: "a", epoch: 1)
            )
        )
        #expect(test.answers[fetching] == .fetchOffsets(.staleMemberEpoch, []))
    }

    /// Each builds on the one before, which may be lost.
    @Test func oneChangeOfAGroupIsUnderWay() throws {
        let test = TestCoordinator()
        let waiters = ["a", "b", "c"].map { member in
            test.ask(
                .consumerHeartbeat(
                    ConsumerHeartbeatRequest(
                        group: "g",
                        member: ByteSlice(member),
                        epoch: ConsumerEpoch.joining,
                        rebalanceTimeout: 1_000,
                        subscription: ["t"],
                        catalog: Self.catalog
                    )
                )
            )
        }
        #expect(test.proposals.count == 1)
        let first = test.proposals.removeFirst()
        test.apply(first.command)
        test.take(test.coordinator.committed(first.ticket, now: test.now))
        #expect(waiters.map { test.answers[$0] != nil } == [true, false, false])
        #expect(test.proposals.count == 1)
        test.refuse()
        #expect(waiters.allSatisfy { test.answers[$0] != nil })
        #expect(test.proposals.isEmpty)
        #expect(test.state.group("g")?.consumers?.memberIDs == ["a"])
    }

    /// There may be thousands of them, and every heartbeat that moves a partition is a step.
    @Test func aStepSaysTheTopicsOnlyIfTheyChange() throws {
        let test = TestCoordinator()
        try pair(test)
        func said() throws -> [[CatalogTopic]?] {
            defer { test.log = [] }
            return try test.log.map { entry in
                guard
                    case .changeConsumers(_, let change) = try CoordinatorCommand(
                        decoding: entry.bytes
                    )
                else { return [] }
                return change.topics
            }
        }
        let topics = [try #require(Self.catalog.topic("t"))]
        let first = try said()
        #expect(first.count > 3)
        #expect(first == [topics] + Array(repeating: nil, count: first.count - 1))
        _ = try beat(test, "b", 2, topics: ["u"])
        #expect(try said().first == Self.catalog.topics)
        test.changeLeader()
        _ = try beat(test, "b", -1)
        #expect(try said() == [nil])
        // Without members it may be deleted before the next step.
        _ = try beat(test, "a", -1)
        _ = try beat(test, "c", 0)
        #expect(try said().last == topics)
        #expect(test.state.group("g")?.consumers?.topics == topics)
    }

    @Test func aGroupWithoutMembersTakesEitherProtocol() throws {
        let test = TestCoordinator()
        try pair(test)
        _ = try beat(test, "a", -1)
        _ = try beat(test, "b", -1)
        _ = test.commitOffset(3)
        test.commit()
        let member = try test.joined(test.join()).member
        _ = test.sync(member, 1, [member: "x"])
        test.commit()
        #expect(test.state.group("g")?.consumers == nil)
        // What it is given is no consumer's assignment.
        #expect(try beat(test, "a", 0).error == .inconsistentGroupProtocol)
        _ = test.ask(.leave(group: "g", [LeavingMember(member: member)]))
        test.commit()
        #expect(try beat(test, "a", 0).error == nil)
        #expect(test.state.group("g")?.record == nil)
    }

    @Test func theWrongOnesAreRefused() throws {
        let test = TestCoordinator()
        #expect(try beat(test, "a", 1).error == .groupIDNotFound)
        #expect(try beat(test, .empty, 0).error == .invalidRequest)
        #expect(try beat(test, "a", -2).error == .invalidRequest)
        #expect(try beat(test, "a", -3).error == .invalidRequest)
        #expect(try beat(test, "a", 0, owned: Self.places("T", [0])).error == .invalidRequest)
        #expect(try beat(test, "a", 0, assignor: "own").error == .unsupportedAssignor)
        #expect(try beat(test, "a", 0, assignor: "range").error == nil)
    }

    @Test func aGroupIsListedAndDescribed() throws {
        let test = TestCoordinator()
        try pair(test)
        let listing = test.ask(.list)
        let listed = ListedGroup(
            group: "g",
            protocolType: "consumer",
            phase: .consumer(.stable)
        )
        #expect(test.answers[listing] == .list([listed]))
        #expect(try test.describe().phase == .dead)
        let waiter = test.ask(.describeConsumers(group: "g"))
        guard case .describeConsumers(let description) = test.answers[waiter] else {
            Issue.record("no answer")
            return
        }
        #expect(description.phase == .stable)
        #expect(description.assignor == "uniform")
        #expect(description.epoch == 2)
        #expect(description.members.map(\.id) == ["a", "b"])
        let unknown = test.ask(.describeConsumers(group: "x"))
        guard case .describeConsumers(let missing) = test.answers[unknown] else {
            Issue.record("no answer")
            return
        }
        #expect(missing.error == .groupIDNotFound)
    }

    @Test func offsetsOfATopicInUseStay() throws {
        let test = TestCoordinator()
        try pair(test)
        let used = TopicPartition(topic: "t", partition: 0)
        let free = TopicPartition(topic: "u", partition: 0)
        let waiter = test.ask(.deleteOffsets(group: "g", [used, free]))
        test.commit()
        #expect(
            test.answers[waiter]
                == .deleteOffsets(
                    nil,
                    [
                        PartitionResult(place: used, error: .groupSubscribedToTopic),
                        PartitionResult(place: free, error: nil),
                    ]
                )
        )
        let deleting = test.ask(.deleteGroups(["g"]))
        #expect(
            test.answers[deleting]
                == .deleteGroups([GroupResult(group: "g", error: .nonEmptyGroup)])
        )
    }
}
