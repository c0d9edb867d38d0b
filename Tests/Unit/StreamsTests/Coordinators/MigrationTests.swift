import MartletModel
import Testing

@testable import MartletStreams

/// Groups whose clients are replaced by newer ones, or by older ones again (KIP-848).
@Suite struct MigrationTests {
    private func places(_ partitions: [Int32], of topic: ByteSlice = "T") -> [TopicPartition] {
        partitions.map { TopicPartition(topic: topic, partition: $0) }
    }

    private func beat(
        _ test: TestCoordinator,
        _ member: ByteSlice,
        _ epoch: Int32,
        owned: [TopicPartition]? = nil
    ) throws -> ConsumerHeartbeatAnswer {
        let isJoining = epoch == ConsumerEpoch.joining
        let waiter = test.ask(
            .consumerHeartbeat(
                ConsumerHeartbeatRequest(
                    group: "g",
                    member: member,
                    epoch: epoch,
                    rebalanceTimeout: isJoining ? 30_000 : -1,
                    subscription: isJoining ? ["t"] : nil,
                    owned: isJoining ? [] : owned,
                    catalog: ConsumerTests.catalog
                )
            )
        )
        test.commit()
        guard case .consumerHeartbeat(let answer) = test.answers[waiter] else {
            throw TestCoordinator.Mismatch(answer: try #require(test.answers[waiter]))
        }
        return answer
    }

    private var newcomer: ConsumerHeartbeatRequest {
        ConsumerHeartbeatRequest(
            group: "g",
            member: "a",
            epoch: ConsumerEpoch.joining,
            rebalanceTimeout: 30_000,
            subscription: ["t"],
            catalog: ConsumerTests.catalog
        )
    }

    /// Joins and asks for its part; it has let go of everything before, as most assignors want it.
    private func rejoin(
        _ test: TestCoordinator,
        _ member: ByteSlice = .empty
    ) throws -> (member: ByteSlice, generation: Int32, places: [TopicPartition]) {
        let joining = test.join(member)
        test.commit()
        let joined = try test.joined(joining)
        #expect(joined.error == nil)
        #expect(joined.protocolName == "range")
        let generation = joined.generation.number
        let synced = try test.synced(test.sync(joined.member, generation))
        #expect(synced.error == nil)
        let assignment = try #require(ConsumerAssignment(synced.assignment))
        return (joined.member, generation, assignment.places)
    }

    /// A group of the classic protocol with one member, which has all partitions.
    private func classicGroup(_ test: TestCoordinator) throws -> ByteSlice {
        let member = try test.joined(test.join()).member
        let all = ConsumerAssignment(places([0, 1, 2, 3], of: "t")).bytes
        _ = test.sync(member, 1, [member: all])
        test.commit()
        return member
    }

    @Test func aMemberOfTheClassicProtocolSharesWithANewOne() throws {
        let test = TestCoordinator()
        _ = try beat(test, "a", 0)
        let old = try rejoin(test)
        #expect(old.places == [])
        let less = try beat(test, "a", 1, owned: places([0, 1, 2, 3]))
        #expect(test.heartbeat(old.member, old.generation) == nil)
        _ = try beat(test, "a", 1, owned: less.assignment)
        #expect(test.heartbeat(old.member, old.generation) == .rebalanceInProgress)
        let again = try rejoin(test, old.member)
        #expect(again.places.count == 2)
        #expect(test.heartbeat(old.member, again.generation) == nil)
        #expect(test.heartbeat(old.member, again.generation + 1) == .illegalGeneration)
        let committing = test.commitOffset(7, by: old.member, again.generation)
        test.commit()
        #expect(try test.committed(committing) == nil)
    }

    @Test func aGroupOfTheClassicProtocolTakesNewMembers() throws {
        let test = TestCoordinator()
        let old = try classicGroup(test)
        let new = try beat(test, "a", 0)
        #expect(new.error == nil)
        #expect(new.assignment == [])
        #expect(test.state.group("g")?.record == nil)
        #expect(test.state.group("g")?.consumers?.member(old)?.assigned.count == 4)
        #expect(test.heartbeat(old, 1) == .rebalanceInProgress)
        #expect(try rejoin(test, old).places.count == 2)
        #expect(try beat(test, "a", new.epoch).assignment?.count == 2)
        // The last of the old ones leaves.
        let leaving = test.ask(.leave(group: "g", [LeavingMember(member: old)]))
        test.commit()
        let left = LeaveResult(member: old, instance: nil, error: nil)
        #expect(test.answers[leaving] == .leave(nil, [left]))
        #expect(try beat(test, "a", new.epoch).assignment?.count == 4)
    }

    @Test func whoeverKeepsWhatItHasLetsGoFirst() throws {
        let test = TestCoordinator()
        let old = try classicGroup(test)
        let new = try beat(test, "a", 0)
        var request = test.joinRequest(old)
        let all = places([0, 1, 2, 3], of: "t")
        request.protocols[0].metadata = TestCoordinator.subscription(owning: all)
        let joining = test.ask(.join(request))
        test.commit()
        let generation = try test.joined(joining).generation.number
        let synced = try test.synced(test.sync(old, generation))
        let kept = try #require(ConsumerAssignment(synced.assignment)).places
        #expect(kept.count == 2)
        #expect(try beat(test, "a", new.epoch).assignment == nil)
        #expect(test.heartbeat(old, generation) == .rebalanceInProgress)
        request.protocols[0].metadata = TestCoordinator.subscription(owning: kept)
        _ = test.ask(.join(request))
        test.commit()
        #expect(try beat(test, "a", new.epoch).assignment?.count == 2)
    }

    @Test func whoeverDoesNotJoinAgainIsOut() throws {
        let test = TestCoordinator()
        let old = try classicGroup(test)
        let new = try beat(test, "a", 0)
        for _ in 0..<12 {
            #expect(test.heartbeat(old, 1) == .rebalanceInProgress)
            _ = try beat(test, "a", new.epoch)
            test.pass(5_000)
        }
        test.pass(1)
        #expect(test.heartbeat(old, 1) == .unknownMemberID)
        #expect(try beat(test, "a", new.epoch).assignment?.count == 4)
    }

    @Test func aMigrationThatTheLogDoesNotGetLeavesTheGroupAsItWas() throws {
        let test = TestCoordinator()
        let old = try classicGroup(test)
        let waiter = test.ask(.consumerHeartbeat(newcomer))
        test.refuse()
        guard case .consumerHeartbeat(let answer) = test.answers[waiter] else {
            throw TestCoordinator.Mismatch(answer: try #require(test.answers[waiter]))
        }
        #expect(answer.error == .coordinatorNotAvailable)
        test.pass(1)
        #expect(test.heartbeat(old, 1) == nil)
    }

    /// Nobody has heard of it, so the group of the classic protocol goes on, and says so in the log.
    @Test func aMigrationThatComesLateIsOverruled() throws {
        let test = TestCoordinator()
        let old = try classicGroup(test)
        _ = test.ask(.consumerHeartbeat(newcomer))
        let late = try #require(test.proposals.first).command
        test.refuse()
        test.pass(1)
        #expect(test.heartbeat(old, 1) == nil)
        test.apply(late)
        #expect(test.state.group("g")?.consumers?.member("a") != nil)
        test.pass(CoordinatorLimits.proposalRetryDelay)
        #expect(test.heartbeat(old, 1) == .rebalanceInProgress)
        let joined = try test.joined(test.join(old))
        _ = test.sync(old, joined.generation.number, [old: ConsumerAssignment([]).bytes])
        test.commit()
        #expect(test.state.group("g")?.consumers == nil)
        #expect(test.state.group("g")?.record?.members.count == 1)
    }

    /// What its leader has taken from a member it has until it joins again.
    @Test func whatIsBeingLetGoIsNotFree() throws {
        let test = TestCoordinator()
        let all = places([0, 1, 2, 3], of: "t")
        var request = test.joinRequest()
        request.protocols[0].metadata = TestCoordinator.subscription(owning: all)
        let old = try test.joined(test.ask(.join(request))).member
        _ = test.sync(old, 1, [old: ConsumerAssignment(places([0, 1], of: "t")).bytes])
        test.commit()
        let new = try beat(test, "a", 0)
        #expect(new.assignment == [])
        #expect(test.heartbeat(old, 1) == .rebalanceInProgress)
        _ = try rejoin(test, old)
        #expect(try beat(test, "a", new.epoch).assignment?.count == 2)
    }

    /// It may not know that others have what it had.
    @Test func whoWasPutOutHearsItBeforeItJoins() throws {
        let test = TestCoordinator()
        _ = try beat(test, "a", 0)
        var request = test.joinRequest("gone")
        request.protocols[0].metadata = TestCoordinator.subscription(
            owning: places([0], of: "t")
        )
        #expect(try test.joined(test.ask(.join(request))).error == .unknownMemberID)
        let member = try rejoin(test).member
        request = test.joinRequest(member, instance: "i")
        #expect(try test.joined(test.ask(.join(request))).error == .unknownMemberID)
    }

    @Test func othersThanConsumersAreNotMixed() throws {
        let test = TestCoordinator()
        _ = try beat(test, "a", 0)
        var request = test.joinRequest()
        request.protocolType = "connect"
        #expect(try test.joined(test.ask(.join(request))).error == .inconsistentGroupProtocol)
        _ = try rejoin(test)
        let other = test.join(protocols: ["roundrobin"])
        #expect(try test.joined(other).error == .inconsistentGroupProtocol)
    }
}
