import MartletKafkaWire
import MartletModel
import Testing

@testable import MartletClient

@Suite struct ShareStateTests {
    private static func partition(_ index: Int32) -> SharePartition {
        SharePartition(topicID: KafkaUUID(high: 1, low: 1), index: index)
    }

    /// A consumer that waits for a record, in which broker `n` leads partition `n`.
    private func waiting(
        brokers: Int32 = 1,
        _ change: (inout ShareConsumerConfiguration) -> Void = { _ in }
    )
        -> ShareState
    {
        var configuration = ShareConsumerConfiguration(group: "g", topics: ["t"])
        change(&configuration)
        var state = ShareState(configuration)
        let leaders = Dictionary(
            uniqueKeysWithValues: (0..<brokers).map { (Self.partition($0), $0) }
        )
        state.assign(Set(leaders.keys))
        state.setLeaders(leaders, topicNames: [:])
        state.waitingTakers = 1
        return state
    }

    /// A response with the records 0 to 5, of which these are acquired with locks of 10 s.
    private func fetched(_ ranges: ClosedRange<Int64>...) throws -> ShareFetchResult {
        var builder = BatchBuilder()
        for _ in 0...5 { builder.add(key: nil, value: "v", timestamp: 0) }
        var answer = ShareFetchResponse.Partition(records: RecordsPayload(builder.batch))
        answer.acquiredRecords = ranges.map {
            .init(firstOffset: $0.lowerBound, lastOffset: $0.upperBound, deliveryCount: 2)
        }
        var result = ShareFetchResult(lockDuration: .seconds(10))
        try result.add(answer, of: Self.partition(0), topic: "t")
        return result
    }

    private func take(from state: inout ShareState) throws -> RecordLock.ID {
        let record = try state.takeRecords(atMost: 1, at: .zero).first
        return try #require(record).lock
    }

    private func send(from state: inout ShareState, at time: Duration = .zero) -> [String] {
        let sent = state.beginAcknowledging(at: 0)
        state.finishAcknowledging(sent, at: 0, confirmed: [Self.partition(0)], sentAt: time)
        return sent.ranges(in: Self.partition(0)).map { "\($0.offsets) \($0.type)" }
    }

    @Test func onlyAcquiredRecordsAreDeliveredAndMissingOnesAreNotCalledGaps() throws {
        let result = try fetched(1...2, 4...9)
        #expect(result.records.map(\.record.offset) == [1, 2, 4, 5])
        #expect(result.records.allSatisfy { $0.deliveryCount == 2 })
        #expect(result.gaps.isEmpty)
    }

    @Test func brokersShareTheRecordLimitAndTakeTurnsIfItIsSmall() {
        var state = waiting(brokers: 3)
        let quotas = (0..<3).map { state.beginFetch(at: $0)?.recordsMax }
        #expect(quotas == [33, 33, 33])
        state = waiting(brokers: 3) { $0.maxRecords = 1 }
        for turn: Int32 in [0, 1, 2, 0] {
            #expect((0..<3).filter { state.grant(for: $0) != nil } == [turn])
            _ = state.beginFetch(at: turn)
            #expect((0..<3).allSatisfy { state.grant(for: $0) == nil })
            state.finishFetch(at: turn, ShareFetchResult(), now: .zero)
        }
        #expect(state.isDrained)
        state.waitingTakers = 0
        #expect(state.grant(for: 1) == nil)
    }

    @Test func acknowledgementsAreMergedAndStoppingReleasesTheRest() throws {
        var state = waiting()
        state.finishFetch(at: 0, try fetched(0...5), now: .zero)
        for type in [AcknowledgeType.accept, .accept, .reject] {
            let lock = try take(from: &state)
            let results = [.renew, type, .release].map {
                state.acknowledge([lock], as: $0, at: .zero) == 0
            }
            #expect(results == [true, true, false])
        }
        state.stop()
        #expect(!state.hasAnswered(upTo: 1))
        #expect(send(from: &state) == ["0...1 accept", "2...2 reject", "3...5 release"])
        #expect(state.hasAnswered(upTo: state.acknowledgementCount))
    }

    @Test func aBatchIsTakenAndAcknowledgedAtOnceWithoutItsLostLocks() throws {
        var state = waiting()
        state.maxRecords = 2_000
        #expect(state.beginFetch(at: 0)?.recordsMax == 2_000)
        state.finishFetch(at: 0, try fetched(0...5), now: .zero)
        let locks = try state.takeRecords(atMost: 5, at: .zero).map(\.lock)
        #expect(state.acknowledge([locks[4]], as: .reject, at: .zero) == 0)
        #expect(state.acknowledge(locks, as: .accept, at: .zero) == 1)
        #expect(send(from: &state) == ["0...3 accept", "4...4 reject"])
    }

    @Test func locksAreRenewedUntilTheLimitAndThenExpire() throws {
        var state = waiting { $0.maxLockRenewal = .seconds(8) }
        state.finishFetch(at: 0, try fetched(0...0), now: .zero)
        let lock = try take(from: &state)
        for (second, expected) in [(4, []), (6, ["0...0 renew"]), (12, [])] {
            state.maintainLocks(at: .seconds(second))
            #expect(send(from: &state, at: .seconds(second)) == expected)
        }
        #expect(state.holds(lock, at: .seconds(15)))
        #expect(!state.holds(lock, at: .seconds(16)))
    }

    @Test func aDeliveryFromBeforeAFailoverCannotAcknowledgeALaterOne() throws {
        var state = waiting()
        state.finishFetch(at: 0, try fetched(0...1), now: .zero)
        let stale = try take(from: &state)
        state.lose(nil, at: 0)
        #expect(state.needsLeaders && !state.wakesTakers)
        state.finishFetch(at: 0, try fetched(0...0), now: .zero)
        let results = [stale, try take(from: &state)].map {
            state.acknowledge([$0], as: .accept, at: .zero) == 0
        }
        #expect(results == [false, true])
    }

    @Test func anUnreadablePartitionKeepsItsLocksAndIsNotDrained() throws {
        var state = waiting()
        state.finishFetch(at: 0, try fetched(0...0), now: .zero)
        let lock = try take(from: &state)
        state.forgetLeader(of: [Self.partition(0)], at: 0)
        state.finishFetch(at: 0, ShareFetchResult(isPartial: true), now: .zero)
        state.setLeaders([Self.partition(0): 0], topicNames: [:])
        #expect(!state.isDrained && state.holds(lock, at: .zero))
    }
}
